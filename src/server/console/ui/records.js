// A topic's records: searching them, and following new ones.

import { Failure, offsetsAt, readPartitions } from "./api.js";
import { fill, h, refill } from "./dom.js";
import { bytes, count, plural, runs, time } from "./format.js";
import { go, href, link } from "./page.js";
import { inline, recordDetail } from "./record.js";
import { Scan } from "./scan.js";
import { PAGE_ROWS } from "./table.js";
import { topicHeading } from "./topics.js";
import { button, failureNotice, field, fieldFor, notice, select } from "./widgets.js";

const TAIL_ROWS = 200;
/** In each round of a tail. What they do not reach is skipped, so that the tail keeps up with any topic. */
const TAIL_REQUESTS = 4;

/** @param {import("./page.js").Page} page */
function searchForm(page) {
  /** @type {(name: string, attributes: Attributes) => HTMLInputElement} */
  const input = (name, attributes) => h("input", { name, value: page.text(name), autocomplete: "off", ...attributes });
  const start = select("start", [
    ["", "Newest first"], ["oldest", "Oldest first"], ["offset", "From an offset"], ["time", "From a time"],
    ["live", "Live tail"],
  ], page.text("start"));
  const at = page.number("time") ?? Date.now() - 3600000;
  const when = input("time", { type: "datetime-local", step: 1, required: true, value: time(at).slice(0, 19) });
  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    const values = Object.fromEntries([...new FormData(form)].map(([name, value]) => [name, String(value)]));
    const since = values.time && Math.max(0, new Date(values.time).getTime());
    go(href("records", { topic: page.text("topic"), ...values, time: since }));
  };
  /** @type {HTMLFormElement} */
  const form = h("form", { class: "toolbar", submit },
    field("Show", start),
    fieldFor(start, "offset", "Offset", input("offset", { type: "number", min: 0, max: 1e15 - 1, required: true })),
    fieldFor(start, "time", "Time", when),
    field("Partition", input("partition", { type: "number", min: 0, max: 1e9, placeholder: "all" })),
    field("Key is", input("key", {})),
    field("Contains text", input("text", {})),
    h("button", { type: "submit", name: "go" }, "Search"));
  return form;
}

/** The table of records with its status line. */
class Results {
  /** @param {import("./page.js").Page} page */
  constructor(page) {
    this.page = page;
    this.topic = page.text("topic");
    this.filter = { key: page.text("key"), text: page.text("text") };
    this.filtered = Boolean(this.filter.key || this.filter.text);
    this.problem = h("div", "slot");
    this.status = h("span", { class: "muted", role: "status" }, "Loading…");
    this.progress = h("progress", { hidden: true, "aria-label": "Share of the records that was searched" });
    this.control = h("span");
    this.more = h("div", "pager slot");
    const titles = [["Time", ""], ["Partition", "number"], ["Offset", "number"], ["Key", ""], ["Value", ""],
      ["Size", "number"]];
    const head = h("tr", {}, titles.map(([title, kind]) => h("th", { class: kind, scope: "col" }, title)));
    this.table = h("table", "records", h("thead", {}, head));
    const bar = h("div", "status", this.status, this.progress, this.control);
    const box = h("section", "card flush", bar, h("div", "scroll", this.table), this.more);
    this.element = h("div", "stack", this.problem, box);
  }

  /** @param {KafkaRecord} record */
  row(record) {
    const { partition, offset } = record;
    /** @type {HTMLElement | null} */
    let detail = null;
    const toggle = () => {
      detail?.remove();
      detail = detail ? null : h("tr", "detail", h("td", { colspan: 6 }, recordDetail(this.page, partition, offset)));
      if (detail) row.after(detail);
      opener.setAttribute("aria-expanded", String(detail !== null));
    };
    const opener = h("button", { type: "button", class: "opener", "aria-expanded": "false" }, time(record.timestamp));
    /** @param {MouseEvent} event */
    const click = ({ target }) => {
      if (target === opener || !(target instanceof HTMLAnchorElement || getSelection()?.type === "Range")) toggle();
    };
    /** @type {HTMLElement} */
    const row = h("tr", { class: "record", click },
      h("td", {}, opener),
      h("td", "number", partition),
      h("td", "number", link(count(offset), "record", { topic: this.topic, partition, offset })),
      h("td", "code cut key-cell", inline(record.key)),
      h("td", "code cut", inline(record.value)),
      h("td", "number muted", bytes(record.value?.size ?? 0)));
    return row;
  }

  /** @param {Scan} scan */
  showFailures({ failures }) {
    const partitions = [...failures.keys()];
    const named = failures.size > 20 ? `${count(failures.size)} partitions` : `Partition ${runs(partitions)}`;
    const title = `${named} cannot be read.`;
    fill(this.problem, failures.size > 0 && notice("bad", title, failures.get(partitions[0])));
  }

  readPartitions() {
    return readPartitions(this.topic, this.page.number("partition"), this.page.signal);
  }

