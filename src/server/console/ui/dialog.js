// The form in which a change is confirmed.

import { fill, h } from "./dom.js";
import { button, failureNotice } from "./widgets.js";

/**
 * Closes when `submit` has succeeded, and otherwise shows its error.
 * @param {string} title
 * @param {Child} content
 * @param {string} action the text of the button
 * @param {() => Promise<void>} submit
 * @param {string} kind of the button
 */
export function openDialog(title, content, action, submit, kind = "primary") {
  const problem = h("div", "slot");
  const confirm = h("button", { type: "submit", class: kind }, action);
  let busy = false;
  /** @param {Event} event */
  const send = async (event) => {
    event.preventDefault();
    if (busy) return;
    busy = true;
    confirm.setAttribute("aria-disabled", "true");
    fill(problem);
    try {
      await submit();
      dialog.close();
    } catch (error) {
      fill(problem, failureNotice(error));
    }
    busy = false;
    confirm.removeAttribute("aria-disabled");
  };
  const buttons = h("div", "actions", button("Cancel", () => dialog.close()), confirm);
  const form = h("form", { class: "stack", submit: send }, h("h2", {}, title), content, problem, buttons);
  /** @type {HTMLDialogElement} */
  const dialog = h("dialog", { "aria-label": title, close: () => dialog.remove() }, form);
  document.body.append(dialog);
  dialog.showModal();
}

/**
 * Parses lines of NAME=VALUE. A line without "=" has no value.
 * @param {string} text
 * @returns {[string, string | null][]}
 */
export function parsePairs(text) {
  return text.split("\n").filter((line) => line.trim() !== "").map((line) => {
    const equals = line.indexOf("=");
    return equals < 0 ? [line.trim(), null] : [line.slice(0, equals).trim(), line.slice(equals + 1).trim()];
  });
}
