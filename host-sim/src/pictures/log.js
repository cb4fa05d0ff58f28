// Draws what each part of the flash holds: a tile for each page, and a cell for some of its bytes.

const { medium, pages, snapshots } = data;
const HEADER = 128, BATCH = 12, RECORD = 16;
const unit = Math.max(16, medium?.word ?? 16);
const USES = {
  live: "live records", covered: "covered by a snapshot", dead: "dead records", snapshot: "snapshots",
  header: "headers and padding", torn: "torn by a power loss", damaged: "damaged", old: "to be erased", free: "free",
};

/// Returns the parts of a page in use: records, headers, and what a power loss has torn.
function partsOf(page) {
  if (page.sequence === null) {
    return page.state === "free" ? [] : [{ from: 0, to: medium.page, use: "old", text: page.state }];
  }
  const parts = [{ from: 0, to: HEADER + unit, use: "header", text: `header of page ${page.sequence} of the log` }];
  for (const { offset, kind, bytes = 0, records = [], damage } of page.items) {
    if (kind === "batch") {
      const size = Math.ceil((bytes + BATCH + 4) / unit) * unit;
      parts.push({ from: offset, to: offset + size, use: "header" });
      for (const record of records) {
        const { term, index, bytes, first_bytes: preview } = record, from = record.offset;
        const what = index === null ? record.kind : `entry ${index}: ${record.kind}`;
        parts.push({ from, to: from + Math.ceil((RECORD + bytes) / 16) * 16, use: record.use, term, isRecord: true,
          text: `${what}, term ${term}${preview ? `, ${readable(preview)}` : ""}` });
      }
    } else if (kind.startsWith("torn")) {
      parts.push({ from: offset, to: offset + Math.max(unit, bytes), use: "torn", text: "torn by a power loss" });
    } else {
      parts.push({ from: offset, to: medium.page, use: "damaged", text: damage });
    }
  }
  return parts;
}

/// Returns the first bytes of a command as text if possible.
function readable(hex) {
  const bytes = Uint8Array.from(hex.match(/../g) ?? [], pair => Number.parseInt(pair, 16));
  const isText = bytes.every(byte => byte >= 32 && byte < 127);
  return isText ? JSON.stringify(String.fromCharCode(...bytes)) : hex.slice(0, 16) + (hex.length > 16 ? "…" : "");
}

const tiles = pages.map(page => ({ name: `page ${page.page}`, page, parts: partsOf(page) }));
for (let slot = 0; slot < (medium?.snapshot_pages ? 2 : 0); slot++) {
  const found = snapshots.find(snapshot => snapshot.slot === slot);
  for (let number = 0; number < medium.snapshot_pages; number++) {
    const bytes = Math.min(medium.page, (found?.bytes ?? 0) + 64 - number * medium.page);
    const text = `snapshot up to entry ${found?.last_index}, ${found?.bytes} bytes`;
    tiles.push({ name: `snapshot ${"AB"[slot]}`, parts: found && bytes > 0 ? [{ from: 0, to: bytes, use: "snapshot", text }] : [] });
  }
}

// ---- Cells. Each has the color of its most important part.

const pageBytes = medium?.page ?? 0;
const cellBytes = unit * 2 ** Math.max(0, Math.ceil(Math.log2(Math.max(pageBytes / 256, pageBytes * tiles.length / 60000) / unit)));
const cells = Math.ceil(pageBytes / cellBytes);
const columns = 2 ** Math.round(Math.log2(Math.sqrt(cells * 1.3)));
const ranks = ["header", "old", "snapshot", "dead", "covered", "live", "torn", "damaged"];
const shares = Object.fromEntries(Object.keys(USES).map(use => [use, 0]));
for (const tile of tiles) {
  tile.cells = new Array(cells).fill(null);
  for (const part of tile.parts.toSorted((a, b) => ranks.indexOf(a.use) - ranks.indexOf(b.use))) {
    tile.cells.fill(part, Math.floor(part.from / cellBytes), Math.ceil(part.to / cellBytes));
    shares[part.use] += part.to - part.from;
    if (part.isRecord) shares.header -= part.to - part.from;
  }
}
shares.free = pageBytes * tiles.length - Object.values(shares).reduce((sum, bytes) => sum + bytes, 0);

function colorOf({ use, term, from }) {
  // Neighboring records differ a little.
  const alpha = from / 16 % 2 ? 1 : 0.85;
  return {
    live: termColor(term ?? 0, alpha), covered: termColor(term ?? 0, alpha * 0.4), dead: withAlpha(colors.quiet, alpha * 0.5),
    snapshot: `oklch(0.6 0.02 250)`, header: withAlpha(colors.text, 0.75), torn: colors.match, damaged: colors.fault,
    old: withAlpha(colors.quiet, 0.25),
  }[use] ?? colors.line;
}

// ---- The map

const canvas = $("map"), GAP = 22, LABEL = 34;
let cell = 9, perRow = 1, chosenPart = null;
// The page that was begun last.
let chosen = tiles.length ? tiles.reduce((newest, { page }, number) =>
  (page?.sequence ?? 0) > (tiles[newest].page?.sequence ?? 0) ? number : newest, 0) : null;
