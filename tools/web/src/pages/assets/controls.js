// Buttons, dialogs, filters, confirmations and rows that are links.

import { toggleRecord } from "./details.js";
import { remember } from "./forms.js";
import { refresh } from "./live.js";

const FILTER_DELAY_MS = 120;
const COPIED_MS = 1200;

/** Opens a dialog above the page. @param {string} id */
export function openDialog(id) {
  const dialog = document.getElementById(id);
  if (!(dialog instanceof HTMLDialogElement) || dialog.open) return;
  dialog.showModal();
  dialog.dispatchEvent(new Event("opened"));
}

/** Returning to the system's theme forgets the choice, so that the page follows the system again. */
function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const theme = (document.documentElement.dataset.theme ?? system) === "dark" ? "light" : "dark";
  document.documentElement.dataset.theme = theme;
  try {
    if (theme === system) localStorage.removeItem("theme");
    else localStorage.setItem("theme", theme);
  } catch {
    // Without storage, the choice lasts until the next page.
  }
}

/** @param {Element} button */
async function copy(button) {
  try {
    await navigator.clipboard.writeText(button.getAttribute("data-copy") ?? "");
  } catch {
    // Browsers have no clipboard for plain HTTP beyond loopback. The selected text can be copied by hand.
    if (button.previousElementSibling) getSelection()?.selectAllChildren(button.previousElementSibling);
    return;
  }
  button.classList.add("copied");
  setTimeout(() => button.classList.remove("copied"), COPIED_MS);
}

/**
 * A click anywhere in a row opens its record in place, or else its first link, unless the click has selected text.
 * @param {Element} target @param {MouseEvent} event
 */
function openRow(target, event) {
  const row = target.closest("tr");
  const link = row?.closest("tbody") && row.querySelector("a");
  if (!row || !link || target.closest("a, button:not(.open-record), input, select, label, summary, tr.details")) return;
  if (!getSelection()?.isCollapsed && !target.closest("button")) return;
  if (event.ctrlKey || event.metaKey) open(link.href);
  else if (row.querySelector(".open-record")) void toggleRecord(row);
  else link.click();
}

/** Fills a field with the example that it shows as its placeholder. @param {string} id */
function insertExample(id) {
  const field = document.getElementById(id);
  if (!(field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement)) return;
  field.value = field.placeholder;
  field.focus();
  field.dispatchEvent(new Event("input", { bubbles: true }));
}

document.addEventListener("click", (event) => {
  const target = event.target;
  if (!(target instanceof Element)) return;
  const button = target.closest("button");
  // Only a click on the backdrop has the dialog itself as its target.
  if (target instanceof HTMLDialogElement || button?.hasAttribute("data-close")) target.closest("dialog")?.close();
  else if (button?.dataset.open) openDialog(button.dataset.open);
  else if (button?.hasAttribute("data-copy")) void copy(button);
  else if (button?.dataset.exampleFor) insertExample(button.dataset.exampleFor);
  else if (button?.id === "theme") switchTheme();
  else openRow(target, event);
});

function checkConfirmations() {
  for (const input of document.querySelectorAll("input")) {
    if (input.dataset.confirm === undefined) continue;
    for (const button of input.form?.querySelectorAll("button") ?? []) {
      if (button.type === "submit") button.disabled = input.value !== input.dataset.confirm;
    }
  }
}

checkConfirmations();
document.addEventListener("input", checkConfirmations);
document.addEventListener("refreshed", checkConfirmations);

for (const form of document.forms) {
  if (!form.hasAttribute("data-filter")) continue;
  let timer = 0;
  form.addEventListener("input", () => {
    const url = new URL(form.action);
    new FormData(form).forEach((value, name) => value !== "" && url.searchParams.append(name, String(value)));
    clearTimeout(timer);
    timer = setTimeout(() => {
      remember({}, url);
      void refresh();
    }, FILTER_DELAY_MS);
  });
}
