// The only file that knows uPlot.
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { timeOfDay } from '../lib/format';
import type { ChartMark } from '../lib/schema';
import type { Kind, Point } from './kinds';

const powersOfTwo = Array.from({ length: 30 }, (_, i) => 2 ** i);
const roundSteps = Array.from({ length: 12 }, (_, i) => [1, 2, 5].map((n) => Number(`${n}e${i - 3}`))).flat();

/** Draws a chart that fills the element, in the current theme. It reports the time under the pointer. */
export function createPlot(element: HTMLElement, kind: Kind, point: (at?: number) => void) {
  // A canvas understands neither var() nor light-dark().
  function color(token: string) {
    const probe = element.appendChild(document.createElement('i'));
    probe.style.color = `var(--${token})`;
    const resolved = getComputedStyle(probe).color;
    probe.remove();
    return resolved;
  }
  const markColors = { kill: color('error-fill'), deployment: color('neutral-fill') };
  // Where lines coincide, errors are on top, and then the first line.
  const lines = kind.lines.toReversed().sort((a, b) => Number(a.color === 'error') - Number(b.color === 'error'));
  const size = () => ({ width: element.clientWidth, height: element.clientHeight });
  const axis = {
    stroke: color('muted'),
    font: `12px ${getComputedStyle(element).fontFamily}`,
    ticks: { show: false },
    grid: { stroke: color('border'), width: 1 },
  };
  let marks: ChartMark[] = [];

  function drawMarks(u: uPlot) {
    const { ctx, bbox } = u;
    ctx.save();
    ctx.textAlign = 'center';
    ctx.textBaseline = 'bottom';
    for (const mark of marks) {
      const x = Math.round(Math.min(u.valToPos(mark.At, 'x', true), bbox.left + bbox.width));
      ctx.fillStyle = markColors[mark.Kind];
      ctx.fillRect(x, bbox.top, uPlot.pxRatio, bbox.height);
      ctx.fillText(markSymbols[mark.Kind], x, bbox.top);
    }
    ctx.restore();
  }

  const plot = new uPlot(
    {
      ...size(),
      padding: [18, 30, 0, 0],
      legend: { show: false },
      cursor: { y: false, drag: { x: false }, sync: { key: 'charts' }, points: { show: false } },
      scales: { y: { range: (_, _min, max) => [0, (max || 1) * 1.08] } },
      axes: [
        { ...axis, size: 28, space: 70, grid: { show: false }, values: (_, ticks) => timeLabels(ticks) },
        {
          ...axis,
          size: 78,
          values: (_, ticks) => ticks.map(kind.format),
          space: 24,
          incrs: kind.binary ? powersOfTwo : roundSteps,
        },
      ],
      series: [
        {},
        ...lines.map((line) => {
          const stroke = color(`${line.color}-fill`);
          return {
            stroke,
            width: 1.5,
            dash: line.dashed ? [6, 4] : undefined,
            fill: line === kind.lines[0] ? stroke.replace(')', ', 0.1)') : undefined,
            points: { show: false, filter: isolatedPoints, size: 5, fill: stroke },
          };
        }),
      ],
      hooks: { drawAxes: [drawMarks], setCursor: [(u) => point(u.data[0]?.[u.cursor.idx ?? -1])] },
    },
    [[], ...lines.map(() => [])],
    element,
  );
  const observer = new ResizeObserver(() => plot.setSize(size()));
  observer.observe(element);

  return {
    show(times: number[], points: Point[], newMarks: ChartMark[]) {
      const byTime = new Map(points.map((p) => [p.At, p]));
      marks = newMarks;
      plot.setData([times, ...lines.map(({ field }) => times.map((at) => byTime.get(at)?.[field] ?? null))]);
    },
    destroy() {
      observer.disconnect();
      plot.destroy();
    },
  };
}

export const markSymbols = { kill: '✕', deployment: '▼' };

function timeLabels(ticks: number[]): string[] {
  const length = ticks.some((at) => at % 60) ? 8 : 5;
  return ticks.map((at) => timeOfDay(at * 1000).slice(0, length));
}

/** A value between two gaps makes no line, so it gets a dot. */
function isolatedPoints(u: uPlot, series: number): number[] {
  const values = u.data[series];
  return [...values.keys()].filter((i) => values[i] != null && values[i - 1] == null && values[i + 1] == null);
}
