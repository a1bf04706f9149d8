// The keyboard. An element with `data-key` is clicked or focused by that key, and `data-key-help` describes it.

import { openDialog } from "./controls.js";
import { toggleRecord } from "./details.js";

const GENERAL_KEYS = [
  ["Ctrl K", "Jump to a topic or group"],
  ["j", "Next row"],
  ["k", "Previous row"],
  ["Enter", "Open the row"],
  ["o", "Open the row's record in place"],
  ["?", "List the keys"],
];

const FIELDS = "input:not([type=checkbox]), select, textarea";

/** The elements that have a key. */
function keyed() {
  const all = [...document.querySelectorAll("[data-key]")].filter((it) => it instanceof HTMLElement);
  return all.filter((it) => it.offsetParent !== null);
}

/** Moves the focus to the link of a neighbouring row. @param {number} step */
function moveRow(step) {
  const links = [...document.querySelectorAll("main tbody tr:not(.details, .details *)")].flatMap((row) => row.querySelector("a") ?? []);
  const current = links.findIndex((link) => link.closest("tr")?.contains(document.activeElement));
  links[Math.max(0, Math.min(current + step, links.length - 1))]?.focus();
}

function toggleFocusedRecord() {
  const row = document.activeElement?.closest("tr");
  if (row) void toggleRecord(row);
}

/** Returns whether the key has a function. @param {string} key */
function press(key) {
  const element = keyed().find((it) => it.dataset.key === key);
  if (element?.matches(FIELDS)) element.focus();
  else if (element) element.click();
  else if (key === "j" || key === "k") moveRow(key === "j" ? 1 : -1);
  else if (key === "o") toggleFocusedRecord();
  else if (key === "?") openDialog("keys");
  else return false;
  return true;
}

document.addEventListener("keydown", (event) => {
  const target = event.target;
  const hasControl = (event.ctrlKey || event.metaKey) && !event.getModifierState("AltGraph");
  if (event.defaultPrevented || event.isComposing) return;
  if (hasControl && event.key === "k" && document.getElementById("jump")) {
    event.preventDefault();
    openDialog("jump");
  } else if (hasControl || (event.altKey && !event.ctrlKey) || document.querySelector("dialog[open]")) {
    // The key belongs to the browser or to the dialog.
  } else if (target instanceof HTMLElement && target.matches(FIELDS)) {
    if (event.key === "Escape") target.blur();
  } else if (press(event.key)) {
    event.preventDefault();
  }
});

/** @param {string} tag @param {...(Node | string)} children */
function create(tag, ...children) {
  const element = document.createElement(tag);
  element.append(...children);
  return element;
}

document.getElementById("keys")?.addEventListener("opened", () => {
  const own = keyed().map((it) => [it.dataset.key ?? "", it.dataset.keyHelp ?? it.textContent ?? ""]);
  const rows = [...own, ...GENERAL_KEYS].map(([key, help]) => create("div", create("dt", help), create("dd", create("kbd", key))));
  document.querySelector("#keys dl")?.replaceChildren(...rows);
});
