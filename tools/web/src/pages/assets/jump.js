// The dialog that jumps to a topic or group. The server finds and renders the results.

const input = document.getElementById("jump-input");
const results = document.getElementById("jump-results");

if (input instanceof HTMLInputElement && results) start(input, results);

/** @param {HTMLInputElement} input @param {HTMLElement} results */
function start(input, results) {
  let pending = new AbortController();
  let loading = Promise.resolve();

  /** Marks the result that Enter opens. @param {number} step */
  function choose(step) {
    const links = [...results.querySelectorAll("a")];
    const current = links.findIndex((link) => link.classList.contains("chosen"));
    const next = (current + step + links.length) % links.length;
    links.forEach((link, index) => link.classList.toggle("chosen", index === next));
  }

  async function load() {
    pending.abort();
    const { signal } = (pending = new AbortController());
    try {
      const response = await fetch(`${input.dataset.url}?${new URLSearchParams({ q: input.value })}`, { signal });
      if (response.redirected) return location.reload();
      if (!response.ok) throw new Error(response.statusText);
      const list = new DOMParser().parseFromString(await response.text(), "text/html");
      results.replaceChildren(...list.body.childNodes);
      choose(1);
    } catch {
      if (!signal.aborted) results.textContent = "The broker does not answer.";
    }
  }

  input.addEventListener("input", () => (loading = load()));
  input.closest("dialog")?.addEventListener("opened", () => {
    input.value = "";
    loading = load();
  });
  input.addEventListener("keydown", async (event) => {
    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      event.preventDefault();
      choose(event.key === "ArrowDown" ? 1 : -1);
    } else if (event.key === "Enter" && !event.isComposing) {
      // A fast typist presses Enter before the results for the last letter have arrived.
      await loading;
      const chosen = results.querySelector(".chosen");
      if (chosen instanceof HTMLElement) chosen.click();
    }
  });
}
