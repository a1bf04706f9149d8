// Search, live tail, and the command below a form.
//
// The server renders every record and escapes its text. This script only moves finished rows into the table.

import { remember, TOKEN_FIELD } from "./forms.js";

const LIVE_ROWS_MAX = 500;
const TYPING_PAUSE_MS = 150;
const RECONNECT_PAUSE_MS = 2000;

/**
 * An element that the server always renders.
 * @template {Element} T
 * @param {ParentNode} parent @param {string} selector @param {new () => T} type
 */
function child(parent, selector, type) {
  const element = parent.querySelector(selector);
  if (element instanceof type) return element;
  throw new Error(`the page has no ${selector}`);
}

/** Parses HTML from the server. The template lets rows stand outside of a table. @param {string} html */
function fragment(html) {
  const page = new DOMParser().parseFromString(`<template>${html}</template>`, "text/html");
  return child(page, "template", HTMLTemplateElement).content;
}

/** Without the token, which would make the server keep the response. @param {HTMLFormElement} form */
function fieldsOf(form) {
  const fields = [...new FormData(form)].filter(([name]) => name !== TOKEN_FIELD);
  return new URLSearchParams(fields.map(([name, value]) => [name, String(value)]));
}

/** Compares rows in the order of the downloads. @param {Element} first @param {Element} second */
function newestFirst(first, second) {
  /** @param {string} name */
  const difference = (name) => Number(second.getAttribute(name)) - Number(first.getAttribute(name));
  return difference("data-timestamp") || difference("data-partition") || difference("data-offset");
}

/** Yields the objects of a response with JSON lines. @param {Response} response */
async function* jsonLines(response) {
  if (!response.body) return;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    yield* lines.map((line) => JSON.parse(line));
  }
}

/** Replaces the command of a form, and cancels the requests for it. @param {HTMLFormElement} form @param {string} html */
function showCommand(form, html) {
  child(form, ".equivalent", HTMLElement).replaceWith(fragment(html));
  form.dispatchEvent(new Event("commandshown"));
}

/** The table of a topic's records, which one stream at a time fills. */
class RecordTable {
  #form;
  #text = child(document, "#search-text", HTMLInputElement);
  #columns = child(document, "#search-columns", HTMLInputElement);
  #table = child(document, "#records", HTMLTableElement);
  #rows = this.#table.tBodies[0];
  #status = child(document, "#records-status", HTMLElement);
  #tail = child(document, "#tail", HTMLButtonElement);
  #stream = new AbortController();
  /** The fields of the last search or tail, which continuing it needs unchanged. */
  #searched = new URLSearchParams();

  /** @param {HTMLFormElement} form */
  constructor(form) {
    this.#form = form;
    form.addEventListener("submit", (event) => {
      if (this.#text.value === "") return;
      event.preventDefault();
      if (this.#columns.value === this.#columns.defaultValue) return this.#searchAgain();
      // The server renders the headings of other columns.
      this.#remember();
      location.reload();
    });
    const all = child(this.#table, "#select-all", HTMLInputElement);
    all.addEventListener("change", () => {
      for (const box of this.#rows.querySelectorAll("input")) box.checked = all.checked;
    });
    // The command below the selection lists the selected records.
    this.#table.addEventListener("change", () => document.querySelector("#republish")?.dispatchEvent(new Event("input")));
    const by = child(form, "#search-by", HTMLSelectElement);
    by.addEventListener("change", () => {
      this.#text.placeholder = by.selectedOptions[0].dataset.hint ?? "";
    });
    this.#tail.addEventListener("click", () => (this.#isLive ? this.#pause() : this.#startTail()));
    this.#status.addEventListener("click", ({ target }) => {
      if (!(target instanceof HTMLElement)) return;
      if (target.id === "search-more") this.#search(target.dataset.cursor ?? "", target.dataset.fields);
      if (target.id === "search-stop") this.#end("incomplete", "Incomplete: the search was stopped.");
    });
    // Browsers allow only six connections to a host, so a hidden tab gives up its stream.
    document.addEventListener("visibilitychange", () => {
      if (!this.#isLive) return;
      if (document.hidden) this.#stream.abort();
      else this.#follow();
    });
    // A link from another site only fills in the form. A reload, or the way back from a hit, searches again.
    if (history.state?.searched && this.#text.value !== "") this.#searchAgain();
  }

  get #isLive() {
    return this.#tail.getAttribute("aria-pressed") === "true";
  }

  #remember() {
    this.#searched = fieldsOf(this.#form);
    const filled = [...this.#searched].filter(([, value]) => value !== "");
    remember({ searched: true }, `?${new URLSearchParams(filled)}`);
  }

  #searchAgain() {
    this.#remember();
    this.#rows.replaceChildren();
    this.#search("");
  }

  /** @param {string} cursor @param {string} earlier The range and the totals of the search so far, as a query. */
  #search(cursor, earlier = "") {
    const body = new URLSearchParams([...this.#searched, ["resume", cursor]]);
    for (const [name, value] of new URLSearchParams(earlier)) body.set(name, value);
    this.#begin("searching", "Searching …");
    this.#read(this.#form.dataset.search ?? "", { method: "POST", body }, (rows) => {
      if (rows.length === 0) return;
      const all = [...this.#rows.children, ...rows];
      this.#rows.append(...all.sort(newestFirst));
    });
  }

  /** The tail applies the form's condition, but has no range. */
  #startTail() {
    for (const name of ["from", "until"]) child(this.#form, `[name=${name}]`, HTMLInputElement).value = "";
    this.#columns.value = this.#columns.defaultValue;
    this.#remember();
    this.#follow();
  }

  #follow() {
    let isFirst = true;
    this.#begin("live", "Connecting …");
    this.#read(`${this.#tail.dataset.url}?${this.#searched}`, {}, (rows) => {
      if (isFirst) this.#rows.replaceChildren();
      else for (const row of rows) row.classList.add("arrived");
      isFirst = false;
      this.#rows.prepend(...rows);
      for (const row of [...this.#rows.children].slice(LIVE_ROWS_MAX)) row.remove();
    });
  }

  #pause() {
    this.#end("newest", `The live tail is paused since ${new Date().toISOString().slice(11, 19)} UTC.`);
  }