  async search() {
    const { page } = this;
    const start = page.text("start");
    const partitions = await this.readPartitions();
    const found = start === "time" && (await offsetsAt(this.topic, partitions, page.number("time") ?? 0, page.signal));
    /** @param {PartitionRow} row */
    const first = (row) => {
      const offset = found ? found.get(row.partition) ?? -1 : start === "offset" ? page.number("offset") ?? 0 : 0;
      return offset < 0 ? row.end : offset;
    };
    const scan = new Scan(this.topic, partitions, first, { backward: start === "", ...this.filter });
    const open = partitions.some((row) => row.stable < row.end);
    await this.showNext(scan, 0, open ? " Records from the oldest open transaction on are hidden." : "");
  }

  /**
   * Appends a page of matches, which is revised as the scan goes on.
   * @param {Scan} scan
   * @param {number} before how many are shown already
   * @param {string} note
   * @param {HTMLElement} body
   */
  async showNext(scan, before, note, body = this.table.appendChild(h("tbody"))) {
    const stop = new AbortController();
    this.page.signal.addEventListener("abort", () => stop.abort());
    /** @type {KafkaRecord[]} */
    let shown = [];
    /** @param {string} state */
    const report = (state) => {
      const records = scan.peek(PAGE_ROWS);
      if (records.some((record, i) => record !== shown[i])) refill(body, records.map((record) => this.row(record)));
      shown = records;
      const examined = scan.total - scan.remaining();
      const total = before + shown.length;
      const summary = this.filtered
        ? `${count(total)} found in ${count(examined)} of ${plural(scan.total, "record")}`
        : `${count(total)} of ${plural(scan.total, "record")}`;
      const none = scan.failures.size > 0 ? "No records could be read." : "There are no records here.";
      fill(this.status, state, scan.total === 0 ? none : `${summary}.`, note);
      if (this.filtered) this.progress.value = examined / scan.total || 0;
    };
    refill(this.control, button("Stop", () => stop.abort()));
    this.progress.hidden = false;
    fill(this.problem);
    try {
      while (await scan.advance(PAGE_ROWS, stop.signal)) report("Searching… ");
      report("");
      this.showFailures(scan);
      const total = before + scan.take(PAGE_ROWS).length;
      const next = button("Show more", () => {
        if (!next.hasAttribute("aria-disabled")) this.showNext(scan, total, note);
        next.setAttribute("aria-disabled", "true");
      });
      fill(this.control);
      refill(this.more, scan.found.length + scan.remaining() > 0 && next);
    } catch (error) {
      if (!stop.signal.aborted) fill(this.problem, failureNotice(error));
      report("Stopped. ");
      refill(this.control, button("Continue", () => this.showNext(scan, before, note, body)));
    }
    this.progress.hidden = true;
  }

  async tail() {
    const { page } = this;
    const body = this.table.appendChild(h("tbody"));
    /** @type {Map<number, number>} The next offset of each partition. */
    const seen = new Map();
    let [paused, received, skipped] = [false, 0, 0];
    const report = () => {
      const left = this.filtered ? "were not searched or not shown" : "were left out";
      fill(this.status, h("span", paused ? "badge plain" : "badge good", paused ? "Paused" : "Live"), " ",
        received === 0 ? "Waiting for new records." : `${plural(received, "new record")}.`,
        skipped > 0 && ` ${count(skipped)} ${left}, to keep up.`,
        body.children.length >= TAIL_ROWS && ` The latest ${TAIL_ROWS} rows are kept.`);
      fill(pause, paused ? "Resume" : "Pause");
    };
    const pause = button("Pause", () => {
      paused = !paused;
      report();
    });
    const round = async () => {
      const partitions = await this.readPartitions();
      // A partition that was added meanwhile is new from its start.
      /** @param {PartitionRow} row */
      const first = (row) => seen.get(row.partition) ?? (seen.size === 0 ? row.stable : 0);
      const scan = new Scan(this.topic, partitions, first, { backward: true, ...this.filter });
      for (let i = 0; i < TAIL_REQUESTS && (await scan.advance(TAIL_ROWS / 2, page.signal)); ) ++i;
      if (paused) return;
      for (const row of partitions.filter((each) => !each.error)) {
        seen.set(row.partition, Math.max(row.stable, seen.get(row.partition) ?? 0));
      }
      body.prepend(...scan.take(TAIL_ROWS / 2).map((record) => this.row(record)));
      while (body.children.length > TAIL_ROWS) body.lastElementChild?.remove();
      received += scan.total;
      skipped += scan.remaining() + scan.found.length;
      this.showFailures(scan);
      report();
    };
    fill(this.control, pause);
    while (!page.signal.aborted) {
      const started = performance.now();
      if (!paused) await round().catch((error) => this.fail(error));
      await page.pause(Math.min(Math.max(700, 3 * (performance.now() - started)), 5000));
    }
  }

  /** @param {unknown} error */
  fail(error) {
    if (this.page.signal.aborted) return;
    fill(this.problem, failureNotice(error));
    fill(this.status, error instanceof Failure && error.status === 404 ? "" : "The records could not be read.");
  }
}

/** @param {import("./page.js").Page} page */
export function recordsPage(page) {
  const results = new Results(page);
  (page.text("start") === "live" ? results.tail() : results.search()).catch((error) => results.fail(error));
  return [topicHeading(page), searchForm(page), results.element];
}
