// Draws the map's squares. Thousands of DOM elements would be too slow to update.
import type { Cell, Layout } from './layout';
import type { Scale, Shade } from './shades';

/** Returns a function that resolves CSS colors for the current theme. A canvas doesn't understand variables. */
function colorResolver(canvas: HTMLCanvasElement): (css: string) => string {
  const resolved = new Map<string, string>();
  return (css) => {
    if (!resolved.has(css)) {
      canvas.style.color = css;
      resolved.set(css, getComputedStyle(canvas).color);
    }
    return resolved.get(css)!;
  };
}

// Smaller squares have no room for a number.
const minLabeledSize = 36;

export function paint(canvas: HTMLCanvasElement, width: number, layout: Layout, scale: Scale) {
  const size = layout.cellWidth;
  const radius = Math.min(7, size / 4);
  const color = colorResolver(canvas);
  canvas.width = width * devicePixelRatio;
  canvas.height = layout.height * devicePixelRatio;
  const context = canvas.getContext('2d')!;
  context.scale(devicePixelRatio, devicePixelRatio);
  context.font = `500 12px ${getComputedStyle(canvas).fontFamily}`;
  context.textAlign = 'center';
  context.textBaseline = 'middle';
  context.lineCap = 'round';
  context.lineWidth = size >= 16 ? 2 : 1.25;

  function drawMark({ x, y }: Cell, shade: Shade) {
    const near = size * (size >= 16 ? 0.34 : 0.26);
    const far = size - near;
    context.strokeStyle = color(shade.ink);
    context.beginPath();
    context.moveTo(x + near, y + far);
    context.lineTo(x + far, y + near);
    if (shade.mark === 'cross') {
      context.moveTo(x + near, y + near);
      context.lineTo(x + far, y + far);
    }
    context.stroke();
  }

  function drawProblem({ x, y }: Cell) {
    const dot = Math.min(4, size / 3.5);
    context.fillStyle = color('var(--error)');
    context.strokeStyle = color('var(--surface)');
    context.beginPath();
    context.arc(x + size - dot - 1, y + dot + 1, dot, 0, 2 * Math.PI);
    context.stroke();
    context.fill();
  }

  function drawOutline({ x, y }: Cell) {
    const inset = context.lineWidth / 2;
    context.strokeStyle = color('var(--text)');
    context.beginPath();
    context.roundRect(x + inset, y + inset, size - 2 * inset, size - 2 * inset, radius - inset);
    context.stroke();
  }

  for (const cell of layout.cells) {
    const { row, x, y } = cell;
    const shade = scale.shadeOf(row);
    context.globalAlpha = row.jobInstances === 0 ? 0.35 : 1;
    context.fillStyle = color(shade.color);
    context.beginPath();
    context.roundRect(x, y, size, size, radius);
    context.fill();
    if (shade.mark) {
      drawMark(cell, shade);
    } else if (size >= minLabeledSize) {
      context.fillStyle = color(shade.ink);
      context.fillText(scale.textOf(row), x + size / 2, y + size / 2 + 1);
    }
    if (row.jobInstances) drawOutline(cell);
    if (row.problem && row.state !== 'down') drawProblem(cell);
  }
}
