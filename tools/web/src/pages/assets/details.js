// Opens a record below its row, with parts of the record's own page.

const DEADLINE_MS = 10000;

/** Spans the columns that this width shows. @param {HTMLTableRowElement} details */
function fitColumns(details) {
  const cells = [...(details.previousElementSibling?.children ?? [])];
  details.cells[0].colSpan = Math.max(1, cells.filter((cell) => getComputedStyle(cell).display !== "none").length);
}

/** @param {string} url */
async function partsOf(url) {
  const response = await fetch(url, { signal: AbortSignal.timeout(DEADLINE_MS) });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  const parts = [...page.querySelectorAll("[data-in-row]")];
  if (parts.length === 0) throw new Error(page.getElementById("error")?.textContent ?? "open its page instead");
  // Several records may be open.
  for (const element of page.querySelectorAll("[id]")) element.removeAttribute("id");
  return parts;
}

/** Opens or closes the record of a row. @param {HTMLTableRowElement} row */
export async function toggleRecord(row) {
  const button = row.querySelector("button.open-record");
  const link = row.querySelector("a");
  if (!button || !link) return;
  const wasOpen = button.getAttribute("aria-expanded") === "true";
  button.setAttribute("aria-expanded", String(!wasOpen));
  if (wasOpen) return row.nextElementSibling?.remove();

  const details = document.createElement("tr");
  details.className = "details";
  // A search sorts its rows by these attributes.
  Object.assign(details.dataset, row.dataset);
  const content = details.insertCell().appendChild(document.createElement("div"));
  content.textContent = "Loading …";
  row.after(details);
  fitColumns(details);
  const toPage = Object.assign(document.createElement("a"), { href: link.href, className: "button" });
  toPage.textContent = "Open its page, with groups and actions";
  try {
    content.replaceChildren(...(await partsOf(link.href)), toPage);
  } catch (error) {
    content.replaceChildren(`The record cannot be shown: ${error instanceof Error ? error.message : error}`, toPage);
  }
}

addEventListener("resize", () => {
  for (const row of document.querySelectorAll("tr")) if (row.classList.contains("details")) fitColumns(row);
});
