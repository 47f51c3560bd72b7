// Keeps the newest lines of a job's logs in order, and recognizes the lines that a resumed stream repeats.
import { plural, shortID } from '../../../lib/format';
import type { JobLogLine } from '../../../lib/schema';
import { readAnsi, type Style } from './ansi';

export interface Instance {
  /** If an earlier line came from another instance of this name, the ID is added. */
  name: string;
  /** Counts up as new names appear. A replacement keeps the color of its predecessor. */
  color: number;
  /** The latest timestamp, and the number of lines that have it. */
  last: string;
  linesAtLast: number;
  /** Set when the stream reconnects. Lines up to this point have already been received. */
  resumed?: { at: string; remaining: number; overlaps: boolean };
  /** When the instance was reported to have ended, according to performance.now. */
  endedAt?: number;
}

export interface Line {
  instance: Instance;
  /** Empty if unknown. */
  time: string;
  /** The sort key. It never decreases within an instance, so that its lines stay in the order they were written. */
  order: string;
  text: string;
  styles?: Style[];
  /** A note from Cube at the end of the line, which tasks can't imitate. */
  note?: string;
}

export const maxLines = 50_000;
// Long lines would otherwise add up to 800 MB.
const maxCharacters = 16_000_000;
// An instance's last lines can arrive just after the notice that it has ended.
const lastLinesMs = 5000;

export class LogBuffer {
  lines: Line[] = [];
  /** Whether the oldest lines have been dropped. */
  overflowed = false;
  nameWidth = 0;

  #instances = new Map<string, Instance>();
  #colors = new Map<string, number>();
  #characters = 0;
  #sorted = true;
  #receivedAt = 0;

  /** Returns the instance that a line or notice refers to. */
  instance({ ID = '', Instance: name = '' }: JobLogLine): Instance {
    if (!this.#instances.has(ID)) {
      const label = this.#colors.has(name) ? `${name}@${shortID(ID)}` : name;
      if (!this.#colors.has(name)) this.#colors.set(name, this.#colors.size);
      this.#instances.set(ID, { name: label, color: this.#colors.get(name)!, last: '', linesAtLast: 0 });
      this.nameWidth = Math.max(this.nameWidth, label.length);
    }
    return this.#instances.get(ID)!;
  }

  add(line: JobLogLine) {
    const instance = this.instance(line);
    const time = line.Time ?? '';
    const { resumed } = instance;
    if (resumed && !isNew(resumed, time)) return;
    if (resumed && !resumed.overlaps) {
      resumed.overlaps = true;
      this.addNote(instance, 'Some lines may be missing: the page was disconnected for too long');
    }
    if (time > instance.last) Object.assign(instance, { last: time, linesAtLast: 0 });
    if (time === instance.last) instance.linesAtLast++;
    const note = line.Omitted ? `${plural(line.Omitted, 'more byte')} not shown` : undefined;
    this.#push({ instance, time, order: instance.last, note, ...readAnsi(line.Text ?? '') });
  }

  addNote(instance: Instance, note: string) {
    this.#push({ instance, time: '', order: instance.last, text: '', note });
  }

  #push(line: Line) {
    if (line.order < (this.lines.at(-1)?.order ?? '')) this.#sorted = false;
    this.lines.push(line);
    this.#characters += line.text.length;
  }

  /** Sorts the lines that have arrived late and drops the oldest ones. Call it after each batch. */
  settle() {
    this.#receivedAt = performance.now();
    // The sort is stable, and fast for an array that is almost sorted.
    if (!this.#sorted) this.lines.sort((a, b) => (a.order < b.order ? -1 : Number(a.order > b.order)));
    this.#sorted = true;
    let excess = 0;
    while (this.lines.length - excess > maxLines || this.#characters > maxCharacters) {
      this.#characters -= this.lines[excess++].text.length;
    }
    this.lines.splice(0, excess);
    this.overflowed ||= excess > 0;
  }

  /**
   * Returns the parameters for a stream that continues this one, or nothing if there are no lines yet. The stream
   * starts at the instance that is furthest behind, because nodes' clocks differ and some nodes may have been cut off.
   */
  resume(): { since: string; tail: number } | undefined {
    const all = [...this.#instances.values()].filter((i) => i.last);
    if (all.length === 0) return undefined;
    for (const i of all) i.resumed = { at: i.last, remaining: i.linesAtLast, overlaps: false };
    const running = all.filter((i) => (i.endedAt ?? Infinity) > this.#receivedAt - lastLinesMs);
    const since = running.map((i) => i.last).sort()[0] ?? this.lines.at(-1)!.order;
    return { since, tail: Math.max(200, Math.floor(maxLines / Math.max(1, running.length))) };
  }
}

function isNew(resumed: NonNullable<Instance['resumed']>, time: string): boolean {
  if (time > resumed.at) return true;
  resumed.overlaps = true;
  return time === resumed.at && resumed.remaining-- <= 0;
}

/** Formats lines for a file. */
export function asText(lines: Line[]): string[] {
  return lines.map((l) => `${l.time || '-'} ${l.instance.name} | ${l.text}${l.note ? ` [cube: ${l.note}]` : ''}\n`);
}
