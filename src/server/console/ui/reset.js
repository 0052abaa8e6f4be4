// Resetting a group's offsets.

import { Failure, change, offsetsAt, readPartitions } from "./api.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { plural, time } from "./format.js";
import { field, fieldFor, select, toast } from "./widgets.js";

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
    h("p", {}, "The group's consumers must be stopped. They will then skip records, or read them again."),
    field("Topic", topic),
    field("Partition", partition),
    field("Reset to", target),
    fieldFor(target, "time", "Time", when),
    fieldFor(target, "offset", "Offset", offset),
  ];
  openDialog("Reset offsets", content, "Reset", async () => {
    const rows = await readPartitions(topic.value, partition.value === "" ? undefined : Number(partition.value));
    const failed = rows.find((row) => row.error);
    if (failed) throw new Failure(`Partition ${failed.partition} cannot be read. Nothing was reset.`, 0, failed.error);
    const timestamp = Math.max(0, new Date(when.value).getTime());
    const found = target.value === "time" && (await offsetsAt(topic.value, rows, timestamp));
    const partitions = rows.map((row) => {
      const fixed = { earliest: row.start, offset: Number(offset.value) }[target.value] ?? -1;
      const wanted = found ? found.get(row.partition) ?? -1 : fixed;
      // The stable offset is the end for consumers that must not skip an open transaction.
      const committed_offset = wanted < 0 ? row.stable : Math.min(Math.max(wanted, row.start), row.end);
      return { partition_index: row.partition, committed_offset };
    });
    if (share) {
      const starts = partitions.map(({ partition_index, committed_offset }) =>
        ({ partition_index, start_offset: committed_offset }));
      const changes = [{ topic_name: topic.value, partitions: starts }];
      await change("AlterShareGroupOffsets", { group_id: group, topics: changes });
    } else {
      await change("OffsetCommit", { group_id: group, topics: [{ name: topic.value, partitions }] });
    }
    toast(`Reset ${plural(partitions.length, "partition")} of ${topic.value}.`);
    done();
  }, "danger");
}
