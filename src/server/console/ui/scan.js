// Searches any number of partitions, and merges their records by time. The gateway keeps no state for it: each request
// names a window of offsets in some partitions, and the response says how much of each was examined.

import { explainKafkaError, view } from "./api.js";
import { sum } from "./format.js";

const MAX_WINDOWS = 250;
const MAX_BYTES = 8 << 20;
const PREVIEW_BYTES = 400;

/**
 * @typedef {object} Cursor
 * @property {number} partition
 * @property {number} low the offsets from here to `high` are still to be examined
 * @property {number} high
 * @property {number} edge no record that is still to come ranks lower
 * @property {number} average bytes per offset
 * @property {number} span offsets in the next window
 * @property {number} maxSpan
 * @property {number} bytes the least that a window may read
 * @property {number} stalls
 */

export class Scan {
  /**
   * @param {string} topic
   * @param {PartitionRow[]} partitions
   * @param {(row: PartitionRow) => number} first the lowest offset of interest
   * @param {{ backward: boolean, key: string, text: string }} query
   */
  constructor(topic, partitions, first, query) {
    this.topic = topic;
    this.query = query;
    /** @type {Map<number, string>} Why a partition was given up. */
    this.failures = new Map(partitions.flatMap((row) => (row.error ? [[row.partition, row.error]] : [])));
    /** @type {Cursor[]} */
    this.cursors = partitions.map((row) => ({
      partition: row.partition,
      low: Math.max(row.start, first(row)),
      high: row.stable,
      edge: -Infinity,
      average: Math.max(0.01, row.bytes / (row.end - row.start) || 0),
      span: query.key || query.text ? 500 : 1,
      maxSpan: Infinity,
      bytes: 0,
      stalls: 0,
    })).filter((cursor) => cursor.low < cursor.high);
    /** @type {{ rank: number, record: KafkaRecord }[]} Matches that were not taken yet, best first. */
    this.found = [];
    this.total = this.remaining();
  }

  /** How many offsets are still to be examined. */
  remaining() {
    return sum(this.cursors, (cursor) => cursor.high - cursor.low);
  }

  /** @param {number} count */
  peek(count) {
    return this.found.slice(0, count).map((match) => match.record);
  }

  /** @param {number} count */
  take(count) {
    return this.found.splice(0, count).map((match) => match.record);
  }

  /**
   * Makes one request, or returns false if the next `count` matches are known.
   * @param {number} count
   * @param {AbortSignal} signal
   */
  async advance(count, signal) {
    const worst = this.found[count - 1]?.rank ?? Infinity;
    const open = this.cursors.filter((cursor) => cursor.low < cursor.high && cursor.edge < worst);
    if (open.length === 0) return false;
    open.sort((a, b) => a.edge - b.edge || 0);
    const limit = Math.min(count, Math.ceil((2 * count) / open.length));
    const share = (2 << 20) / Math.min(open.length, MAX_WINDOWS);
    const windows = [];
    let room = MAX_BYTES;
    for (const cursor of open.slice(0, MAX_WINDOWS)) {
      const span = Math.ceil(Math.min(Math.max(cursor.span, limit), cursor.maxSpan, cursor.high - cursor.low));
      const bytes = Math.ceil(Math.min(Math.max(cursor.bytes, share, 1.5 * span * cursor.average), MAX_BYTES));
      room -= bytes;
      if (room < 0) break;
      const from = this.query.backward ? cursor.high - span : cursor.low;
      windows.push({ partition: cursor.partition, from, to: from + span, bytes });
    }
    const message = { topic: this.topic, ...this.query, limit, preview: PREVIEW_BYTES, windows };
    const results = await view("records", message, signal);
    for (const [i, result] of results.entries()) {
      if (result.error) await this.recover(open[i], result.error, signal);
      else this.absorb(open[i], windows[i], result, limit);
    }
    // The sort is stable, so the records of a partition stay in order.
    this.found.sort((a, b) => a.rank - b.rank);
    return true;
  }

  /**
   * @param {Cursor} cursor
   * @param {{ from: number, to: number, bytes: number }} asked
   * @param {RecordWindow} result
   * @param {number} limit
   */
  absorb(cursor, asked, result, limit) {
    const { backward } = this.query;
    if (backward ? result.to < asked.to : result.to === asked.from) {
      // The window did not fit. With all bytes to itself, it gets at least one batch.
      if (asked.bytes < MAX_BYTES) cursor.bytes = 8 * asked.bytes;
      else if (result.to > asked.from) cursor.maxSpan = Math.max(1, Math.floor(0.8 * (result.to - asked.from)));
      else if (++cursor.stalls === 5) this.giveUp(cursor, "The gateway returns no records for it.");
      return;
    }
    const sign = backward ? -1 : 1;
    for (const record of result.records) {
      cursor.edge = Math.max(cursor.edge, sign * record.timestamp);
      this.found.push({ rank: cursor.edge, record: { ...record, partition: cursor.partition } });
    }
    if (result.timestamp !== null) cursor.edge = Math.max(cursor.edge, sign * result.timestamp);
    if (backward) cursor.high = result.from;
    else cursor.low = result.to;
    cursor.stalls = 0;
    cursor.maxSpan *= 1.25;
    if (result.records.length >= limit) return;
    cursor.span = Math.min(4 * (asked.to - asked.from), MAX_BYTES / 2 / cursor.average);
  }

  /**
   * Retention may have deleted the window meanwhile.
   * @param {Cursor} cursor
   * @param {string} error
   * @param {AbortSignal} signal
   */
  async recover(cursor, error, signal) {
    if (error === "OFFSET_OUT_OF_RANGE") {
      const now = await view("partitions", { topic: this.topic, offset: cursor.partition, limit: 1 }, signal);
      const start = now.partitions[0]?.start ?? 0;
      if (start > cursor.low) {
        cursor.low = Math.min(start, cursor.high);
        return;
      }
    }
    this.giveUp(cursor, /^[A-Z_]+$/.test(error) ? explainKafkaError(error) : error);
  }

  /**
   * @param {Cursor} cursor
   * @param {string} reason
   */
  giveUp(cursor, reason) {
    this.failures.set(cursor.partition, reason);
    this.total -= cursor.high - cursor.low;
    cursor.low = cursor.high;
  }
}
