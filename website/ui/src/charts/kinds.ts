// What each chart shows.
import { cores, mebibytes } from '../lib/format';
import type { RouteChart, RoutePoint, UsagePoint } from '../lib/schema';

/** A point has no value for what wasn't measured. Times are Unix seconds. */
export type Point = Pick<UsagePoint, 'At'> & Partial<UsagePoint & RoutePoint>;

export type Totals = Pick<RouteChart, 'Requests' | 'Errors'>;

export interface Line {
  field: keyof Point;
  label: string;
  /** One of the --NAME-fill tokens. */
  color: string;
  dashed?: boolean;
  /** The legend shows the period's highest value instead of the latest one. */
  highest?: boolean;
  /** The legend shows this total of the route instead of the latest value. */
  total?: keyof Totals;
}

export interface Kind {
  title: string;
  /** The first line is filled, and the summary describes it. */
  lines: Line[];
  format: (value: number) => string;
  /** Puts the grid at powers of two. */
  binary?: boolean;
  empty?: string;
}

const short = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 }).format;

const usageLines = (field: 'CPU' | 'Memory', bound: keyof Point, label: string): Line[] => [
  { field: `${field}Peak`, label: 'Peak', color: 'accent', highest: true },
  { field, label: 'Average', color: 'ok' },
  { field: bound, label, color: 'neutral', dashed: true },
];

const usage = (cpuBound: string, memoryBound: string): Kind[] => [
  {
    title: 'CPU',
    lines: usageLines('CPU', 'CPUReserved', cpuBound),
    format: (milli) => (milli < 100 ? `${Math.round(milli) / 1000} cores` : cores(milli)),
  },
  {
    title: 'Memory',
    lines: usageLines('Memory', 'MemoryLimit', memoryBound),
    format: (mib) => mebibytes(Math.ceil(mib)),
    binary: true,
  },
];

export const taskKinds = usage('Reserved', 'Limit');
export const nodeKinds = usage('Total', 'Total');

export const routeKinds: Kind[] = [
  {
    title: 'Requests',
    lines: [
      { field: 'Requests', label: 'All', color: 'accent', total: 'Requests' },
      { field: 'Errors', label: 'Errors (5xx)', color: 'error', total: 'Errors' },
    ],
    format: (rate) => `${short(rate)}/s`,
  },
  {
    title: 'Latency',
    lines: [
      { field: 'P95', label: '95%', color: 'accent' },
      { field: 'P99', label: '99%', color: 'warning' },
      { field: 'P50', label: 'Median', color: 'ok' },
    ],
    format: (ms) => (ms < 1000 ? `${short(Number(ms.toPrecision(2)))} ms` : `${short(ms / 1000)} s`),
    empty: 'No requests in this period',
  },
];
