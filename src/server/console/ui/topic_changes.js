// Creating and deleting a topic.

import { Failure, change } from "./api.js";
import { openDialog, parsePairs } from "./dialog.js";
import { h } from "./dom.js";
import { go, href } from "./page.js";
import { field, toast } from "./widgets.js";

const TIMEOUT = { timeout_ms: 30000 };

export function createTopic() {
  const name = h("input", { name: "name", required: true, autocomplete: "off", spellcheck: "false" });
  const partitions = h("input", { name: "partitions", type: "number", min: 1, max: 2 ** 31 - 1 });
  const configs = h("textarea", { name: "configs", rows: 3, placeholder: "retention.ms=86400000" });
  const content = [
    field("Name", name),
    field("Partitions", partitions, "Leave it empty for the gateway's default."),
    field("Configs", configs, "One NAME=VALUE on each line."),
  ];
  openDialog("Create a topic", content, "Create", async () => {
    const topic = {
      name: name.value,
      num_partitions: Number(partitions.value || -1),
      replication_factor: -1,
      configs: parsePairs(configs.value).map(([key, value]) => ({ name: key, value })),
    };
    await change("CreateTopics", { topics: [topic], ...TIMEOUT });
    toast(`Created ${topic.name}.`);
    go(href("records", { topic: topic.name }));
  });
}

/** @param {string} topic */
export function deleteTopic(topic) {
  const typed = h("input", { name: "name", autocomplete: "off", spellcheck: "false" });
  const content = [
    h("p", {}, "This deletes ", h("strong", {}, topic), " and all of its records, and cannot be undone."),
    field("Type the topic's name to confirm", typed),
  ];
  openDialog("Delete this topic?", content, "Delete", async () => {
    if (typed.value !== topic) throw new Failure("That is not the topic's name. Nothing was deleted.");
    await change("DeleteTopics", { topic_names: [topic], ...TIMEOUT });
    toast(`Deleted ${topic}.`);
    go(href("topics"));
  }, "danger");
}
