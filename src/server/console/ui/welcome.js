// What an empty deployment shows.

import { h } from "./dom.js";
import { createTopic } from "./topic_changes.js";
import { button, snippet } from "./widgets.js";

/**
 * The start of a kcat command that reaches this gateway.
 * @param {Session} session
 */
export function kcat({ bootstrap, protocol }) {
  const security = protocol === "PLAINTEXT" ? "" : ` -X security.protocol=${protocol}`;
  const login = " -X sasl.mechanism=PLAIN -X sasl.username=USER -X sasl.password=PASSWORD";
  return `kcat -b ${bootstrap}${security}${protocol.startsWith("SASL") ? login : ""}`;
}

/** @param {import("./page.js").Page} page */
export function welcome({ session }) {
  return h("section", "card welcome",
    h("h2", {}, "Produce your first record"),
    h("p", {}, "There are no topics yet, or none that you may see. Point any Kafka client at ",
      h("code", {}, session.bootstrap), ". For example:"),
    snippet(`echo hello | ${kcat(session)} -P -t greetings`),
    !session.read_only && h("div", "actions start", button("Create a topic here", createTopic, "primary")));
}
