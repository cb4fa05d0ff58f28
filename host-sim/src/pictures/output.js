
// ---- The lane "who drives the output"

function drawOutput(c) {
  const middle = OUTPUT_TOP + OUTPUT_HEIGHT / 2 + 1;
  const draw = (span, texts, color, textColor) => {
    if (!isVisible(span)) return;
    bar(c, span, OUTPUT_TOP, OUTPUT_HEIGHT, color);
    label(c, texts, span.from, span.to, middle, textColor);
  };
  for (const drive of drives) {
    const { name } = lanes[drive.node];
    draw(drive, [`${name} drives the output`, name, `${drive.node}`], ...colorsOfDrive(drive));
  }
  for (const gap of gaps) {
    const length = duration(gap.to - gap.from);
    draw(gap, [`nobody for ${length}`, length], withAlpha(colors.fault, 0.18), colors.fault);
  }
  for (const overlap of overlaps) draw(overlap, "two drivers", colors.fault, "#fff");
}

/// Names the lane, and who drives at this time.
function nameOutput(c, time) {
  if (!hasOutput) return;
  const drivers = drives.filter(({ from, to }) => from <= time && time <= to).map(({ node }) => lanes[node].name);
  const middle = OUTPUT_TOP + OUTPUT_HEIGHT / 2;
  c.fillStyle = colors.text;
  c.font = "600 13px system-ui, sans-serif";
  c.fillText("output", 12, middle);
  c.font = "12px system-ui, sans-serif";
  c.fillStyle = colors.quiet;
  const text = drivers.length > 1 ? "two" : drivers[0] ?? "nobody";
  c.fillText(text, LEFT - 14 - c.measureText(text).width, middle);
}
