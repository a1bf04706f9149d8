// Finds the text of the open page that overlaps, leaves its box, or is cut off. layout.py runs this file in the page.

/** Values may have any length, so a table shows only their beginning. */
const PREVIEWS = "#records :is(.value, .key.long), #records .groups, .reason > div, pre";

/** The least width in pixels at which a preview may be cut off. */
const PREVIEW_WIDTH_MIN = 120;

/** Text must stay within the nearest of these elements. */
const BOXES = "td, th, .stats > div, button, .button, .chart, .notice, .verdict, #sections a, body";

/** Pixels that rounding may add. */
const TOLERANCE = 1.5;

/** @typedef {{ text: string, node: Node, layer: Element | null, left: number, right: number, top: number, bottom: number }} Line */

/** @param {Element} element */
function ancestors(element) {
  const all = [];
  for (let next = /** @type {Element | null} */ (element); next; next = next.parentElement) all.push(next);
  return all;
}

/** @param {{ left: number, right: number }} inner @param {DOMRect} outer */
function sticksOut(inner, outer) {
  return inner.right > outer.right + TOLERANCE || inner.left < outer.left - TOLERANCE;
}

/** The visible parts of a text's lines. @param {Node} node @param {Element} parent @param {Set<string>} faults */
function visibleLines(node, parent, faults) {
  const text = JSON.stringify(node.textContent?.trim().slice(0, 40));
  const styled = ancestors(parent).map((element) => ({ element, style: getComputedStyle(element) }));
  const layer = styled.find(({ style }) => ["fixed", "sticky"].includes(style.position))?.element ?? null;
  const clips = styled.filter(({ element, style }) => style.overflowX !== "visible" && element instanceof HTMLElement);
  const range = document.createRange();
  range.selectNodeContents(node);
  /** @type {Line[]} */
  const lines = [];
  for (const { left, right, top, bottom } of range.getClientRects()) {
    // The box of a font is higher than its letters.
    const margin = (bottom - top) / 5;
    const line = { text, node, layer, left, right, top: top + margin, bottom: bottom - margin };
    // Spaces hang beyond the end of a line that keeps them.
    if (styled[0].style.whiteSpace === "pre-wrap") line.right -= 8;
    for (const { element } of clips) {
      const clip = element.getBoundingClientRect();
      const isPreview = element.matches(PREVIEWS) && clip.width >= PREVIEW_WIDTH_MIN;
      if (!isPreview && (sticksOut(line, clip) || line.bottom > clip.bottom + TOLERANCE)) faults.add(`${text} is cut off`);
      line.right = Math.min(line.right, clip.right);
      line.bottom = Math.min(line.bottom, clip.bottom);
      if (line.right <= line.left || line.bottom <= line.top) break;
    }
    if (line.right <= line.left || line.bottom <= line.top) continue;
    const box = parent.closest(BOXES);
    if (box && sticksOut(line, box.getBoundingClientRect())) faults.add(`${text} leaves its ${box.localName}`);
    lines.push(line);
  }
  return lines;
}

/** @param {Line[]} lines @param {Set<string>} faults */
function findOverlaps(lines, faults) {
  lines.sort((a, b) => a.top - b.top);
  lines.forEach((line, index) => {
    for (let next = index + 1; next < lines.length && lines[next].top < line.bottom; next++) {
      const other = lines[next];
      const shared = Math.min(line.right, other.right) - Math.max(line.left, other.left);
      if (shared > TOLERANCE && line.node !== other.node && line.layer === other.layer) {
        faults.add(`${line.text} overlaps ${other.text}`);
      }
    }
  });
}

export function layoutFaults() {
  for (const details of document.querySelectorAll("details")) details.open = true;
  /** @type {Set<string>} */
  const faults = new Set();
  for (const element of document.querySelectorAll("html, .scroll, .tabs")) {
    const excess = element.scrollWidth - element.clientWidth;
    if (excess > TOLERANCE) faults.add(`${element.firstElementChild?.id || element.localName} is ${excess} px too wide`);
  }
  const lines = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    const parent = node.parentElement;
    if (parent?.checkVisibility() && node.textContent?.trim()) lines.push(...visibleLines(node, parent, faults));
  }
  findOverlaps(lines, faults);
  return [...faults];
}
