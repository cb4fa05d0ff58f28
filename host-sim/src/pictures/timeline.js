// Draws the run that run.js has read.

// ---- The canvases

const OUTPUT_TOP = 44, OUTPUT_HEIGHT = 20;
const LEFT = 136, TOP = hasOutput ? OUTPUT_TOP + OUTPUT_HEIGHT + (data.isOfBus ? 28 : 12) : OUTPUT_TOP;
const canvas = $("lanes"), overview = $("overview"), cache = document.createElement("canvas");
let view = { from: 0, to: end }, selected = null, hover = null, matches = [], targets = [], frameRequest = 0;
let laneHeight = 80, width = 0, hidden = 0;

const x = time => LEFT + (time - view.from) / (view.to - view.from) * (width - LEFT);
const timeAt = x => view.from + (x - LEFT) / (width - LEFT) * (view.to - view.from);
const laneTop = node => TOP + node * laneHeight;
const ribbon = () => Math.min(18, laneHeight * 0.4);
const ribbonMiddle = node => laneTop(node) + ribbon() / 2;

const colorsOfDrive = ({ term }) => data.isOfBus ? [colors.good, colors.card] : [termColor(term), "#fff"];

function drawLanes() {
  const box = canvas.parentElement;
  laneHeight = Math.max(34, Math.min(data.isOfBus ? 110 : 240, (box.clientHeight - TOP) / lanes.length));
  width = box.clientWidth;
  const height = Math.max(box.clientHeight, TOP + lanes.length * laneHeight);
  canvas.style.height = `${height}px`;
  const c = context(cache, width, height);
  c.fillStyle = colors.card;
  c.fillRect(0, 0, width, height);
  targets = [];
  c.save();
  c.beginPath();
  c.rect(LEFT, 0, width - LEFT, height);
  c.clip();
  drawAxis(c, height);
  drawLinks(c);
  drawOutput(c);
  const scale = indexScale();
  lanes.forEach((lane, node) => (data.isOfBus ? drawBoard : drawLane)(c, lane, node, scale));
  drawFrames(c);
  drawMarks(c);
  c.restore();
  drawCursor();
  drawOverview();
}

function drawAxis(c, height) {
  const least = (view.to - view.from) / (width - LEFT) * 90;
  const power = 10 ** Math.floor(Math.log10(least));
  const step = Math.max(1, [1, 2, 5, 10].find(factor => factor * power >= least) * power);
  const digits = Math.max(0, Math.ceil(6 - Math.log10(step) - 1e-9));
  for (let time = Math.ceil(view.from / step) * step; time <= view.to; time += step) {
    c.fillStyle = colors.line;
    c.fillRect(x(time), 20, 1, height);
    c.fillStyle = colors.quiet;
    c.fillText(seconds(time, digits), x(time) + 4, 12);
  }
}

/// Fits a text into the visible part of a span.
function label(c, text, from, to, y, color) {
  const left = Math.max(x(from), LEFT) + 6, space = Math.min(x(to), width) - left - 4;
  const fitting = [].concat(text).find(text => c.measureText(text).width <= space);
  if (!fitting) return;
  c.fillStyle = color;
  c.fillText(fitting, left, y);
}

function bar(c, { from, to }, y, height, color) {
  c.fillStyle = color;
  c.fillRect(x(from), y, Math.max(1, x(to) - x(from)), height);
}

const isVisible = ({ from, to }) => from <= view.to && to >= view.from;

function drawLinks(c) {
  for (const link of links.filter(link => link.isCut && isVisible(link))) {
    bar(c, link, 24, 15, withAlpha(colors.fault, 0.18));
    const text = link.sides.includes("|") ? [`partition ${link.sides}`, link.sides] : "some links cut";
    label(c, text, link.from, link.to, 32, colors.fault);
  }
}

