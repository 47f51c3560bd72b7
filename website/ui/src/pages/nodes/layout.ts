// Decides where each node is on the map, and where the arrow keys lead.
import type { Group, NodeRow } from './rows';

export interface Cell {
  row: NodeRow;
  x: number;
  y: number;
}

export interface Layout {
  /** Tiles have room for text. Squares are drawn on a canvas. */
  tiles: boolean;
  cellWidth: number;
  cellHeight: number;
  gap: number;
  height: number;
  cells: Cell[];
  headings: { group: Group; y: number }[];
}

const maxTiles = 24;
const headingHeight = 32;
const groupGap = 20;
// Squares are as large as they can be while all of them fit on a laptop's screen.
const targetHeight = 420;

function cellSize(count: number, width: number) {
  if (count <= maxTiles) {
    const gap = 12;
    const columns = Math.max(1, Math.floor((width + gap) / (count <= 9 ? 340 : 272)));
    return { tiles: true, columns, gap, cellWidth: (width + gap) / columns - gap, cellHeight: 124 };
  }
  const ideal = Math.max(9, Math.min(56, Math.floor(Math.sqrt((width * targetHeight) / count))));
  const gap = ideal >= 24 ? 4 : 2;
  const columns = Math.max(1, Math.floor((width + gap) / ideal));
  const size = Math.max(ideal, Math.floor((width + gap) / columns)) - gap; // whole pixels keep the edges sharp
  return { tiles: false, columns, gap, cellWidth: size, cellHeight: size };
}

export function layOut(groups: Group[], width: number): Layout {
  const count = groups.reduce((sum, group) => sum + group.rows.length, 0);
  const { columns, ...size } = cellSize(count, width);
  const layout: Layout = { ...size, height: 0, cells: [], headings: [] };
  const rowHeight = size.cellHeight + size.gap;
  for (const group of groups) {
    let top = layout.height && layout.height + groupGap;
    if (group.name) {
      layout.headings.push({ group, y: top });
      top += headingHeight;
    }
    for (const [i, row] of group.rows.entries()) {
      const x = (i % columns) * (size.cellWidth + size.gap);
      layout.cells.push({ row, x, y: top + Math.floor(i / columns) * rowHeight });
    }
    layout.height = top + Math.ceil(group.rows.length / columns) * rowHeight - size.gap;
  }
  return layout;
}

/** Returns the cell at a point. The gap after a cell counts as part of it, so that the tooltip doesn't flicker. */
export function cellAt({ cells, cellWidth, cellHeight, gap }: Layout, x: number, y: number): Cell | undefined {
  return cells.find((c) => x >= c.x && x < c.x + cellWidth + gap && y >= c.y && y < c.y + cellHeight + gap);
}

/** Returns the cell that a key leads to, or undefined if the key is not for navigation. */
export function cellAfterKey({ cells }: Layout, from: Cell, key: string): Cell | undefined {
  const index = cells.indexOf(from);
  const nearestInLine = (line?: Cell) => cells.findLast((c) => c.y === line?.y && c.x <= from.x) ?? from;
  switch (key) {
    case 'ArrowLeft':
      return cells[index - 1] ?? from;
    case 'ArrowRight':
      return cells[index + 1] ?? from;
    case 'ArrowUp':
      return nearestInLine(cells.findLast((c) => c.y < from.y));
    case 'ArrowDown':
      return nearestInLine(cells.find((c) => c.y > from.y));
    case 'Home':
      return cells[0];
    case 'End':
      return cells.at(-1);
  }
}
