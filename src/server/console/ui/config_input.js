// Values of configs as people type them. The gateway parses them, so the console takes the same units as the command.

import { Failure, view } from "./api.js";
import { fill, h } from "./dom.js";

/**
 * Returns the value in words and as Kafka's protocol needs it, so "7d" is "604800000".
 * @param {string} name
 * @param {string} value
 */
export async function parseConfig(name, value) {
  const parsed = await view("config_value", { name, value });
  if (parsed.problem) throw new Failure(`The value of ${name} is not valid. Nothing was changed.`, 0, parsed.problem);
  return parsed;
}

/**
 * A line that follows what is typed, such as "retention.ms: 7 milliseconds".
 * @param {HTMLElement} control
 * @param {() => [string, string | null][]} configs
 */
export function inWords(control, configs) {
  const line = h("p", { class: "slot", role: "status" });
  /** @param {[string, string | null]} config */
  const describe = async ([name, value]) => {
    const parsed = await view("config_value", { name, value }).catch(() => undefined);
    return parsed?.words ? `${name}: ${parsed.words}` : "";
  };
  let latest = 0;
  const update = async () => {
    const own = ++latest;
    const texts = await Promise.all(configs().map(describe));
    if (own === latest) fill(line, texts.filter(Boolean).join("; "));
  };
  control.addEventListener("input", update);
  void update();
  return line;
}