/// Returns a function from an index to its height in a lane, 0 to 1. A node that is far behind is
/// at 0.
function indexScale() {
  const before = commits.findLast(([time]) => time <= view.from)?.[1] ?? 0;
  let most = before + 1;
  for (const { points } of lanes) {
    for (const [time, accepted] of points) if (time <= view.to && accepted > most) most = accepted;
  }
  const least = Math.max(0, before - Math.max(2, (most - before) * 0.25));
  return index => Math.max(0, Math.min(1, (index - least) / (most - least)));
}

function drawLane(c, { spans, points }, node, scale) {
  const top = laneTop(node), height = ribbon(), floor = top + laneHeight - 7;
  for (const [number, span] of spans.entries()) {
    if (!isVisible(span)) continue;
    const { role, term } = span, leads = role === "leader";
    if (role === "off") {
      hatch(c, span, top, floor - top);
      label(c, "no power", span.from, span.to, top + height / 2, colors.quiet);
      continue;
    }
    const solid = leads || role.endsWith("candidate") || role === "halted";
    const color = alpha => role === "halted" ? withAlpha(colors.fault, alpha)
      : term === 0 ? withAlpha(colors.quiet, alpha) : termColor(term, alpha);
    bar(c, span, top, height, color(leads ? 1 : solid ? 0.6 : 0.2));
    if (leads) bar(c, span, top + height, floor - top - height, color(0.1));
    const name = leads && term ? [`leader of term ${term}`, `leader ${term}`, `${term}`] : [term ? `${role}, term ${term}` : role, role];
    label(c, name, span.from, span.to, top + height / 2 + 1, solid ? "#fff" : colors.text);
    // Four layers: accepted, flushed, committed and applied entries. The later ones cover the
    // earlier ones.
    const last = spans[number + 1]?.first ?? points.length;
    const y = index => floor - scale(index) * (floor - top - height - 5);
    [0.16, 0.16, 0.22, leads ? 0.4 : 0.16].forEach((alpha, layer) => {
      c.fillStyle = color(alpha);
      area(c, points, span, last, point => y(point[layer + 1]), floor);
    });
  }
  c.fillStyle = colors.line;
  c.fillRect(LEFT, floor, width, 1);
}

/// Fills the area below a step function. Changes within one pixel are merged.
function area(c, points, span, last, y, floor) {
  const right = Math.min(x(span.to), width);
  let edge = Math.max(x(span.from), LEFT), level = null;
  c.beginPath();
  c.moveTo(edge, floor);
  for (let number = span.first; number < last; number++) {
    const at = x(points[number][0]);
    if (at > right) break;
    const next = y(points[number]);
    if (level !== null && at - edge >= 0.5) {
      c.lineTo(edge, level);
      c.lineTo(at, level);
      edge = at;
    }
    level = next;
  }
  c.lineTo(edge, level ?? floor);
  c.lineTo(right, level ?? floor);
  c.lineTo(right, floor);
  c.fill();
}

function hatch(c, { from, to }, top, height) {
  const left = Math.max(x(from), LEFT), right = Math.min(Math.max(x(to), left + 1), width);
  c.save();
  c.beginPath();
  c.rect(left, top, right - left, height);
  c.clip();
  c.strokeStyle = withAlpha(colors.quiet, 0.35);
  c.beginPath();
  for (let at = left - height - (left - height) % 7; at < right; at += 7) {
    c.moveTo(at, top + height);
    c.lineTo(at + height, top);
  }
  c.stroke();
  c.restore();
}

