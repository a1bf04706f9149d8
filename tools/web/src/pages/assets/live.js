// Keeps a page up to date: fetches its URL again, and changes the elements with `data-live` in place, so that focus,
// selection and open details stay. The event `refreshed` on the document follows each update.

const INTERVAL_MS = 2000;
const DEADLINE_MS = 10000;

/** The result of a form updates only its head and the sidebar, from this address. */
const headSource = document.querySelector("main")?.dataset.url;

const hasFigures = document.querySelector("main[data-refresh] [data-live]:not(#offline)") !== null;

/** A page without figures updates only the cluster's health, from the overview. */
const overview = document.querySelector("#health a")?.getAttribute("href");

const updatesAll = hasFigures && !headSource;
const UPDATED = updatesAll ? "*" : hasFigures ? "header.head, aside.sidebar, #offline" : "#health, #offline";

/** The request under way. A newer request cancels it. @type {AbortController | null} */
let pending = null;
let updatedAt = new Date();

/** Updates the page now. */
export async function refresh() {
  pending?.abort();
  const own = (pending = new AbortController());
  try {
    const signal = AbortSignal.any([own.signal, AbortSignal.timeout(DEADLINE_MS)]);
    const source = hasFigures ? headSource : overview;
    const response = await fetch(source ?? location.href, { headers: { "Thalweg-Refresh": "1" }, signal });
    if (response.redirected && new URL(response.url).pathname.endsWith("/login")) {
      // Other pages may have a password that was shown once, or text that somebody has typed.
      if (updatesAll) location.assign(response.url);
      else announce("Your login has ended");
      return;
    }
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (response.ok) update(page);
    // A proxy answers for a server that it cannot reach, and has no page of ours.
    else announce(page.getElementById("error")?.textContent);
  } catch {
    if (!own.signal.aborted) announce();
  } finally {
    if (pending === own) pending = null;
  }
}

/**
 * Shows why the page is not current, and withdraws its claims about health. The next update restores them.
 * @param {string} [reason] Left out if the server of the page is silent.
 */
function announce(reason) {
  const banner = document.getElementById("offline");
  const line = document.getElementById("offline-reason");
  if (!banner || !line) return;
  const headline = (reason ?? banner.dataset.silent ?? "").trim().replace(/\.$/, "");
  const age = `This page is from ${updatedAt.toLocaleTimeString()}.`;
  if (line.textContent === `${headline}. ${age}`) return;
  line.textContent = `${headline}. ${age}`;
  banner.hidden = false;
  const health = document.querySelector("#health .badge");
  health?.setAttribute("data-tone", "unknown");
  health?.replaceChildren("Unknown");
  const verdict = updatesAll ? document.getElementById("verdict") : null;
  /** @param {string} selector */
  const copies = (selector) => [...banner.querySelectorAll(selector)].flatMap((it) => [...it.cloneNode(true).childNodes]);
  verdict?.setAttribute("data-tone", "unknown");
  verdict?.querySelector(".icon")?.replaceChildren(...copies(".icon"));
  verdict?.querySelector("h2")?.replaceChildren(headline);
  verdict?.querySelector(".detail")?.replaceChildren(`${age} `, ...copies("#consoles"));
}

/** @param {Document} page */
function update(page) {
  const focused = document.activeElement;
  for (const element of document.querySelectorAll("[data-live]:not([data-live] *)")) {
    if (!element.closest(UPDATED)) continue;
    const fresh = page.getElementById(element.id);
    if (fresh) morph(element, fresh);
  }
  // A row that has moved has lost the focus.
  if (focused instanceof HTMLElement && focused !== document.activeElement) focused.focus({ preventScroll: true });
  if (updatesAll) updatedAt = new Date();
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
  if ((hasFigures || overview) && !document.hidden && !pending) void refresh();
}

setInterval(tick, INTERVAL_MS);
document.addEventListener("visibilitychange", tick);
