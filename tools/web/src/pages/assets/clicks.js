// The first click of a double click may load another page. Keeps the second click from sending a form of that page.
// This is no module, because it must listen before the page has a button.

addEventListener(
  "click",
  (event) => {
    const KEY = "thalweg-click";
    const PAUSE_MAX_MS = 500;
    const DISTANCE_MAX_PX = 5;

    // A key has caused this click.
    if (event.detail === 0) return;
    const click = { page: performance.timeOrigin, time: Date.now(), x: event.clientX, y: event.clientY };
    const last = JSON.parse(sessionStorage.getItem(KEY) ?? "null") ?? click;
    const isClose = click.time - last.time < PAUSE_MAX_MS && Math.hypot(click.x - last.x, click.y - last.y) <= DISTANCE_MAX_PX;
    // A browser may begin its count of the clicks anew on each page.
    const isLeftOver = last.page !== click.page && (event.detail > 1 || isClose);
    const button = event.target instanceof Element ? event.target.closest("button") : null;
    if (isLeftOver && button?.form?.getAttribute("method") === "post") event.preventDefault();
    sessionStorage.setItem(KEY, JSON.stringify(isLeftOver ? { ...click, page: last.page } : click));
  },
  { capture: true },
);
