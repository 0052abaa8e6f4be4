// Consumer groups and their lag.

import { change, view } from "./api.js";
import { CHART_SPAN, chart } from "./chart.js";
import { configList } from "./configs.js";
import { openDialog } from "./dialog.js";
import { h } from "./dom.js";
import { UNKNOWN, count, duration, plural, runs, time } from "./format.js";
import { go, href, link } from "./page.js";
import { resetOffsets, skipRecord } from "./reset.js";
import { PAGE_ROWS, listing, pager, table } from "./table.js";
import { topicHeading } from "./topics.js";
import { kcat } from "./welcome.js";
import { badge, button, card, empty, heading, notice, snippet, tiles, toast } from "./widgets.js";

const DAY_MS = 86400 * 1000;

/** @param {string} state */
const stateBadge = (state) => badge(state, state === "Stable" ? "good" : state === "Empty" ? "plain" : "warn");

/** @param {{ uncommitted: number }} group */
const omission = ({ uncommitted }) => uncommitted > 0 && `omits ${plural(uncommitted, "partition")} without a commit`;

/** @type {Record<GroupProblem["kind"], [title: string, tone: Tone]>} */
const PROBLEMS = {
  stuck: ["Stuck", "bad"],
  possibly_stuck: ["Possibly stuck", "info"],
  dead_letters: ["Dead letters wait", "bad"],
  transaction: ["Open transaction", "info"],
  out_of_range: ["Out of range", "warn"],
  deleted_unread: ["Deleted unread", "warn"],
};

/** @param {{ problems: GroupProblem[] }} row */
const problemBadges = ({ problems }) =>
  problems.map(({ kind, message }) => h("p", { title: message }, badge(...PROBLEMS[kind])));

/** @param {{ lag_ms: number, lag_ms_exact: boolean }} row */
const timeLag = ({ lag_ms, lag_ms_exact }) =>
  (lag_ms < 0 ? UNKNOWN : `${lag_ms_exact ? "" : "≥ "}${lag_ms === 0 ? "0 s" : duration(lag_ms / 1000)}`);

/** @param {string} id */
const groupLink = (id) => link(id || "(empty ID)", "group", { group: id });

/** @param {GroupRow[] | undefined} groups the furthest first; undefined until they are measured */
export function furthestBehindCard(groups) {
  // Abandoned groups have the oldest records, and would hide those that are in use.
  /** @param {GroupRow} group */
  const abandoned = (group) => Number(group.members === 0 && group.lag_ms > DAY_MS);
  const behind = (groups ?? []).filter(({ lag }) => lag > 0).sort((a, b) => abandoned(a) - abandoned(b)).slice(0, 5);
  const none = !groups ? "Measuring…" : groups.length === 0 ? "There are no groups yet." : "No group has a lag.";
  return card("Groups furthest behind", "cluster", behind.length === 0 ? h("p", "muted", none) : table([
    { title: "Group", kind: "name", cell: (group) =>
      [groupLink(group.id), group.members === 0 && h("p", "muted", "no members"), problemBadges(group)] },
    { title: "Lag", kind: "number", cell: (group) => count(group.lag) },
    { title: "Behind", kind: "number", cell: timeLag },
  ], behind));
}

/**
 * All groups or, with the parameter `topic`, those that consume it.
 * @param {import("./page.js").Page} page
 */
export function groupsPage(page) {
  const topic = page.text("topic");
  /** @type {Column<GroupRow>[]} */
  const columns = [
    { title: "Group", sort: "id", kind: "name", cell: ({ id }) => groupLink(id) },
    { title: "State", cell: (group) => stateBadge(group.state) },
    { title: "Protocol", kind: "minor", cell: (group) => group.type },
    { title: "Members", kind: "number", cell: (group) => count(group.members) },
    { title: "Lag", sort: "lag", kind: "number", cell: (group) =>
      [count(group.lag), h("p", "muted", omission(group)), problemBadges(group)] },
    { title: "Behind", sort: "lag_ms", kind: "number", cell: timeLag },
    { title: "Dead letters", kind: "number minor", cell: (group) => count(group.dead_letters) },
  ];
  return [topic ? topicHeading(page) : heading("Consumer groups"), listing(page, {
    search: "Search groups",
    columns,
    load: (query) =>
      view("groups", { ...query, topic }, page.signal).then(({ total, groups }) => ({ total, rows: groups })),
    none: () => empty("No consumer groups", h("p", {}, "A group appears when its first consumer joins:"),
      snippet(`${kcat(page.session)} -G my-group greetings`)),
  })];
}

