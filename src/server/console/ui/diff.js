// The differences between two texts, by line.

const MAX_CELLS = 4e6;

/**
 * Each line with " " if both texts have it, "-" if only the first does and "+" if only the second does.
 * @param {string[]} before
 * @param {string[]} after
 * @returns {[mark: string, line: string][]}
 */
export function diffLines(before, after) {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  while (head < shorter && before[head] === after[head]) ++head;
  let tail = 0;
  while (head + tail < shorter && before[before.length - 1 - tail] === after[after.length - 1 - tail]) ++tail;
  const a = before.slice(head, before.length - tail);
  const b = after.slice(head, after.length - tail);

  // The length of the longest common subsequence of each pair of suffixes. Without it, all of `a` counts as replaced.
  const width = b.length + 1;
  const common = new Uint16Array((a.length + 1) * width <= MAX_CELLS ? (a.length + 1) * width : 0);
  for (let i = a.length - 1; common.length > 0 && i >= 0; --i) {
    for (let j = b.length - 1; j >= 0; --j) {
      const at = i * width + j;
      common[at] = a[i] === b[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
    }
  }
  /** @type {[string, string][]} */
  const lines = before.slice(0, head).map((line) => [" ", line]);
  for (let i = 0, j = 0; i < a.length || j < b.length; ) {
    const at = i * width + j;
    if (i < a.length && a[i] === b[j]) {
      lines.push([" ", a[i++]]);
      ++j;
    } else if (j === b.length || (i < a.length && !(common[at + width] < common[at + 1]))) {
      lines.push(["-", a[i++]]);
    } else {
      lines.push(["+", b[j++]]);
    }
  }
  for (const line of after.slice(after.length - tail)) lines.push([" ", line]);
  return lines;
}