/// Draws the frames as arrows: all of them, or only the votes if there are too many.
function drawFrames(c) {
  const isShown = time => time >= view.from && time <= view.to;
  const frames = events.filter(({ purpose, time, arrival }) => purpose && (isShown(time) || isShown(arrival)));
  const most = (width - LEFT) / (data.isOfBus ? 10 : 2);
  const votes = frames.filter(({ purpose, text, isLost }) => purpose === "election" && !isLost && text.includes(": vote granted"));
  const shown = frames.length <= most ? frames : votes.length <= most ? votes : [];
  for (const frame of shown) {
    const color = frame.isLost ? colors.fault : frame.purpose === "replication" ? colors.quiet : colors.text;
    const from = [x(frame.time), ribbonMiddle(frame.node)], to = [x(frame.arrival), ribbonMiddle(frame.to)];
    if (frame.isLost && frame.arrival === frame.time) {
      // The link lost it: it ends halfway.
      to[0] += 6;
      to[1] = (from[1] + to[1]) / 2;
    }
    c.strokeStyle = c.fillStyle = withAlpha(color, frames.length < most / 4 ? 0.8 : 0.35);
    c.beginPath();
    c.moveTo(...from);
    c.lineTo(...to);
    c.stroke();
    arrowHead(c, from, to, frame.isLost);
    targets.push({ event: frame, from, to });
  }
  hidden = frames.length - shown.length;
}

function arrowHead(c, from, to, isLost) {
  c.save();
  c.translate(...to);
  c.rotate(Math.atan2(to[1] - from[1], to[0] - from[0]));
  c.beginPath();
  if (isLost) {
    c.moveTo(-3, -3); c.lineTo(3, 3); c.moveTo(-3, 3); c.lineTo(3, -3);
    c.stroke();
  } else {
    c.moveTo(0, 0); c.lineTo(-7, -3); c.lineTo(-7, 3);
    c.fill();
  }
  c.restore();
}

function drawMarks(c) {
  const notes = events.filter(({ purpose, name, node, isFault, time }) =>
    !purpose && name !== "join" && time <= view.to && time >= view.from && (node !== null || isFault));
  const shown = notes.length <= width ? notes : notes.filter(({ isFault }) => isFault);
  for (const event of shown) {
    const at = x(event.time), isCluster = event.node === null;
    const y = isCluster ? 32 : event.isFault ? laneTop(event.node) + ribbon() + 6 : laneTop(event.node) + laneHeight - 7;
    c.fillStyle = event.isFault ? colors.fault : withAlpha(colors.quiet, 0.7);
    c.beginPath();
    if (event.isFault) {
      c.moveTo(at, y - 5); c.lineTo(at + 5, y); c.lineTo(at, y + 5); c.lineTo(at - 5, y);
    } else {
      c.arc(at, y, 2, 0, 7);
    }
    c.fill();
    targets.push({ event, from: [at, y], to: [at, y] });
  }
  c.fillStyle = colors.match;
  for (const { time, node } of matches) {
    if (time >= view.from && time <= view.to) c.fillRect(x(time) - 1, laneTop(node ?? 0), 2, laneHeight - 7);
  }
}

/// Shows the picture, the moment below the pointer, and the names and numbers of the nodes then.
function drawCursor() {
  const c = context(canvas, width, cache.height / (devicePixelRatio || 1));
  c.drawImage(cache, 0, 0, width, cache.height / (devicePixelRatio || 1));
  const event = hover?.event ?? selected, time = hover?.time ?? selected?.time ?? view.to;
  if (event) {
    const target = targets.find(target => target.event === event);
    c.strokeStyle = c.fillStyle = colors.match;
    c.lineWidth = 2.5;
    c.beginPath();
    if (target) {
      c.moveTo(...target.from);
      c.lineTo(...target.to);
      c.stroke();
      c.beginPath();
      c.arc(...target.from, 6, 0, 7);
      c.stroke();
    }
  }
  if (hover || selected) {
    c.fillStyle = colors.text;
    c.fillRect(x(time), 20, 1, canvas.height);
    const text = seconds(time, 6), textWidth = c.measureText(text).width + 10;
    const left = Math.min(x(time), width - textWidth);
    c.fillRect(left, 2, textWidth, 19);
    c.fillStyle = colors.card;
    c.fillText(text, left + 5, 12);
  }
  c.fillStyle = colors.card;
  c.fillRect(0, 0, LEFT, canvas.height);
  nameOutput(c, time);
  lanes.forEach(({ name, spans, points }, node) => {
    const top = laneTop(node);
    const { role, term } = spans.findLast(span => span.from <= time) ?? { role: "off" };
    const [, ...indices] = points.findLast(([from]) => from <= time) ?? [0, 0, 0, 0, 0];
    c.fillStyle = colors.text;
    c.font = "600 13px system-ui, sans-serif";
    c.fillText(name, 12, top + 9);
    c.font = "12px system-ui, sans-serif";
    c.fillStyle = colors.quiet;
    if (data.isOfBus) return c.fillText(conditionAt(node, time), 12, top + 26);
    if (laneHeight > 45) c.fillText(role === "off" ? "no power" : term ? `${role}, term ${term}` : role, 12, top + 26);
    if (role === "off" || role === "witness" || laneHeight < 62) return;
    const rows = laneHeight > 96 ? ["accepted", "flushed", "committed", "applied"] : ["committed"];
    rows.forEach((name, row) => {
      c.fillText(name, 12, top + 43 + row * 15);
      const index = `${indices[rows.length > 1 ? row : 2]}`;
      c.fillText(index, LEFT - 14 - c.measureText(index).width, top + 43 + row * 15);
    });
  });
  $("detail").textContent = event ? `${seconds(event.time, 6)}  ${event.text}`
    : hidden ? `Zoom in to see ${hidden.toLocaleString("en")} more messages` : "";
}

