import { diff } from '@codemirror/merge';

/** Replaces the lines from `from` up to, but not including, `to`. */
interface Edit {
  from: number;
  to: number;
  lines: string[];
}

// The diff compares characters, so each distinct line is encoded as one. This many exist below the surrogates.
const maxDistinctLines = 0xd800;

function edits(before: string[], after: string[]): Edit[] {
  const codes = new Map([...new Set([...before, ...after])].map((line, i) => [line, String.fromCharCode(i)]));
  if (codes.size > maxDistinctLines) return [{ from: 0, to: before.length, lines: after }];
  const encode = (lines: string[]) => lines.map((line) => codes.get(line)).join('');
  return diff(encode(before), encode(after), { timeout: 500 }).map((change) => ({
    from: change.fromA,
    to: change.toA,
    lines: after.slice(change.fromB, change.toB),
  }));
}

function collide(a: Edit, b: Edit): boolean {
  return (a.from < b.to && b.from < a.to) || (a.from === b.from && a.to === b.to);
}

function same(a: Edit, b: Edit): boolean {
  return a.from === b.from && a.to === b.to && JSON.stringify(a.lines) === JSON.stringify(b.lines);
}

/** Combines two edited copies of base. Where both changed the same lines, it keeps mine and counts a collision. */
export function mergeLines(base: string, mine: string, theirs: string): { text: string; collisions: number } {
  const split = (text: string) => text.split(/\r?\n/);
  const lines = split(base);
  const own = edits(lines, split(mine));
  const others = edits(lines, split(theirs)).filter((edit) => !own.some((e) => same(e, edit)));
  const accepted = others.filter((edit) => !own.some((e) => collide(e, edit)));
  const parts: string[][] = [];
  let next = 0;
  for (const edit of [...own, ...accepted].sort((a, b) => a.from - b.from || a.to - b.to)) {
    parts.push(lines.slice(next, edit.from), edit.lines);
    next = edit.to;
  }
  parts.push(lines.slice(next));
  return { text: parts.flat().join('\n'), collisions: others.length - accepted.length };
}
