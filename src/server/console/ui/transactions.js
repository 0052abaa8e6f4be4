// Open transactions.

import { kafka } from "./api.js";
import { h } from "./dom.js";
import { UNKNOWN, ago, duration, runs } from "./format.js";
import { link } from "./page.js";
import { listing } from "./table.js";
import { badge, empty, heading } from "./widgets.js";

/** @param {import("./page.js").Page} page */
export function transactionsPage(page) {
  /** @type {Column<Transaction & { age: number }>[]} */
  const columns = [
    { title: "Transactional ID", kind: "name", cell: (row) => row.transactional_id },
    { title: "State", kind: "minor", cell: (row) => badge(row.transaction_state, "info") },
    { title: "Started", kind: "line", cell: (row) => (row.transaction_start_time_ms < 0 ? UNKNOWN : ago(row.age)) },
    { title: "Timeout", kind: "number minor", cell: (row) => duration(row.transaction_timeout_ms / 1000) },
    { title: "Producer", kind: "number minor", cell: (row) => `${row.producer_id}, epoch ${row.producer_epoch}` },
    { title: "Partitions", kind: "name", cell: (row) => row.topics.map(({ topic, partitions }) =>
      h("div", {}, link(topic, "partitions", { topic }), " ", h("span", "muted", runs(partitions)))) },
  ];
  /** @param {{ search: string, offset: number, limit: number }} query */
  const load = async ({ search, offset, limit }) => {
    const state_filters = ["Ongoing", "PrepareCommit", "PrepareAbort", "AllCoordinators"];
    /** @type {{ transaction_states: Transaction[] }} */
    const listed = await kafka("ListTransactions", { state_filters }, page.signal);
    const ids = listed.transaction_states.map((row) => row.transactional_id)
      .filter((id) => id.toLowerCase().includes(search.toLowerCase())).sort();
    const transactional_ids = ids.slice(offset, offset + limit);
    if (transactional_ids.length === 0) return { total: ids.length, rows: [] };
    /** @type {{ transaction_states: Transaction[] }} */
    const described = await kafka("DescribeTransactions", { transactional_ids }, page.signal);
    const rows = described.transaction_states.map((row) =>
      ({ ...row, age: (Date.now() - row.transaction_start_time_ms) / 1000 }));
    return { total: ids.length, rows };
  };
  return [
    heading("Open transactions"),
    listing(page, {
      search: "Search transactional IDs",
      columns,
      load,
      none: () => empty("No open transactions",
        h("p", {}, "A transaction is listed from its first record until it commits or aborts.")),
    }),
  ];
}
