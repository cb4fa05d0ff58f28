// Reads the events of a run. All times are in microseconds.

const lanes = [], events = [], links = [], commits = [[0, 0]];
const end = Math.max(1, data.events.at(-1)?.[1] ?? 1);

// How long each commit after the first was waited for: since a client sent a command, or since a
// leader had an entry that was not committed.
const waits = [];
let waitingSince = null, isPending = false, requests = 0;

/// Returns a time since the start.
const seconds = (time, digits = 3) => (time / 1e6).toFixed(digits) + " s";
/// Returns a duration in the unit that suits it.
const duration = span => span < 1e3 ? `${span} us` : span < 1e6 ? `${+(span / 1e3).toPrecision(3)} ms` : `${+(span / 1e6).toPrecision(3)} s`;

/// Returns the words for the term of a leader. A bus log may not show it.
const termWords = term => term ? ` term ${term}` : "";

/// Returns the lane of a node. It has no power until its first event.
const laneOf = node => lanes[node] ??= {
  name: node < data.nodes ? `node ${node}` : "second board",
  spans: [{ from: 0, to: end, role: "off", term: 0, first: 0 }],
  points: [],
  conditions: [], // in a log of a bus: fit, not fit, silent, or just heard
  pauses: [],
};
for (let node = 0; node < data.nodes; node++) laneOf(node);

// The times in which a node may drive the output. There are none without leases.
const drives = [];

/// Notes that, from `time` on, a node may drive until `to`.
function driveUntil(time, node, to) {
  const current = drives.findLast(drive => drive.node === node && drive.to >= time);
  if (current) current.to = to;
  else if (to > time) drives.push({ from: time, to, node, term: laneOf(node).spans.at(-1).term });
}

const readers = {
  state(time, node, role, term, ...indices) {
    const { spans, points } = laneOf(node), last = spans.at(-1);
    if (last.role !== role || last.term !== term) {
      last.to = time;
      spans.push({ from: time, to: end, role, term, first: points.length });
    }
    if (role === "off" || role === "starting") driveUntil(time, node, time);
    points.push([time, ...indices]);
    const [accepted, , committed] = indices;
    if (committed > commits.at(-1)[1]) {
      if (commits.length > 1) waits.push({ from: waitingSince ?? time, to: time });
      commits.push([time, committed]);
      waitingSince = null;
    }
    if (role === "leader") isPending = accepted > commits.at(-1)[1];
    if (role === "leader" && isPending) waitingSince ??= time;
  },
  frame(time, from, to, purpose, text, arrival, fault) {
    const isLost = arrival === null || fault === "not received";
    text = `${laneOf(from).name} to ${laneOf(to).name}, ${text}${fault ? ` (${fault})` : ""}`;
    events.push({ time, node: from, to, purpose, arrival: arrival ?? time, isLost, text });
  },
  links(time, sides, isCut) {
    const last = links.at(-1);
    if (last?.sides === sides && last.isCut === isCut) return;
    if (last) last.to = time;
    links.push({ from: time, to: end, sides, isCut });
  },
  note(time, node, name, text) {
    if (name === "output lease") return driveUntil(time, node, Math.min(end, time + Number.parseInt(text)));
    if (name === "pause") return laneOf(node).pauses.push({ from: time, to: time + Number.parseInt(text), text: "silent" });
    if (name === "condition") {
      const { conditions } = laneOf(node);
      if (conditions.length) conditions.at(-1).to = time;
      return conditions.push({ from: time, to: end, text });
    }
    if (name === "invoke") [requests, waitingSince] = [requests + 1, waitingSince ?? time];
    if (name === "complete" && --requests === 0 && !isPending) waitingSince = null;
    const isFault = /^(fault|finding|halt|violation|flash error|store error|store hangs|bit rot)$/.test(name);
    text = /^(event|story|join)$/.test(name) ? text : `${name}: ${text}`;
    events.push({ time, node, name, isFault, text: node === null ? text : `${laneOf(node).name} ${text}` });
  },
};
for (const [kind, ...parts] of data.events) readers[kind](...parts);