  /** @param {string} state @param {string} text */
  #begin(state, text) {
    this.#stream.abort();
    this.#stream = new AbortController();
    child(this.#table, "#select-all", HTMLInputElement).checked = false;
    this.#table.classList.toggle("hits", state === "searching");
    this.#show(state, text);
  }

  /** @param {string} state @param {string} text */
  #end(state, text) {
    this.#stream.abort();
    this.#show(state, text);
  }

  /** @param {string} state @param {string | Node} content */
  #show(state, content) {
    this.#tail.setAttribute("aria-pressed", String(state === "live"));
    this.#status.dataset.state = state;
    // A button that is replaced between press and release gets no click.
    if (typeof content === "string" || state !== "searching" || !this.#status.matches(":active")) {
      this.#status.replaceChildren(content);
    }
  }

  /** @param {string} url @param {RequestInit} options @param {(rows: Element[]) => void} addRows */
  async #read(url, options, addRows) {
    const { signal } = this.#stream;
    // The broker may return. Only a refusal ends the live tail.
    let reconnects = this.#isLive;
    try {
      const headers = { Accept: "application/json" };
      const response = await fetch(url, { ...options, headers, signal });
      if (response.status >= 400 && response.status < 500) reconnects = false;
      if (response.status >= 500 && reconnects) throw new Error(`the status is ${response.status}`);
      if (!response.ok) throw new Error((await response.json()).message);
      for await (const update of jsonLines(response)) {
        signal.throwIfAborted();
        if (reconnects && update.state === "failed") throw new Error(fragment(update.status).textContent ?? "");
        addRows([...fragment(update.rows).children]);
        this.#show(update.state, fragment(update.status));
        if (update.command) showCommand(this.#form, update.command);
      }
      if (["live", "searching"].includes(this.#status.dataset.state ?? "")) {
        throw new Error("the broker has closed the connection");
      }
    } catch (error) {
      const cause = error instanceof Error ? error.message : error;
      if (signal.aborted) return;
      if (!reconnects) return this.#end("failed", `Failed: ${cause}`);
      this.#show("live", `Reconnecting: ${cause}`);
      setTimeout(() => signal.aborted || this.#follow(), RECONNECT_PAUSE_MS);
    }
  }
}

/** Asks the server for the command of a form whenever the user pauses. @param {HTMLFormElement} form */
function followCommand(form) {
  let timer = 0;
  let newest = 0;
  const update = async () => {
    const request = ++newest;
    const response = await fetch(form.dataset.command ?? "", { method: "POST", body: fieldsOf(form) });
    const html = await response.text();
    if (response.ok && request === newest) {
      child(form, ".equivalent", HTMLElement).replaceWith(fragment(html));
    }
  };
  // After Back, the fields are no longer those for which the server has rendered the command.
  if (form.id && history.state?.sent?.form === form.id) update().catch(() => {});
  form.addEventListener("input", () => {
    clearTimeout(timer);
    // The page's banner reports a lost connection.
    timer = setTimeout(() => update().catch(() => {}), TYPING_PAUSE_MS);
  });
  form.addEventListener("commandshown", () => {
    clearTimeout(timer);
    newest++;
  });
  form.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) form.requestSubmit();
  });
}

/** Offers a copy's partition only for its key: another key belongs elsewhere. @param {HTMLInputElement} partition */
function tiePartitionToKey(partition) {
  const key = child(document, "#publish-key", HTMLInputElement);
  const originalKey = child(document, "#publish-original-key", HTMLInputElement).value;
  const originalPartition = child(document, "#publish-original-partition", HTMLInputElement).value;
  const offered = () => (key.value === originalKey ? originalPartition : "");
  // A refused form comes back with the partition that the user has chosen.
  let isChosen = partition.value !== offered();
  partition.addEventListener("input", () => {
    isChosen = true;
  });
  key.addEventListener("input", () => {
    if (!isChosen) partition.value = offered();
  });
}

const partition = document.querySelector("#publish-partition");
if (partition instanceof HTMLInputElement) tiePartitionToKey(partition);

for (const form of document.forms) {
  if (form.dataset.command) followCommand(form);
  if (form.dataset.search) new RecordTable(form);
}

const setting = document.querySelector("#alter-key");
if (setting instanceof HTMLSelectElement) {
  setting.addEventListener("input", () => {
    child(document, "#alter-value", HTMLInputElement).value = setting.selectedOptions[0].dataset.value ?? "";
  });
}
