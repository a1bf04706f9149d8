// Shows the values of a chart at the time below the pointer. The server has formatted them.

/** The width of a chart's coordinates. */
const EXTENT = 1000;

const readout = document.createElement("div");
readout.className = "readout";

/** @type {PointerEvent | null} */
let pointer = null;

function show() {
  const plot = pointer?.target instanceof Element ? pointer.target.closest(".plot") : null;
  const chart = plot?.closest("figure");
  const box = plot?.firstElementChild?.getBoundingClientRect();
  if (!pointer || !box || !chart?.dataset.xs) return readout.remove();

  const xs = chart.dataset.xs.split("|").map(Number);
  const wanted = ((pointer.clientX - box.left) / box.width) * EXTENT;
  const distances = xs.map((x) => Math.abs(x - wanted));
  const index = distances.indexOf(Math.min(...distances));
  const share = xs[index] / EXTENT;

  const time = document.createElement("time");
  const timeMs = Number(chart.dataset.endMs) - (1 - share) * Number(chart.dataset.spanMs);
  time.textContent = new Date(timeMs).toLocaleTimeString();
  const list = document.createElement("ul");
  list.append(time, ...[...chart.querySelectorAll("li")].map((it) => it.cloneNode(true)));
  for (const item of list.querySelectorAll("li")) {
    item.lastElementChild?.replaceChildren(item.dataset.values?.split("|")[index] ?? "");
  }
  readout.replaceChildren(list);
  readout.classList.toggle("flipped", share > 0.5);
  readout.style.left = `${box.left + share * box.width}px`;
  readout.style.top = `${box.top}px`;
  readout.style.height = `${box.height}px`;
  document.body.append(readout);
}

/** @param {PointerEvent | null} event */
function point(event) {
  pointer = event;
  show();
}

document.addEventListener("pointermove", point);
document.addEventListener("pointerdown", point);
document.addEventListener("scroll", () => point(null));
document.documentElement.addEventListener("mouseleave", () => point(null));
document.addEventListener("refreshed", show);
