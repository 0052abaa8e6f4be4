// The small building blocks of pages.

import { Failure } from "./api.js";
import { h } from "./dom.js";

/**
 * Also sets the window's title.
 * @param {string} title
 * @param {{ above?: Child, actions?: Child }} parts
 */
export function heading(title, { above, actions } = {}) {
  document.title = `${title} · Lakestream`;
  const text = h("div", {}, above && h("div", "crumbs", above), h("h1", {}, title));
  return h("header", "heading", text, h("div", "actions", actions));
}

/**
 * @param {string} title
 * @param {Child} scope what the card's figures cover
 * @param {Child[]} content
 */
export function card(title, scope, ...content) {
  return h("section", "card", h("header", {}, h("h2", {}, title), h("span", "muted", scope)), content);
}

/** @param {[label: string, value: Child, note?: Child][]} entries */
export function tiles(entries) {
  return h("dl", "tiles", entries.map(([label, value, note]) =>
    h("div", {}, h("dt", {}, label), h("dd", "figure", value), note && h("dd", "muted", note))));
}

/** @param {[label: Child, value: Child][]} entries */
export function facts(entries) {
  return h("dl", "facts", entries.map(([label, value]) => h("div", {}, h("dt", {}, label), h("dd", {}, value))));
}

/**
 * @param {string} text
 * @param {Tone} tone
 */
export const badge = (text, tone = "plain") => h("span", `badge ${tone}`, text);

/**
 * @param {Tone} tone
 * @param {Child} title
 * @param {Child} [text]
 * @param {string} [detail] a message of the gateway
 */
export function notice(tone, title, text, detail) {
  const attributes = { class: `notice ${tone}`, role: tone === "bad" ? "alert" : undefined };
  return h("div", attributes, h("strong", {}, title), text && h("p", {}, text), detail && h("code", {}, detail));
}

/** @param {unknown} error */
export function failureNotice(error) {
  if (error instanceof Failure) return notice("bad", error.message, "", error.detail);
  console.error(error);
  return notice("bad", "The console failed. Reload the page.", "", String(error));
}

/**
 * @param {string} title
 * @param {Child[]} content
 */
export const empty = (title, ...content) => h("div", "empty", h("h2", {}, title), content);

/**
 * @param {string} text
 * @param {() => void} click
 * @param {string} kind "primary" or "danger"
 */
export const button = (text, click, kind = "") => h("button", { type: "button", class: kind, click }, text);

/**
 * Code with a button that copies it.
 * @param {string} code
 */
export function snippet(code) {
  const text = h("pre", {}, code);
  const copy = button("Copy", async () => {
    getSelection()?.selectAllChildren(text);
    // Without TLS, only loopback addresses have a clipboard.
    await navigator.clipboard?.writeText(code).catch(() => {});
  });
  return h("div", "snippet", text, copy);
}

/**
 * A bar of several parts.
 * @param {[share: number, kind: string][]} parts shares from 0 to 1
 */
export function meter(parts) {
  return h("div", { class: "meter", "aria-hidden": "true" }, parts.map(([share, kind]) => {
    const part = h("span", kind);
    part.style.width = `${100 * (share || 0)}%`;
    return part;
  }));
}

/**
 * @param {string} label
 * @param {HTMLElement} control
 * @param {string} [hint]
 */
export function field(label, control, hint) {
  return h("label", "field", h("span", {}, label), control, hint && h("small", "muted", hint));
}

/**
 * @param {string} name
 * @param {[value: string, text: string][]} options
 * @param {string} [chosen]
 */
export function select(name, options, chosen) {
  return h("select", { name }, options.map(([value, text]) =>
    h("option", { value, selected: value === chosen }, text)));
}

/**
 * Shows a field only while `choice` has this value. A hidden field does not keep its form from being submitted.
 * @param {HTMLSelectElement} choice
 * @param {string} value
 * @param {string} label
 * @param {HTMLInputElement} input
 */
export function fieldFor(choice, value, label, input) {
  const box = field(label, input);
  const update = () => (box.hidden = input.disabled = choice.value !== value);
  choice.addEventListener("change", update);
  update();
  return box;
}

/** @param {string} text */
export function toast(text) {
  const note = h("div", { class: "toast", role: "status" }, text);
  document.querySelector(".toast")?.remove();
  document.body.append(note);
  setTimeout(() => note.remove(), 6000);
}
