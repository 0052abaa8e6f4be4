// Tables, with pages, search and sorting.

import { h } from "./dom.js";
import { count } from "./format.js";
import { button, empty } from "./widgets.js";

export const PAGE_ROWS = 50;

/**
 * @template Row
 * @param {Column<Row>[]} columns
 * @param {Row[]} rows
 * @param {{ sort: string, descending: boolean, by: (column: Column<Row>) => void }} [order]
 */
export function table(columns, rows, order) {
  const head = columns.map((column) => {
    if (!order || !column.sort) return h("th", { class: column.kind, scope: "col" }, column.title);
    const direction = column.sort === order.sort && (order.descending ? "descending" : "ascending");
    const attributes = { class: column.kind, scope: "col", "aria-sort": direction };
    return h("th", attributes, button(column.title, () => order.by(column)));
  });
  const body = rows.map((row) => h("tr", {}, columns.map((column) => h("td", column.kind, column.cell(row)))));
  return h("div", "scroll", h("table", {}, h("thead", {}, h("tr", {}, head)), h("tbody", {}, body)));
}

/**
 * Moves the page's parameter `offset`.
 * @param {import("./page.js").Page} page
 * @param {number} total of rows; with `open`, there are more
 * @param {() => void} reload
 */
export function pager(page, total, reload, open = false) {
  const offset = page.number("offset") ?? 0;
  if (offset === 0 && total <= PAGE_ROWS) return null;
  /** @type {(text: string, to: number, possible: boolean) => HTMLElement} */
  const step = (text, to, possible) => {
    const click = () => {
      if (!possible) return;
      page.remember({ offset: Math.max(to, 0) || undefined });
      reload();
    };
    // A disabled button would lose the focus.
    return h("button", { type: "button", "aria-disabled": String(!possible), click }, text);
  };
  const range = `${count(Math.min(offset + 1, total))}–${count(Math.min(offset + PAGE_ROWS, total))}`;
  return h("div", "pager", h("span", "muted", open ? range : `${range} of ${count(total)}`),
    step("Previous", Math.min(offset, total) - PAGE_ROWS, offset > 0),
    step("Next", offset + PAGE_ROWS, offset + PAGE_ROWS < total));
}

/**
 * A searchable table whose state is in the page's address. The first column is the default order.
 * @template Row
 * @param {import("./page.js").Page} page
 * @param {object} list
 * @param {string} list.search the label of the search field
 * @param {Column<Row>[]} list.columns
 * @param {(query: { search: string, sort: string, descending: boolean, offset: number, limit: number })
 *   => Promise<{ total: number, rows: Row[], open?: boolean }>} list.load
 * @param {() => Child} list.none what to show if there are no rows at all
 */
export function listing(page, { search, columns, load, none }) {
  const query = () => ({
    search: page.text("search"),
    sort: page.text("sort") || (columns[0].sort ?? ""),
    descending: page.text("order") === "down",
    offset: page.number("offset") ?? 0,
    limit: PAGE_ROWS,
  });
  /** @param {Query} changes */
  const update = (changes) => {
    page.remember({ ...changes, offset: undefined });
    results.reload();
  };
  /** @param {Column<Row>} column */
  const by = (column) => {
    const down = column.sort === query().sort ? !query().descending : column.kind === "number";
    update({ sort: column.sort, order: down ? "down" : undefined });
  };
  let typing = 0;
  const input = () => {
    clearTimeout(typing);
    typing = setTimeout(() => page.signal.aborted || update({ search: box.value }), 150);
  };
  const attributes = { type: "search", name: "search", placeholder: search, "aria-label": search };
  const box = h("input", { ...attributes, value: page.text("search"), hidden: page.text("search") === "", input });

  /** @type {HTMLElement & { reload: () => void }} */
  const results = page.watch(async () => {
    const asked = query();
    return { ...asked, ...(await load(asked)) };
  }, (data) => {
    const nothing = data.total === 0 && data.search === "" && data.offset === 0;
    box.hidden = nothing;
    if (nothing) return none();
    if (data.total === 0) return empty("Nothing matches your search");
    return h("section", "card flush", table(columns, data.rows, { ...data, by }),
      pager(page, data.total, results.reload, data.open));
  }, 5000);
  return [box, results];
}
