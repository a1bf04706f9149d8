// Withdraws a preview as soon as its form has other values, so that nobody confirms what the fields no longer say.
//
// An element with `data-preview-of` names its form. The server has rendered it for the form's default values.

/** @param {Element} field */
function isChanged(field) {
  if (field instanceof HTMLSelectElement) {
    const rendered = [...field.options].findIndex((option) => option.defaultSelected);
    return field.selectedIndex !== Math.max(rendered, 0);
  }
  if (field instanceof HTMLInputElement && field.checked !== field.defaultChecked) return true;
  return (field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement) && field.value !== field.defaultValue;
}

function checkPreviews() {
  for (const preview of document.querySelectorAll("fieldset")) {
    const form = document.forms.namedItem(preview.dataset.previewOf ?? "");
    if (!form) continue;
    const isOutdated = [...form.elements].some(isChanged);
    preview.hidden = preview.disabled = isOutdated;
    const notice = preview.nextElementSibling;
    if (notice instanceof HTMLElement && notice.classList.contains("outdated")) notice.hidden = !isOutdated;
  }
}

document.addEventListener("input", checkPreviews);
// On the way back to a page, the browser restores the changed fields without an event.
addEventListener("pageshow", () => setTimeout(checkPreviews));
document.addEventListener("submit", (event) => {
  checkPreviews();
  if (event.target instanceof Element && event.target.closest("[data-preview-of]:disabled")) event.preventDefault();
});