/// Draws the whole run: who led, how much was committed, and the faults.
function drawOverview() {
  const width = overview.clientWidth, height = overview.clientHeight, c = context(overview, width, height);
  const x = time => time / end * width;
  c.fillStyle = colors.card;
  c.fillRect(0, 0, width, height);
  for (const { from, to } of pauses) {
    c.fillStyle = withAlpha(colors.fault, 0.2);
    c.fillRect(x(from), 18, x(to) - x(from), height - 18);
    const text = `no commits for ${duration(to - from)}`;
    if (c.measureText(text).width + 8 < x(to) - x(from)) {
      c.fillStyle = colors.fault;
      c.fillText(text, x(from) + 5, 30);
    }
  }
  // The rate of commits.
  const columns = new Float64Array(Math.ceil(width / 3) + 1);
  for (let number = 1; number < commits.length; number++) {
    columns[Math.floor(x(commits[number][0]) / 3)] += commits[number][1] - commits[number - 1][1];
  }
  const most = columns.reduce((most, count) => Math.max(most, count), 1);
  columns.forEach((count, column) => {
    const size = Math.sqrt(count / most) * (height - 24);
    c.fillStyle = withAlpha(colors.quiet, 0.6);
    c.fillRect(column * 3, height - size, 2, size);
  });
  for (const { from, to, node, term } of data.isOfBus ? drives : reigns) {
    const [color, textColor] = colorsOfDrive({ term });
    c.fillStyle = color;
    c.fillRect(x(from), 0, Math.max(1, x(to) - x(from)), 16);
    const texts = [`node ${node} ${data.isOfBus ? "drives" : `leads${termWords(term)}`}`, `node ${node}`, `${node}`];
    const text = texts.find(text => c.measureText(text).width + 8 < x(to) - x(from));
    c.fillStyle = textColor;
    if (text) c.fillText(text, x(from) + 4, 9);
  }
  c.fillStyle = colors.fault;
  for (const { time, isFault } of events) if (isFault) c.fillRect(x(time), height - 4, 1.5, 4);
  c.fillStyle = colors.match;
  for (const { time } of matches) c.fillRect(x(time), 17, 1.5, height - 17);
  // The part that the lanes show.
  c.fillStyle = withAlpha(colors.page, 0.65);
  c.fillRect(0, 0, x(view.from), height);
  c.fillRect(x(view.to), 0, width, height);
  c.strokeStyle = colors.text;
  c.lineWidth = 1.5;
  c.strokeRect(x(view.from) + 1, 1, Math.max(3, x(view.to) - x(view.from) - 2), height - 2);
}

// ---- Moving through the run

function redraw(draw = drawLanes) {
  cancelAnimationFrame(frameRequest);
  frameRequest = requestAnimationFrame(draw);
}

