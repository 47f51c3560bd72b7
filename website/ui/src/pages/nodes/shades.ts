// Decides which color a node has on the map.
import { number } from '../../lib/format';
import { fullest, reserved, type Resource } from './fill';
import type { NodeRow } from './rows';

/** A fill color, as CSS. Nodes that can't take instances also have a mark, so that color is never the only cue. */
export interface Shade {
  label: string;
  color: string;
  /** The color of text and marks on this shade. */
  ink: string;
  mark?: 'cross' | 'slash';
}

export interface Scale {
  shades: Shade[];
  shadeOf(row: NodeRow): Shade;
  /** The number that the color stands for. */
  textOf(row: NodeRow): string;
}

export const colorings = [
  ['', 'Most reserved'],
  ['memory', 'Reserved memory'],
  ['cpu', 'Reserved CPU'],
  ['disk', 'Reserved disk'],
  ['instances', 'Instances'],
];

const ramp = [
  { color: 'light-dark(#e6e8fc, #262a4d)', ink: 'var(--text)' },
  { color: 'light-dark(#bfc3f8, #393f85)', ink: 'var(--text)' },
  { color: 'light-dark(#9095f0, #5359c4)', ink: 'light-dark(#181a22, #ffffff)' },
  { color: 'light-dark(#5658d8, #959bfa)', ink: 'var(--on-accent)' },
];
const full: Shade = { label: 'Over 90%', color: 'var(--warning-fill)', ink: '#181a22' };
const empty: Shade = { label: 'Empty', color: 'var(--sunken)', ink: 'var(--muted)' };
const closed: Shade = { label: 'Not eligible', color: 'var(--idle-fill)', ink: 'var(--text)', mark: 'slash' };
const down: Shade = { label: 'Down', color: 'var(--error)', ink: 'var(--on-accent)', mark: 'cross' };

/** Builds a scale whose steps end at the given limits. */
function stepped(valueOf: (row: NodeRow) => number, limits: number[], unit: string, above: Shade[]): Scale {
  const steps = [...limits.map((limit, i) => ({ ...ramp[i], label: `≤ ${number(limit)}${unit}` })), ...above];
  return {
    shades: [empty, ...steps, closed, down],
    shadeOf(row) {
      if (row.state !== 'ready') return row.state === 'down' ? down : closed;
      const value = valueOf(row);
      return value === 0 ? empty : steps[limits.filter((limit) => value > limit).length];
    },
    textOf: (row) => `${number(valueOf(row))}${unit}`,
  };
}

export function scaleFor(coloring: string, rows: NodeRow[]): Scale {
  if (coloring === 'instances') {
    const step = Math.ceil(rows.reduce((most, row) => Math.max(most, row.instances), 1) / ramp.length);
    const limits = ramp.map((_, i) => step * (i + 1));
    return stepped((row) => row.instances, limits, '', []);
  }
  const resource = ({ memory: 'Memory', cpu: 'CPU', disk: 'Disk' } as Record<string, Resource>)[coloring];
  return stepped((row) => reserved(row, resource ?? fullest(row)), [25, 50, 75, 90], '%', [full]);
}
