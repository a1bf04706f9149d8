// Finds, fills and sends the console's forms for every_form.py.

/** @typedef {{action: string, button: string, row: string}} Wanted */
/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Field */

/** Each button that posts a form, with its path, its name, and the values that tell its row from others. @param {Document} page */
function postingButtons(page) {
  return [...page.querySelectorAll("button")].flatMap((element) => {
    const form = element.form;
    if (form?.getAttribute("method") !== "post" || element.type !== "submit") return [];
    const target = element.getAttribute("formaction") ?? form.getAttribute("action") ?? "";
    const button = element.id || (element.className.split(" ").at(-1) ?? "");
    const row = [...new FormData(form, element).values()].join(" ");
    return [{ element, form, action: target.split("?")[0], button, row }];
  });
}

/** The forms of a page, and the paths to which only its script posts. @param {Document} page */
export function formsOf(page) {
  const scripted = ["data-command", "data-search"].flatMap((name) =>
    [...page.querySelectorAll(`[${name}]`)].map((it) => it.getAttribute(name)),
  );
  return { forms: postingButtons(page).map(({ action, button, row }) => ({ action, button, row })), scripted };
}

/** Fetches a page, and lists its links, its forms, and the previews to which the `samples` lead.
 * @param {string} path @param {Record<string, string>} samples */
export async function inspect(path, samples) {
  const response = await fetch(path);
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  const previews = [...page.forms]
    .filter((form) => form.getAttribute("method") !== "post")
    .flatMap((form) =>
      Object.keys(samples)
        .filter((name) => form.elements.namedItem(name))
        .map((name) => `${form.getAttribute("action")}?${new URLSearchParams({ [name]: samples[name] })}`),
    );
  const links = [...page.links].map((link) => new URL(link.getAttribute("href") ?? "", response.url));
  const own = links.filter((link) => link.origin === location.origin).map((link) => link.pathname + link.search);
  return { ...formsOf(page), links: own, previews };
}

/** @param {Wanted} wanted */
function find({ action, button, row }) {
  return postingButtons(document).find((it) => it.action === action && it.button === button && it.row.includes(row));
}

/** Types the values and a name that confirms a deletion, and ticks the named boxes.
 * @param {Wanted} wanted @param {Record<string, string>} values */
export function fill(wanted, values) {
  const fields = /** @type {Field[]} */ ([...(find(wanted)?.form.elements ?? [])]);
  const typed = fields.flatMap((it) => (it.dataset.confirm ? [[it.name, it.dataset.confirm]] : []));
  for (const [name, value] of [...Object.entries(values), ...typed]) {
    const named = fields.filter((it) => it.name === name);
    const field = named.find((it) => it.value === value) ?? named[0];
    if (!field) throw new Error(`the form has no field ${name}`);
    if (field instanceof HTMLInputElement && ["checkbox", "radio"].includes(field.type)) field.checked = true;
    else field.value = value;
    field.dispatchEvent(new Event("input", { bubbles: true }));
  }
}

/** The fields that a person sees and the button sends, or null if the page does not offer it. @param {Wanted} wanted */
export function visibleFields(wanted) {
  const found = find(wanted);
  if (!found) return null;
  const isVisible = (/** @type {string} */ name) => !found.form.querySelector(`[type=hidden][name="${name}"]`);
  return [...new FormData(found.form)].filter(([name]) => isVisible(name));
}

/** @param {Wanted} wanted */
export function canSend(wanted) {
  const found = find(wanted);
  return found !== undefined && !found.element.matches(":disabled") && found.form.checkValidity();
}

/** Clicks a button, perhaps again after a pause. Returns the request, for `replay`.
 * @param {Wanted} wanted @param {number | null} pauseMs */
export function click(wanted, pauseMs) {
  const found = find(wanted);
  if (!found || !canSend(wanted)) throw new Error("the form cannot be sent");
  const { element, form } = found;
  element.click();
  if (pauseMs !== null) setTimeout(() => element.click(), pauseMs);
  return [element.getAttribute("formaction") ?? form.getAttribute("action"), [...new FormData(form, element)]];
}

/** Sends a request again, as a page does that the browser has kept. @param {string} action @param {string[][]} fields */
export function replay(action, fields) {
  const form = Object.assign(document.createElement("form"), { method: "post", action });
  form.append(...fields.map(([name, value]) => Object.assign(document.createElement("input"), { type: "hidden", name, value })));
  document.body.appendChild(form).submit();
}

/** The status, the address and the statements of the open page. */
export function result() {
  const [navigation] = /** @type {PerformanceNavigationTiming[]} */ (performance.getEntriesByType("navigation"));
  const statements = document.querySelectorAll("h1, #done, #error, #form-error, #new-password, #result-time");
  return [navigation.responseStatus, location.pathname + location.search, [...statements].map((it) => it.textContent)];
}