// The leaders, one after the other. An old leader may not know yet that there is a new one.
const reigns = lanes.flatMap(({ spans }, node) => spans.filter(({ role }) => role === "leader")
  .map(span => ({ ...span, node }))).sort((a, b) => a.term - b.term || a.from - b.from);

/// Returns the times that no span covers, after the first span, and those that two cover.
function coverage(spans) {
  const sorted = [...spans].sort((a, b) => a.from - b.from);
  const gaps = [], overlaps = [];
  let until = sorted[0]?.from ?? end;
  for (const { from, to } of sorted) {
    if (from > until) gaps.push({ from: until, to: from });
    if (from < until) overlaps.push({ from, to: Math.min(to, until) });
    until = Math.max(until, to);
  }
  if (until < end) gaps.push({ from: until, to: end });
  return { gaps, overlaps };
}

// The times without a leader.
const vacancies = coverage(reigns).gaps;

// The output gaps, and the times of split brain.
const { gaps, overlaps } = coverage(drives);
if (data.isOfBus && !drives.length) gaps.push({ from: 0, to: end });
const hasOutput = data.isOfBus || drives.length > 0;

const joins = events.filter(({ name }) => name === "join");

const pauses = data.isOfBus ? [] : waits.filter(({ from, to }) => to - from > Math.max(2e5, end / 50));
const longest = spans => spans.reduce((most, { from, to }) => Math.max(most, to - from), 0);

// The power losses. If several nodes lose it at once, this is one event.
const outages = [];
for (const { name, spans } of lanes) {
  for (const { from, to } of spans.filter(({ role, from }) => role === "off" && from > 0)) {
    const same = outages.find(outage => outage.from === from);
    if (same) [same.count, same.to] = [same.count + 1, Math.max(same.to, to)];
    else outages.push({ from, to, name, count: 1 });
  }
}

/// The narrative of a bus, as `quoring watch` has printed it.
const storyOfBus = () => events.filter(({ name }) => name === "story" || name === "finding")
  .map(({ time, isFault, text }) => ({ time, text, bad: isFault, main: !/ leads|responds to|two links/.test(text) || isFault }));

/// What a reader should know first, in the order of time. Items that are not `main` are details.
const story = data.isOfBus ? storyOfBus() : [
  ...reigns.map(({ from, node, term }) => ({ time: from, main: true, term, text: `Node ${node} leads${termWords(term)}` })),
  ...pauses.map(({ from, to }) => ({ time: from, to, main: true, bad: true, text: `No commits for ${duration(to - from)}` })),
  ...gaps.map(({ from, to }) => ({ time: from, to, main: true, bad: true, text: `Nobody drives for ${duration(to - from)}` })),
  ...overlaps.map(({ from, to }) => ({ time: from, to, main: true, bad: true, text: `Two nodes drive for ${duration(to - from)}` })),
  ...outages.map(({ from, to, name, count }) => ({
    time: from, to, main: to - from > end / 50,
    text: `${count === lanes.length ? "All nodes are" : count > 1 ? `${count} nodes are` : `${name} is`} off for ${duration(to - from)}`,
  })),
  ...links.filter(({ isCut }) => isCut).map(({ from, to, sides }) => ({
    time: from, to, bad: true, main: sides.includes("|") && to - from > end / 50,
    text: sides.includes("|") ? `Partition ${sides} for ${duration(to - from)}` : `Some links are cut for ${duration(to - from)}`,
  })),
  ...events.filter(({ name, isFault, text }) => isFault && !text.includes("power loss")
    || name === "event" && /steps down|installs|new members|has recovered|two nodes/.test(text))
    .map(({ time, name, isFault, text }) => ({
      time, bad: isFault, main: name === "violation" || name === "finding", text: text.replace(" fault:", ":").replace(/^fault: /, ""),
    })),
].sort((a, b) => a.time - b.time);
