// Resetting a group's offsets.

import { Failure, change, offsetsAt, readPartitions, view } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { count, plural, sum, time } from "./format.js";
import { PAGE_ROWS, table } from "./table.js";
import { field, fieldFor, select, toast } from "./widgets.js";

/** @typedef {{ partition: number, from: number, to: number, skips: number, repeats: number }} Move */

/**
 * The group's offsets in a topic, by partition.
 * @param {string} group
 * @param {string} topic
 */
async function readOffsets(group, topic) {
  /** @type {Map<number, number>} */
  const offsets = new Map();
  const limit = 2000;
  for (let offset = 0, total = 1; offset < total; offset += limit) {
    const page = await view("group", { group, topic, offset, limit, brief: true });
    for (const row of page.partitions) offsets.set(row.partition, row.offset);
    total = page.total;
  }
  return offsets;
}

/**
 * Only stored records count, and a group without an offset has read none of them.
 * @param {PartitionRow} row
 * @param {number} from
 * @param {number} to
 * @returns {Move}
 */
function moveIn({ partition, start, end }, from, to) {
  const distance = to - Math.min(Math.max(from, start), end);
  return { partition, from, to, skips: Math.max(distance, 0), repeats: Math.max(-distance, 0) };
}

/** @type {Column<Move>[]} */
const MOVE_COLUMNS = [
  { title: "Partition", kind: "number", cell: (move) => move.partition },
  { title: "From", kind: "number", cell: (move) => count(move.from) },
  { title: "To", kind: "number", cell: (move) => count(move.to) },
  { title: "Skips", kind: "number", cell: (move) => count(move.skips) },
  { title: "Repeats", kind: "number", cell: (move) => count(move.repeats) },
];

/**
 * @param {{ group: string, topic: string, share: boolean, done: () => void }} reset
 * @param {Move[]} moves
 * @param {string} title
 * @param {string} action
 */
function confirmMoves({ group, topic, share, done }, moves, title, action) {
  const largest = [...moves].sort((a, b) => b.skips + b.repeats - a.skips - a.repeats).slice(0, PAGE_ROWS);
  const skips = plural(sum(moves, (move) => move.skips), "record");
  const repeats = plural(sum(moves, (move) => move.repeats), "record");
  const content = [
    h("p", {}, `In ${topic}, the group will `, h("strong", {}, `skip ${skips} and repeat ${repeats}`), "."),
    share && h("p", {}, "Records beyond the new offset are delivered again, even if they were acknowledged."),
    largest.length < moves.length && h("p", "muted", `These ${PAGE_ROWS} of ${count(moves.length)} move furthest.`),
    table(MOVE_COLUMNS, largest.sort((a, b) => a.partition - b.partition)),
    h("p", "muted", "The group's consumers must be stopped. The gateway logs the old offsets."),
  ];
  openDialog(title, content, action, async () => {
    const present = await readOffsets(group, topic);
    if (moves.some((move) => (present.get(move.partition) ?? -1) !== move.from)) {
      throw new Failure("The group's offsets have changed since this preview. Cancel, and start again.");
    }
    if (share) {
      const partitions = moves.map((move) => ({ partition_index: move.partition, start_offset: move.to }));
      await change("AlterShareGroupOffsets", { group_id: group, topics: [{ topic_name: topic, partitions }] });
    } else {
      const partitions = moves.map((move) => ({ partition_index: move.partition, committed_offset: move.to }));
      await change("OffsetCommit", { group_id: group, topics: [{ name: topic, partitions }] });
    }
    toast(`Reset ${plural(moves.length, "partition")} of ${topic}.`);
    done();
  }, "danger");
}

/**
 * Moves a consumer group past its next offset in one partition.
 * @param {string} group
 * @param {GroupPosition} position
 * @param {() => void} done
 */
export function skipRecord(group, { topic, partition, offset }, done) {
  const move = { partition, from: offset, to: offset + 1, skips: 1, repeats: 0 };
  confirmMoves({ group, topic, share: false, done }, [move], "Skip this record?", "Skip");
}

/**
 * @param {string} group
 * @param {string[]} topics
 * @param {boolean} share whether it is a share group
 * @param {() => void} done
 */
export function resetOffsets(group, topics, share, done) {
  const topic = select("topic", topics.map((name) => [name, name]));
  topic.required = true;
  const partition = h("input", { name: "partition", type: "number", min: 0, max: 1e9, placeholder: "all" });
  const target = select("target", [
    ["earliest", "The oldest record"], ["latest", "The end"], ["time", "A time"], ["offset", "An offset"],
  ]);
  const now = time(Date.now()).slice(0, 19);
  const when = h("input", { name: "time", type: "datetime-local", step: 1, required: true, value: now });
  const offset = h("input", { name: "offset", type: "number", min: 0, max: 1e15, required: true });
  const content = [
    h("p", {}, "The group's consumers must be stopped. The next step shows what they would skip or repeat."),
    field("Topic", topic),
    field("Partition", partition),
    field("Reset to", target),
    fieldFor(target, "time", "Time", when),
    fieldFor(target, "offset", "Offset", offset),
  ];
  openDialog("Reset offsets", content, "Preview", async () => {
    const rows = await readPartitions(topic.value, partition.value === "" ? undefined : Number(partition.value));
    const failed = rows.find((row) => row.error);
    if (failed) throw new Failure(`Partition ${failed.partition} cannot be read. Nothing was reset.`, 0, failed.error);
    const timestamp = Math.max(0, new Date(when.value).getTime());
    const found = target.value === "time" && (await offsetsAt(topic.value, rows, timestamp));
    const present = await readOffsets(group, topic.value);
    const moves = rows.map((row) => {
      const fixed = { earliest: row.start, offset: Number(offset.value) }[target.value] ?? -1;
      const wanted = found ? found.get(row.partition) ?? -1 : fixed;
      // The stable offset is the end for consumers that must not skip an open transaction.
      const to = wanted < 0 ? row.stable : Math.min(Math.max(wanted, row.start), row.end);
      return moveIn(row, present.get(row.partition) ?? -1, to);
    });
    confirmMoves({ group, topic: topic.value, share, done }, moves, "Reset these offsets?", "Reset");
  });
}