function show(from, to) {
  const span = Math.max(20, Math.min(end, to - from));
  from = Math.max(0, Math.min(end - span, from));
  view = { from, to: from + span };
  history.replaceState(null, "", span === end ? "#" : `#${(view.from / 1e6).toFixed(6)}-${(view.to / 1e6).toFixed(6)}`);
  redraw();
}
function zoom(factor, center) {
  const isInView = selected?.time > view.from && selected.time < view.to;
  center ??= isInView ? selected.time : (view.from + view.to) / 2;
  show(center - (center - view.from) * factor, center + (view.to - center) * factor);
}
const move = share => show(view.from + (view.to - view.from) * share, view.to + (view.to - view.from) * share);

function select(event) {
  selected = event ?? null;
  hover = null;
  const margin = (view.to - view.from) * 0.1;
  if (event && (event.time < view.from + margin || event.time > view.to - margin)) {
    return show(event.time - (view.to - view.from) / 2, event.time + (view.to - view.from) / 2);
  }
  redraw();
}

/// Selects the next or the previous match, or event if there is no search.
function step(direction) {
  const list = matches.length ? matches : $("search").value ? [] : events;
  const time = selected?.time ?? view.from;
  let position = list.indexOf(selected);
  if (position >= 0) position += direction;
  else position = direction > 0 ? list.findIndex(event => event.time >= time) : list.findLastIndex(event => event.time < time);
  if (list[position]) select(list[position]);
  showMatches();
}

function showMatches() {
  const position = matches.indexOf(selected) + 1;
  $("matches").textContent = $("search").value ? `${position ? position + " of " : ""}${matches.length}` : "";
}

function search() {
  const words = $("search").value.toLowerCase().split(/\s+/).filter(Boolean);
  matches = words.length ? events.filter(({ text }) => words.every(word => text.toLowerCase().includes(word))) : [];
  showMatches();
  redraw();
}

/// Returns the event whose mark or arrow is closest to a point.
function eventAt(left, top) {
  let best = null, least = 8;
  for (const { event, from, to } of targets) {
    const [dx, dy] = [to[0] - from[0], to[1] - from[1]];
    const part = Math.max(0, Math.min(1, ((left - from[0]) * dx + (top - from[1]) * dy) / (dx * dx + dy * dy || 1)));
    const distance = Math.hypot(from[0] + part * dx - left, from[1] + part * dy - top);
    if (distance < least) [best, least] = [event, distance];
  }
  return best;
}

canvas.addEventListener("pointermove", event => {
  if (event.buttons) {
    const moved = event.movementX / (width - LEFT) * (view.to - view.from);
    if (moved) show(view.from - moved, view.to - moved);
    return;
  }
  hover = event.offsetX < LEFT ? null : { time: timeAt(event.offsetX), event: eventAt(event.offsetX, event.offsetY) };
  redraw(drawCursor);
});
canvas.addEventListener("pointerdown", event => canvas.setPointerCapture(event.pointerId));
canvas.addEventListener("pointerleave", () => { hover = null; redraw(drawCursor); });
canvas.addEventListener("click", event => { selected = eventAt(event.offsetX, event.offsetY); redraw(drawCursor); });
canvas.addEventListener("dblclick", event => zoom(0.25, timeAt(event.offsetX)));
canvas.addEventListener("wheel", event => {
  if (event.offsetX < LEFT) return;
  event.preventDefault();
  const isSideways = event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY);
  if (isSideways) move((event.deltaX || event.deltaY) / width);
  else zoom(1.0015 ** event.deltaY, timeAt(event.offsetX));
}, { passive: false });