const rows = Math.ceil(cells / columns);
const tileAt = number => [(number % perRow) * (columns * cell + GAP) + 16, Math.floor(number / perRow) * (rows * cell + LABEL + GAP) + 12];

function draw() {
  const width = canvas.parentElement.clientWidth;
  cell = tiles.length > 200 ? 3 : tiles.length > 40 ? 6 : tiles.length > 12 ? 8 : 10;
  perRow = Math.max(1, Math.floor((width - 16) / (columns * cell + GAP)));
  const height = Math.ceil(tiles.length / perRow) * (rows * cell + LABEL + GAP) + 12;
  canvas.style.height = `${height}px`;
  const c = context(canvas, width, height);
  c.fillStyle = colors.card;
  c.fillRect(0, 0, width, height);
  tiles.forEach((tile, number) => {
    const [left, top] = tileAt(number);
    if (number === chosen) {
      c.strokeStyle = colors.match;
      c.lineWidth = 2;
      c.strokeRect(left - 5, top - 5, columns * cell + 9, rows * cell + LABEL + 8);
    }
    tile.cells.forEach((part, position) => {
      c.fillStyle = part ? colorOf(part) : withAlpha(colors.line, 0.55);
      const gap = cell > 4 ? 1 : 0;
      c.fillRect(left + position % columns * cell, top + Math.floor(position / columns) * cell, cell - gap, cell - gap);
    });
    if (columns * cell < 60) return;
    c.fillStyle = colors.text;
    c.font = "600 12px system-ui, sans-serif";
    c.fillText(tile.name, left, top + rows * cell + 11);
    c.font = "11px system-ui, sans-serif";
    c.fillStyle = colors.quiet;
    const entries = tile.page?.entries ?? [];
    const text = entries.length ? `entries ${entries[0].first} to ${entries.at(-1).last}` : tile.page?.state ?? "";
    c.fillText(text, left, top + rows * cell + 26, columns * cell);
  });
}

function choose(number, part = null) {
  [chosen, chosenPart] = [Math.max(0, Math.min(tiles.length - 1, number)), part];
  const { name, parts, page } = tiles[chosen];
  $("chosen").textContent = page ? `${name}: ${page.state}${page.merged ? ", merged" : ""}` : name;
  $("records").replaceChildren(...parts.filter(({ text }) => text).map(part => {
    const item = document.createElement("li"), mark = document.createElement("i");
    const [offset, text] = [document.createElement("code"), document.createElement("span")];
    [offset.textContent, text.textContent] = [part.from, part.text + (part.use === "dead" ? " (dead)" : "")];
    mark.style.background = colorOf(part);
    item.className = part === chosenPart ? "chosen" : "";
    item.append(offset, mark, text);
    return item;
  }));
  $("records").querySelector(".chosen")?.scrollIntoView({ block: "center" });
  draw();
}

canvas.addEventListener("click", ({ offsetX, offsetY }) => {
  const number = tiles.findIndex((_, number) => {
    const [left, top] = tileAt(number);
    return offsetX >= left && offsetX < left + columns * cell && offsetY >= top && offsetY < top + rows * cell + LABEL;
  });
  if (number < 0) return;
  const [left, top] = tileAt(number);
  choose(number, tiles[number].cells[Math.floor((offsetY - top) / cell) * columns + Math.floor((offsetX - left) / cell)]);
});
canvas.addEventListener("keydown", event => {
  const step = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -perRow, ArrowDown: perRow }[event.key];
  if (!step || !tiles.length) return;
  event.preventDefault();
  choose(chosen + step);
});

// ---- The page around the map

$("title").textContent = medium ? `Log of node ${medium.node} of cluster 0x${medium.cluster.toString(16).padStart(8, "0")}` : "No log";
$("result").textContent = data.result[0].toUpperCase() + data.result.slice(1);
$("result").className = data.can_start ? "good" : "fault";
document.title = $("title").textContent;
if (medium) {
  const erases = medium.erases_per_page;
  $("facts").textContent = `${medium.log_pages} pages of ${medium.page} bytes; words of ${medium.word} bytes`
    + (erases === null ? "" : `; wear: about ${erases} erase${erases === 1 ? "" : "s"} per page`) + `; a cell stands for ${cellBytes} bytes`;
}

function start() {
  readColors();
  const total = Object.values(shares).reduce((total, bytes) => total + bytes, 0);
  const used = Object.entries(shares).filter(([, bytes]) => bytes);
  const colorOfUse = use => use === "free" ? withAlpha(colors.line, 0.55) : colorOf({ use, from: 16, term: 0 });
  $("shares").replaceChildren(...used.map(([use, bytes]) => {
    const share = document.createElement("span");
    [share.style.flexGrow, share.style.background] = [bytes, colorOfUse(use)];
    return share;
  }));
  $("uses").replaceChildren(...used.map(([use, bytes]) => {
    const [item, mark] = [document.createElement("li"), document.createElement("i")];
    mark.style.background = colorOfUse(use);
    item.append(mark, `${USES[use]} ${(bytes / total * 100).toFixed(bytes * 100 < total ? 1 : 0)} %`);
    return item;
  }));
  if (chosen !== null) choose(chosen, chosenPart);
}
dark.addEventListener("change", start);
new ResizeObserver(draw).observe(canvas.parentElement);
start();
