// Keeps a page up to date: fetches its URL again, and changes the elements with `data-live` in place, so that focus,
// selection and open details stay. The event `refreshed` on the document follows each update.

const INTERVAL_MS = 2000;
const DEADLINE_MS = 10000;

/** The result of a form updates only its head and the sidebar, from this address. */
const headSource = document.querySelector("main")?.dataset.url;

/** The request under way. A newer request cancels it. @type {AbortController | null} */
let pending = null;
let updatedAt = new Date();

/** Updates the page now. */
export async function refresh() {
  pending?.abort();
  const own = (pending = new AbortController());
  try {
    const signal = AbortSignal.any([own.signal, AbortSignal.timeout(DEADLINE_MS)]);
    const response = await fetch(headSource ?? location.href, { headers: { "Thalweg-Refresh": "1" }, signal });
    if (response.redirected && new URL(response.url).pathname.endsWith("/login")) {
      location.assign(response.url);
      return;
    }
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (response.ok) update(page);
    else announce(page.getElementById("error")?.textContent ?? `The broker answers with status ${response.status}.`);
  } catch {
    if (!own.signal.aborted) announce(`The broker does not answer. The figures are from ${updatedAt.toLocaleTimeString()}.`);
  } finally {
    if (pending === own) pending = null;
  }
}

/** Shows why the page is not current, or nothing for an empty text. @param {string} text */
function announce(text) {
  const banner = document.getElementById("offline");
  if (!banner || banner.textContent === text) return;
  banner.textContent = text;
  banner.hidden = text === "";
  // The next update restores the badge.
  const health = document.querySelector("#health .badge");
  if (health && text !== "") {
    health.setAttribute("data-tone", "unknown");
    health.textContent = "Unknown";
  }
}

/** @param {Document} page */
function update(page) {
  const focused = document.activeElement;
  for (const element of document.querySelectorAll("[data-live]:not([data-live] *)")) {
    if (headSource && !element.closest("header.head, aside.sidebar")) continue;
    const fresh = page.getElementById(element.id);
    if (fresh) morph(element, fresh);
  }
  // A row that has moved has lost the focus.
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
  updatedAt = new Date();
  announce("");
  document.dispatchEvent(new Event("refreshed"));
}

/** Makes a node equal to another node of the same kind. @param {Node} node @param {Node} fresh */
function morph(node, fresh) {
  if (node.isEqualNode(fresh)) return;
  if (node instanceof Element && fresh instanceof Element) {
    for (const name of new Set([...node.getAttributeNames(), ...fresh.getAttributeNames()])) {
      const value = fresh.getAttribute(name);
      if (name === "open" || value === node.getAttribute(name)) continue;
      if (value === null) node.removeAttribute(name);
      else node.setAttribute(name, value);
    }
    morphChildren(node, fresh);
  } else if (!isSelected(node)) {
    node.nodeValue = fresh.nodeValue;
  }
}

/** @param {Node} node */
function isSelected(node) {
  const selection = getSelection();
  return selection !== null && !selection.isCollapsed && selection.containsNode(node, true);
}

/** Nodes with equal identities are reused in their order. A row is known by its link. @param {Node} node */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName;
  const link = node instanceof HTMLTableRowElement ? node.querySelector("a")?.getAttribute("href") : "";
  return `${node.nodeName} ${node.id || link}`;
}

/** @param {Element} parent @param {Element} fresh */
function morphChildren(parent, fresh) {
  /** @type {Map<string, ChildNode[]>} */
  const unused = new Map();
  for (const child of parent.childNodes) {
    const key = identity(child);
    if (!unused.get(key)?.push(child)) unused.set(key, [child]);
  }
  const children = [...fresh.childNodes].map((wanted) => {
    const child = unused.get(identity(wanted))?.shift();
    if (child) morph(child, wanted);
    return child ?? wanted;
  });
  for (const child of [...unused.values()].flat()) child.remove();
  // Rows keep their order below the pointer, so that a click opens the row at which it was aimed.
  if (parent.matches("tbody:hover") && children.every((it) => it.parentNode === parent)) return;
  let next = parent.firstChild;
  for (const child of children) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

function tick() {
  const isLive = document.querySelector("main[data-refresh] [data-live]") !== null;
  if (isLive && !document.hidden && !pending) void refresh();
}

setInterval(tick, INTERVAL_MS);
document.addEventListener("visibilitychange", tick);
