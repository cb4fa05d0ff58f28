
// ---- The lanes of a bus log: the condition of each board first, and its role below that

const isFit = text => text === "fit", isHeard = text => text === "heard", isSilent = text => text.startsWith("silent");
const CONDITION_HEIGHT = 40;
const conditionHeight = () => Math.min(CONDITION_HEIGHT, laneHeight / 2);

function conditionColor(text) {
  if (isSilent(text)) return withAlpha(colors.fault, 0.25);
  if (isHeard(text)) return withAlpha(colors.quiet, 0.2);
  return isFit(text) ? withAlpha(colors.good, 0.25) : withAlpha(colors.match, 0.5);
}

/// Returns what a board does at this time, in a few words.
function conditionAt(node, time) {
  const isDriver = drives.some(drive => drive.node === node && drive.from <= time && time <= drive.to);
  return isDriver ? "drives" : lanes[node].conditions.findLast(({ from }) => from <= time)?.text.split(":")[0] ?? "not heard yet";
}

function drawBoard(c, { conditions, pauses, spans }, node) {
  const top = laneTop(node), height = conditionHeight(), middle = top + height / 2;
  const drawCondition = span => {
    bar(c, span, top, height, colors.card);
    bar(c, span, top, height, conditionColor(span.text));
    if (isSilent(span.text)) hatch(c, span, top, height);
    // A drive may cover the beginning of the span.
    const from = drives.find(drive => drive.node === node && drive.from <= span.from && span.from < drive.to)?.to ?? span.from;
    label(c, [span.text, span.text.split(":")[0]], from, span.to, middle, colors.text);
  };
  conditions.filter(isVisible).forEach(drawCondition);
  for (const drive of drives.filter(drive => drive.node === node && isVisible(drive))) {
    bar(c, drive, top, height, colors.good);
    label(c, ["drives the output", "drives"], drive.from, drive.to, middle, colors.card);
  }
  pauses.filter(isVisible).forEach(drawCondition);
  for (const span of spans.filter(span => span.role === "leader" && isVisible(span))) {
    bar(c, span, top + height + 2, 14, termColor(span.term, 0.35));
    label(c, [`leads${termWords(span.term)}`, "leads"], span.from, span.to, top + height + 10, colors.text);
  }
  for (const event of joins.filter(event => event.node === node && isVisible({ from: event.time, to: event.time }))) {
    const at = x(event.time);
    c.fillStyle = colors.text;
    c.fillRect(at - 1, top - 8, 2, height + 8);
    c.beginPath();
    c.moveTo(at, top - 9); c.lineTo(at + 9, top - 5); c.lineTo(at, top - 1);
    c.fill();
    targets.push({ event, from: [at, top - 8], to: [at, top + height] });
  }
}

function boardFacts() {
  return [["gaps", gaps.length], ["longest gap", duration(longest(gaps))], ["starts", joins.length]];
}

function boardLegend(sample) {
  const share = (name, percent) => `background: color-mix(in srgb, var(--${name}) ${percent}%, transparent)`;
  return sample(share("good", 100), "drives") + sample(share("good", 25), "fit") + sample(share("match", 50), "not fit")
    + sample(share("fault", 25), "silent") + sample(share("quiet", 20), "heard, without health frames")
    + sample("background: var(--text); width: 2px", "starts, or returns from bus-off");
}
