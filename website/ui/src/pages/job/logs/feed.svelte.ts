// Follows a job's merged logs, and resumes the stream after interruptions. It also runs searches, which end.
import { SvelteMap } from 'svelte/reactivity';
import { ApiError, segment, withQuery } from '../../../lib/api';
import { stream } from '../../../lib/live.svelte';
import type { JobLogLine } from '../../../lib/schema';
import { LogBuffer, type Line } from './buffer';

export interface Selection {
  task: string;
  instance: string;
  stream: string;
  allocation: string;
  /** A sidecar or hook. */
  part: string;
  tail: string;
  /** If set, the feed searches past instances too, instead of following. */
  since?: string;
  until?: string;
  grep?: string;
}

const permanent = ['invalid', 'not_found', 'forbidden', 'unauthenticated'];
const minRetryMs = 500;
const maxRetryMs = 10_000;

export class LogFeed {
  /** Undefined until the server has answered. */
  data = $state.raw<{ lines: Line[]; overflowed: boolean; nameWidth: number }>();
  error = $state<ApiError>();
  state = $state<'streaming' | 'retrying' | 'finished' | 'failed'>('streaming');
  /** The server's notices that still apply, by instance ID or kind. */
  notices = new SvelteMap<string, JobLogLine>();

  /** The note that marks a gap among the lines is usually out of sight. */
  hasGaps = $state(false);

  #path: string;
  #selection: Selection;
  #buffer = new LogBuffer();
  #cancel = () => {};
  #timer = 0;
  #failures = 0;
  #frame = 0;

  constructor(job: string, selection: Selection) {
    this.#path = `/v1/jobs/${segment(job)}/${selection.since ? 'log-search' : 'logs'}`;
    this.#selection = selection;
  }

  /** Opens the stream, or reopens it after the last line. */
  start = () => {
    this.stop();
    if (this.#selection.since) {
      this.state = 'streaming';
      this.data = { lines: [], overflowed: false, nameWidth: 0 }; // The first line can take a while.
    }
    this.#cancel = stream<JobLogLine>({
      path: () => {
        this.notices.clear(); // the new stream repeats those that still apply
        // A search starts over.
        if (this.#selection.since) this.#buffer = new LogBuffer();
        return withQuery(this.#path, { ...this.#selection, ...this.#buffer.resume(), follow: !this.#selection.since });
      },
      lines: (lines) => this.#receive(lines),
      end: (error) => {
        if (!error) this.#receive([]); // A search may have found nothing.
        this.#end(error);
      },
    });
  };

  stop = () => {
    this.#cancel();
    clearTimeout(this.#timer);
  };

  #receive(lines: JobLogLine[]) {
    for (const line of lines) {
      if (line.Notice) this.#notice(line);
      else if (!line.Error) this.#buffer.add(line);
    }
    this.#buffer.settle();
    // A flood of batches causes one repaint per frame, and none in a hidden tab.
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      const { lines, overflowed, nameWidth } = this.#buffer;
      this.data = { lines: lines.slice(), overflowed, nameWidth };
    });
    const failure = lines.at(-1)?.Error;
    if (failure) return this.#end(new ApiError(failure.Code, failure.Message));
    this.state = 'streaming';
    this.error = undefined;
    this.#failures = 0;
  }

  #notice(line: JobLogLine) {
    if (this.#selection.since) return void this.notices.set(line.Message!, line);
    const key = line.ID ?? line.Notice!;
    switch (line.Notice) {
      case 'gap':
        this.hasGaps = true;
        return this.#buffer.addNote(this.#buffer.instance(line), line.Message!);
      case 'attached':
        this.#buffer.instance(line);
        return void this.notices.delete('no_instances');
      case 'ended':
      case 'lost':
        this.#buffer.instance(line).endedAt = performance.now();
        return void this.notices.delete(key);
      case 'resumed':
        return void this.notices.delete(key);
    }
    this.notices.set(key, line);
  }

  #end(error?: ApiError) {
    this.stop();
    this.error = error;
    if (!error || permanent.includes(error.code)) {
      this.state = error ? 'failed' : 'finished';
      return;
    }
    this.state = 'retrying';
    this.#timer = window.setTimeout(this.start, Math.min(maxRetryMs, minRetryMs * 2 ** this.#failures++));
  }
}
