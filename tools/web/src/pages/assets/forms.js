// Ties a sent form to its entry in the browser's history. After Back, the form has the same fields and the same
// token, so the server recognises it and shows the first result.

/** The server adds this field to each form that changes something. */
export const TOKEN_FIELD = "form_token";

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Field */
/** @typedef {{name: string, value: string, checked: boolean}} SentField */

/** Adds values to the state of this entry in the history, and may change its address. @param {object} values @param {string | URL} [url] */
export function remember(values, url) {
  history.replaceState({ ...history.state, ...values }, "", url);
}

/** The fields that may be stored. @param {HTMLFormElement} form @returns {Field[]} */
function storedFields(form) {
  return [...form.elements]
    .filter((it) => it instanceof HTMLInputElement || it instanceof HTMLSelectElement || it instanceof HTMLTextAreaElement)
    .filter((field) => field.name !== "" && field.type !== "password");
}

/** @param {Field} field */
function isChoice(field) {
  return field.type === "checkbox" || field.type === "radio";
}

/** @param {HTMLFormElement} form @param {SentField[]} sent */
function restore(form, sent) {
  for (const field of storedFields(form)) {
    const index = sent.findIndex(({ name, value }) => name === field.name && (!isChoice(field) || value === field.value));
    const [stored] = index < 0 ? [] : sent.splice(index, 1);
    if (!stored) continue;
    if (field instanceof HTMLInputElement && isChoice(field)) field.checked = stored.checked;
    else field.value = stored.value;
  }
  // The command below the form follows its fields, once the other modules listen.
  addEventListener("load", () => form.dispatchEvent(new Event("input", { bubbles: true })));
}

// A reload asks for the present state, so only Back restores the token and the fields.
const [navigation] = performance.getEntriesByType("navigation");
const isBack = navigation instanceof PerformanceNavigationTiming && navigation.type === "back_forward";

// The first token stays, although each update of the page brings a new one.
const rendered = document.querySelector(`input[name=${TOKEN_FIELD}]`)?.getAttribute("value");
const token = (isBack ? history.state?.token : undefined) ?? rendered;

document.addEventListener("submit", ({ target: form, defaultPrevented }) => {
  if (!(form instanceof HTMLFormElement) || defaultPrevented) return;
  const field = form.elements.namedItem(TOKEN_FIELD);
  if (!(field instanceof HTMLInputElement)) return;
  field.value = token ?? field.value;
  const fields = storedFields(form).map((it) => ({ name: it.name, value: it.value, checked: it.matches(":checked") }));
  remember({ token: field.value, sent: { form: form.getAttribute("id"), fields } });
});

// A reload of a result then opens its address, and sends no form.
const result = document.getElementById("result-address");
if (result instanceof HTMLAnchorElement) remember({}, result.href + location.hash);

if (isBack) {
  const { form: id, fields } = history.state?.sent ?? {};
  const form = id && document.getElementById(id);
  if (form instanceof HTMLFormElement) restore(form, [...fields]);
}