let dragged = null;
const overviewTime = event => event.offsetX / overview.clientWidth * end;
overview.addEventListener("pointerdown", event => {
  overview.setPointerCapture(event.pointerId);
  dragged = overviewTime(event);
});
overview.addEventListener("pointermove", event => {
  const time = overviewTime(event);
  if (event.buttons && Math.abs(time - dragged) > end / 200) show(Math.min(time, dragged), Math.max(time, dragged));
});
overview.addEventListener("click", event => {
  const time = overviewTime(event), half = (view.to - view.from) / 2;
  if (Math.abs(time - dragged) <= end / 200) show(time - half, time + half);
});

const keys = {
  ArrowLeft: () => move(-0.2), ArrowRight: () => move(0.2), "+": () => zoom(0.5), "=": () => zoom(0.5),
  "-": () => zoom(2), 0: () => show(0, end), Home: () => show(0, view.to - view.from),
  End: () => show(end - (view.to - view.from), end), n: () => step(1), N: () => step(-1),
  "/": () => $("search").focus(), Escape: () => select(null),
};
addEventListener("keydown", event => {
  if (event.ctrlKey || event.metaKey || event.altKey) return;
  if (event.target === $("search")) {
    if (event.key === "Enter") step(event.shiftKey ? -1 : 1);
    if (event.key === "Escape") {
      $("search").value = "";
      search();
      canvas.focus();
    }
  } else if (keys[event.key]) {
    event.preventDefault();
    keys[event.key]();
  }
});
for (const [id, key] of [["in", "+"], ["out", "-"], ["all", "0"], ["next", "n"], ["previous", "N"]]) $(id).onclick = keys[key];
$("search").addEventListener("input", search);

// ---- The page around the canvases

$("result").textContent = data.result;
$("result").className = data.isClean ? "good" : data.isOfBus && gaps.at(-1)?.to !== end ? "" : "fault";
$("command").textContent = data.command;
document.title = data.command;
const runFacts = () => [["entries", commits.at(-1)[1]],
  ["leaders", reigns.length], ["events", events.length],
  ["no leader, at most", duration(longest(vacancies))], ["no commit, at most", duration(longest(waits))],
  ...drives.length ? [["longest output gap", duration(longest(gaps))]] : []];
for (const [name, value] of data.isOfBus ? boardFacts() : runFacts()) {
  const fact = $("facts").appendChild(document.createElement("div"));
  fact.appendChild(document.createElement("dt")).textContent = name;
  fact.appendChild(document.createElement("dd")).textContent = value;
}

/// Lists the main events, or all that matter.
function tellStory() {
  $("story").replaceChildren();
  for (const item of story.filter(({ main }) => main || $("details").checked)) {
    const { time, to = time, text, term, bad } = item;
    const button = $("story").appendChild(document.createElement("li")).appendChild(document.createElement("button"));
    button.appendChild(document.createElement("time")).textContent = seconds(time);
    button.appendChild(document.createElement("i")).style.color = term ? termColor(term) : `var(--${bad ? "fault" : "quiet"})`;
    button.appendChild(document.createElement("span")).textContent = text[0].toUpperCase() + text.slice(1);
    button.onclick = () => {
      const span = Math.max(end / 50, (to - time) * 1.6);
      [selected, hover] = [item, null];
      show(time - span * 0.2, time + span * 0.8);
    };
  }
}
$("details").onchange = tellStory;

const sample = (style, text) => `<span><i style="${style}"></i>${text}</span>`;
$("legend").innerHTML = data.isOfBus ? boardLegend(sample) : ["applied", "committed", "flushed", "accepted"].map((name, layer) =>
  sample(`background: oklch(0.6 0.14 255 / ${0.75 - layer * 0.2})`, name)).join("")
  + sample("background: var(--fault); width: 9px; rotate: 45deg", "fault")
  + sample("border-top: 1.5px solid var(--fault); height: 3px", "lost message");

function start() {
  readColors();
  tellStory();
  const [from, to] = location.hash.slice(1).split("-").map(text => Number.parseFloat(text) * 1e6);
  if (to > from) show(from, to);
  drawLanes();
}
dark.addEventListener("change", start);
addEventListener("hashchange", start);
new ResizeObserver(() => redraw()).observe(canvas.parentElement);
start();
