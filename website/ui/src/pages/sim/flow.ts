// Lays out a simulation as a flow in three columns: where instances come from, their tasks, and where they go.
// A task's instances are interchangeable, so the simulation can't say which source leads to which destination.
import { plural } from '../../lib/format';
import type { NodeCount, NodeOutcome, Simulation } from '../../lib/schema';
import { fullest, reserved, resourceNames } from '../nodes/fill';
import { tasksOf } from './simulation';

export type FlowTone = 'accent' | 'ok' | 'warning' | 'error' | 'idle';

export interface Box {
  label: string;
  detail: string;
  tone: FlowTone;
  count: number;
  column: number;
  y: number;
  height: number;
}

export interface Ribbon {
  from: Box;
  to: Box;
  count: number;
  fromY: number;
  toY: number;
  thickness: number;
}

const maxSources = 6;
const maxNodes = 20; // sources and destinations together
const maxTasks = 12;
const gap = 14;
const labelHeight = 34;

const newBox = (column: number, label: string, tone: FlowTone, detail = ''): Box => ({
  column,
  label,
  tone,
  detail,
  count: 0,
  y: 0,
  height: 0,
});

/** Makes boxes for the names with the highest counts. The other names share one box. */
function boxesFor(counts: [string, number][], limit: number, make: (name: string) => Box) {
  const totals = new Map<string, number>();
  for (const [name, count] of counts) totals.set(name, (totals.get(name) ?? 0) + count);
  const names = [...totals.keys()].sort((a, b) => totals.get(b)! - totals.get(a)!);
  const boxes = new Map(names.slice(0, limit).map((name) => [name, make(name)]));
  if (names.length > limit) {
    const others = { ...make(names[limit]), detail: '', label: plural(names.length - limit, 'other') };
    for (const name of names.slice(limit)) boxes.set(name, others);
  }
  return boxes;
}

function fillChange(node?: NodeOutcome): string {
  if (!node) return '';
  const resource = fullest(node.After);
  return `${resourceNames[resource]} ${reserved(node.Before, resource)}% → ${reserved(node.After, resource)}%`;
}

/** Sorts nodes by the position of their first task, so that fewer ribbons cross. */
function nearTheirTasks(nodes: Box[], tasks: Box[], ribbons: Ribbon[]): Box[] {
  const positions = new Map<Box, number>();
  for (const { from, to } of ribbons) {
    const [node, task] = from.column === 0 ? [from, to] : [to, from];
    positions.set(node, Math.min(positions.get(node) ?? Infinity, tasks.indexOf(task)));
  }
  return [...new Set(nodes)].sort((a, b) => (positions.get(a) ?? 0) - (positions.get(b) ?? 0));
}

/** Returns the boxes from top to bottom, and the number of instances that flow between them. */
function connect(simulation: Simulation) {
  const tasks = tasksOf(simulation);
  const sum = (nodes: NodeCount[] = []) => nodes.reduce((total, node) => total + node.Count, 0);
  const counts = (side: 'From' | 'To') =>
    tasks.flatMap((t) => t[side] ?? []).map((n): [string, number] => [n.Node, n.Count]);
  const named = (nodes: NodeOutcome[] | undefined, name: string) => nodes?.find((node) => node.Name === name);

  const sources = boxesFor(counts('From'), maxSources, (name) => {
    const gone = named(simulation.Nodes, name)?.Gone;
    return newBox(0, name, gone === 'down' ? 'error' : 'warning', gone);
  });
  // Among nodes with equal counts, prefer those whose reservations the simulation lists.
  const listed = (simulation.Destinations ?? []).map((node): [string, number] => [node.Name, 0]);
  const destinations = boxesFor([...listed, ...counts('To')], maxNodes - Math.min(maxSources, sources.size), (name) =>
    newBox(2, name, 'ok', fillChange(named(simulation.Destinations, name))),
  );
  const sizes = tasks.map((t): [string, number] => [t.name, sum(t.To) + t.Missing + t.Stopped]);
  const middle = boxesFor(sizes, maxTasks, (name) => newBox(1, name, 'accent'));
  const added = newBox(0, 'New', 'accent');
  const removed = newBox(0, 'No longer needed', 'idle');
  const stopped = newBox(2, 'Stopped', 'idle');
  const missing = newBox(2, 'Not placed', 'error');

  const ribbons: Ribbon[] = [];
  function add(from: Box, to: Box, count: number) {
    if (count <= 0) return;
    const existing = ribbons.find((r) => r.from === from && r.to === to);
    if (existing) existing.count += count;
    else ribbons.push({ from, to, count, fromY: 0, toY: 0, thickness: 0 });
    if (from.column === 0) from.count += count;
    to.count += count;
  }
  for (const task of tasks) {
    const box = middle.get(task.name)!;
    const surplus = sum(task.From) - sum(task.To) - task.Missing;
    for (const { Node, Count } of task.From ?? []) add(sources.get(Node)!, box, Count);
    add(added, box, -surplus);
    add(removed, box, task.Stopped - Math.max(0, surplus));
    for (const { Node, Count } of task.To ?? []) add(box, destinations.get(Node)!, Count);
    add(box, stopped, task.Stopped);
    add(box, missing, task.Missing);
  }
  const sorted = (nodes: Map<string, Box>) => nearTheirTasks([...nodes.values()], [...middle.values()], ribbons);
  const boxes = [...sorted(sources), added, removed, ...middle.values(), ...sorted(destinations), stopped, missing];
  return { boxes: [...new Set(boxes)].filter((box) => box.count > 0), ribbons };
}

export function layOutFlow(simulation: Simulation) {
  const { boxes, ribbons } = connect(simulation);
  const columns = [0, 1, 2].map((column) => boxes.filter((box) => box.column === column));
  const instances = columns[1].reduce((total, box) => total + box.count, 0);
  const unit = Math.min(32, 240 / instances); // pixels per instance

  const slot = (box: Box) => Math.max(labelHeight, box.count * unit) + gap;
  const heights = columns.map((column) => column.reduce((total, box) => total + slot(box), -gap));
  const height = Math.max(...heights);
  for (const [i, column] of columns.entries()) {
    let top = (height - heights[i]) / 2;
    for (const box of column) {
      box.height = box.count * unit;
      box.y = top + (slot(box) - gap - box.height) / 2;
      top += slot(box);
    }
  }

  // In this order, the ribbons of a box don't cross each other.
  ribbons.sort((a, b) => a.from.y - b.from.y || a.to.y - b.to.y);
  const nextOut = new Map(boxes.map((box) => [box, box.y]));
  const nextIn = new Map(nextOut);
  for (const ribbon of ribbons) {
    ribbon.thickness = ribbon.count * unit;
    ribbon.fromY = nextOut.get(ribbon.from)!;
    ribbon.toY = nextIn.get(ribbon.to)!;
    nextOut.set(ribbon.from, ribbon.fromY + ribbon.thickness);
    nextIn.set(ribbon.to, ribbon.toY + ribbon.thickness);
  }
  return { boxes, ribbons, height };
}
