// Responses that can't be watched, because they are computed on request. They are kept current by asking again.
import { untrack } from 'svelte';
import { ApiError } from './api';
import { socket } from './socket.svelte';

export class Computed<T> {
  data = $state.raw<T>();
  error = $state<Error>();
  /** Set while the data is for another request, or the user waits for a refresh. */
  pending = $state(false);
  /** When the request that has no answer yet was sent, in Unix milliseconds. */
  askedAt = $state<number>();
  /** When the data arrived. */
  at = $state('');
  attempts = $state(0);

  /** Sends the request again. The old data stays until the new data arrives. */
  refresh = () => void this.attempts++;
}

interface Options<T> {
  /** The least pause after an answer. With Infinity, only a failed request is repeated. */
  everyMs?: number;
  /** Reports whether an answer has errors of its own, so that it counts as a failure. */
  hasErrors?: (data: T) => boolean;
}

/** The pause after each failure in a row is this much longer. */
export const retryMs = 2000;
const maxRetryMs = 15_000;
// A slow answer lengthens the pause, so that a tab keeps a server busy for at most a tenth of the time.
const pausePerWork = 10;
const maxPauseMs = 60_000;
const idleMs = 1000;

/**
 * Sends a request now, whenever a state that `send` reads has changed, and again after each pause while the tab is
 * visible and connected. `send` may decline to send one.
 */
export function compute<T>(
  send: (signal: AbortSignal) => Promise<T> | undefined,
  { everyMs = 5000, hasErrors }: Options<T> = {},
): Computed<T> {
  const result = new Computed<T>();
  const settle = (data?: T, error?: Error) =>
    Object.assign(result, { data, error, pending: false, askedAt: undefined, at: new Date().toISOString() });

  $effect(() => {
    void result.attempts;
    const request = new AbortController();
    let timer = 0;
    let failures = 0;

    function ask() {
      const response = send(request.signal);
      if (!response) return void untrack(settle);
      const askedAt = Date.now();
      result.askedAt = askedAt;
      response.then(
        (data) => receive(askedAt, data),
        (error) => receive(askedAt, undefined, error),
      );
    }

    function receive(askedAt: number, data?: T, error?: Error) {
      if (request.signal.aborted) return;
      settle(data, error);
      if (error instanceof ApiError && error.code === 'forbidden') return; // Each denial fills the audit log.
      failures = error || hasErrors?.(data!) ? failures + 1 : 0;
      const rest = Math.max(everyMs, Math.min(maxPauseMs, pausePerWork * (Date.now() - askedAt)));
      const pause = failures > 0 ? Math.min(maxRetryMs, retryMs * failures) : rest;
      if (pause < Infinity) timer = window.setTimeout(askAgain, pause);
    }

    function askAgain() {
      if (document.hidden || socket.state !== 'live') timer = window.setTimeout(askAgain, idleMs);
      else ask();
    }

    result.pending = true;
    ask();
    return () => {
      request.abort();
      clearTimeout(timer);
    };
  });
  return result;
}