/** @param {Group} group */
function membersCard({ members, member_count }) {
  if (member_count === 0) return card("Members", "", h("p", "muted", "No consumer is running."));
  return card("Members", members.length < member_count ? `the first ${members.length}` : "", table([
    { title: "Client", kind: "name", cell: (member) => [member.client_id, h("p", "muted", member.id)] },
    { title: "Instance", kind: "name minor", cell: (member) => member.instance_id || UNKNOWN },
    { title: "Host", kind: "code minor", cell: (member) => member.host.replace(/^\//, "") },
    { title: "Assignment", kind: "name", cell: (member) => member.assignment.map(({ topic, partitions }) =>
      h("div", {}, link(topic, "records", { topic }), " ", h("span", "muted", runs(partitions)))) },
  ], members));
}

/** @type {Column<GroupPosition>[]} */
const POSITION_COLUMNS = [
  { title: "Topic", kind: "name", cell: ({ topic }) => link(topic, "records", { topic }) },
  { title: "Partition", kind: "number", cell: (row) => row.partition },
  { title: "Committed", kind: "number", cell: ({ topic, partition, offset }) =>
    (offset < 0 ? UNKNOWN : link(count(offset), "records", { topic, partition, start: "offset", offset })) },
  { title: "End", kind: "number minor", cell: ({ stable, end }) =>
    [count(end), stable < end && h("p", "muted", `stable: ${count(stable)}`)] },
  { title: "Lag", kind: "number", cell: (row) => [h("strong", {}, count(row.lag)), problemBadges(row)] },
  { title: "Behind", kind: "number minor", cell: timeLag },
  { title: "Last commit", kind: "muted line minor", cell: (row) => time(row.committed_ms).slice(0, 19) },
  { title: "Member", kind: "muted cut minor", cell: (row) => row.member || UNKNOWN },
];

/** @param {string} id */
function deleteGroup(id) {
  const content = h("p", {}, "This deletes ", h("strong", {}, id), " and its committed offsets, and cannot be undone.");
  openDialog("Delete this group?", content, "Delete", async () => {
    await change("DeleteGroups", { groups_names: [id] });
    toast(`Deleted ${id}.`);
    go(href("groups"));
  }, "danger");
}

/**
 * @param {import("./page.js").Page} page
 * @param {Child} [actions]
 */
function groupHeading(page, actions) {
  const group = page.text("group");
  const links = [["group", "Progress"], ["group-configs", "Configs"]].map(([name, title]) =>
    h("a", { href: href(name, { group }), "aria-current": page.name === name && "page" }, title));
  return [
    heading(group, { above: link("Consumer groups", "groups"), actions }),
    h("nav", { class: "tabs", "aria-label": "Group" }, links),
  ];
}

/** @param {import("./page.js").Page} page */
export const groupConfigsPage = (page) => [groupHeading(page), configList(page, "group")];

/** @param {import("./page.js").Page} page */
export function groupPage(page) {
  const id = page.text("group");
  /** @type {{ time: number, lag: number }[]} */
  let points = [];
  /** @type {string[]} */
  let topics = [];
  let share = false;
  const load = async () => {
    // The first response leaves out the total lag if that takes more partitions than the page has.
    const brief = points.length === 0;
    const query = { group: id, offset: page.number("offset"), limit: PAGE_ROWS, brief, sort: "lag_ms" };
    const group = await view("group", query, page.signal);
    if (brief && group.lag < 0) setTimeout(() => content.reload());
    const now = Date.now();
    points = [...points.filter((point) => point.time >= now - CHART_SPAN), { time: now, lag: group.lag }];
    topics = group.topics;
    share = group.type === "share";
    return { group, now };
  };
  /** @type {Column<GroupPosition>} */
  const skip = { title: "Next record", cell: (row) =>
    row.offset >= 0 && row.offset < row.stable && button("Skip one", () => skipRecord(id, row, content.reload)) };
  const columns = () => (share || page.session.read_only ? POSITION_COLUMNS : [...POSITION_COLUMNS, skip]);
  /** @type {HTMLElement & { reload: () => void }} */
  const content = page.watch(load, ({ group }) => [
    group.problems.map(({ kind, message }) => notice(PROBLEMS[kind][1], PROBLEMS[kind][0], message)),
    tiles([
      ["State", group.state, `${group.type} protocol`],
      ["Lag", count(group.lag), omission(group) || "records"],
      ["Behind", timeLag(group), group.lag_ms_exact ? "oldest unread record" : "still measuring"],
      ["Members", count(group.member_count), `for ${plural(group.total, "partition")}`],
      group.dead_letters < 0 ? ["Coordinator", group.coordinator < 0 ? UNKNOWN : `Gateway ${group.coordinator}`]
        : ["Dead letters", count(group.dead_letters), "written so far"],
    ]),
    group.total > 0 && card("Partitions", "furthest behind first", table(columns(), group.partitions),
      pager(page, group.total, content.reload)),
    card("Lag over time", "while this page is open",
      chart(points, [["Records", ({ lag }) => (lag < 0 ? NaN : lag)]], { format: count, least: 2 })),
    membersCard(group),
  ], 2000, 10);
  const actions = !page.session.read_only && [
    button("Reset offsets", () => resetOffsets(id, topics, share, content.reload)),
    button("Delete group", () => deleteGroup(id)),
  ];
  return [groupHeading(page, actions), content];
}
