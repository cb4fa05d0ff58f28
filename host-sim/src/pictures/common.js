"use strict";
// What both pages share: their data, colors and canvases.

const $ = id => document.getElementById(id);
const data = JSON.parse($("data").textContent);
const dark = matchMedia("(prefers-color-scheme: dark)");
const colors = {};

/// Reads the colors of the page, which depend on the theme.
function readColors() {
  // The browser resolves light-dark() only in properties with colors.
  const probe = document.body.appendChild(document.createElement("i"));
  for (const name of ["page", "card", "line", "text", "quiet", "fault", "good", "match"]) {
    probe.style.color = `var(--${name})`;
    colors[name] = getComputedStyle(probe).color;
  }
  probe.remove();
}

/// Neighboring terms have distant hues. None is red, the color of faults.
function termColor(term, alpha = 1) {
  const hue = [255, 150, 305, 80, 200, 340, 120][term % 7];
  return `oklch(${dark.matches ? 0.66 : 0.58} 0.14 ${hue} / ${alpha})`;
}
const withAlpha = (color, alpha) => color.replace(/rgba?\(([^)]+?)\)/, `rgba($1, ${alpha})`);

/// Prepares a canvas for the pixels of the screen.
function context(canvas, width, height) {
  const scale = devicePixelRatio || 1;
  canvas.width = width * scale;
  canvas.height = height * scale;
  const c = canvas.getContext("2d");
  c.scale(scale, scale);
  c.font = "12px system-ui, sans-serif";
  c.textBaseline = "middle";
  return c;
}
