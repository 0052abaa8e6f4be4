// Numbers, sizes and times as text.

export const UNKNOWN = "–";

const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const rounded = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const currency = new Intl.NumberFormat("en-US", { style: "currency", currency: "USD" });

/** @param {number} value */
export const count = (value) => (value >= 0 ? whole.format(value) : UNKNOWN);

/** @param {number} value */
export const roughly = (value) => (value < 1000 ? rounded : whole).format(value);

/** @param {number} value */
export const dollars = (value) => (Number.isNaN(value) ? UNKNOWN : currency.format(value));

/**
 * @param {number} value
 * @param {string} noun
 */
export const plural = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {number} value */
export function bytes(value) {
  if (value < 0) return UNKNOWN;
  const power = Math.min(5, Math.floor(Math.log2(Math.max(value, 1)) / 10));
  if (power === 0) return `${count(value)} B`;
  return `${roughly(value / 1024 ** power)} ${" KMGTP"[power]}iB`;
}

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 1) return `${roughly(seconds * 1000)} ms`;
  if (seconds < 120) return `${roughly(seconds < 10 ? Math.round(seconds * 10) / 10 : Math.round(seconds))} s`;
  if (seconds < 7200) return `${count(seconds / 60)} min`;
  return seconds < 172800 ? `${count(seconds / 3600)} h` : `${count(seconds / 86400)} days`;
}

/** @param {number} seconds */
export const ago = (seconds) => (seconds < 2 ? "just now" : `${duration(Math.round(seconds))} ago`);

/**
 * In the browser's time zone.
 * @param {number} ms since the Unix epoch
 */
export function time(ms) {
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  if (ms < 0) return UNKNOWN;
  return Number.isNaN(local.getTime()) ? String(ms) : local.toISOString().replace("T", " ").slice(0, -1);
}

/**
 * For example "0–3, 7".
 * @param {number[]} numbers
 */
export function runs(numbers) {
  const sorted = [...numbers].sort((a, b) => a - b);
  const parts = [];
  for (let first = 0, last = 0; first < sorted.length; first = ++last) {
    while (sorted[last + 1] === sorted[last] + 1) ++last;
    parts.push(first === last ? sorted[first] : `${sorted[first]}–${sorted[last]}`);
  }
  return parts.join(", ");
}

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} value
 */
export const sum = (items, value) => items.reduce((total, item) => total + value(item), 0);
