// Responses that can't be watched, because they are computed on request.
import { untrack } from 'svelte';

export class Computed<T> {
  data = $state.raw<T>();
  error = $state<Error>();
  pending = $state(false);
  /** When the data arrived. */
  at = $state('');
  attempts = $state(0);

  /** Sends the request again. The old data stays until the new data arrives. */
  refresh = () => void this.attempts++;
}

/** Sends a request now, and again whenever a state that `send` reads has changed. `send` may decline to send one. */
export function compute<T>(send: (signal: AbortSignal) => Promise<T> | undefined): Computed<T> {
  const result = new Computed<T>();
  const settle = (data?: T, error?: Error) =>
    Object.assign(result, { data, error, pending: false, at: new Date().toISOString() });

  $effect(() => {
    void result.attempts;
    const request = new AbortController();
    const response = send(request.signal);
    if (!response) return void untrack(settle);
    result.pending = true;
    response.then(
      (data) => request.signal.aborted || settle(data),
      (error) => request.signal.aborted || settle(undefined, error),
    );
    return () => request.abort();
  });
  return result;
}
