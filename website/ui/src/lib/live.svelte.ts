// Live data for components. Subscriptions end when their component is destroyed.
import { untrack } from 'svelte';
import { SvelteMap } from 'svelte/reactivity';
import { ApiError } from './api';
import { socket, type Message } from './socket.svelte';

/** The latest response of a route. Temporary errors don't clear the data. */
export class Live<T> {
  data = $state.raw<T>();
  error = $state<ApiError>();
}

/** The paths on screen whose data no leader has confirmed, each with the time of its last confirmation. */
export const unconfirmed = new SvelteMap<string, number>();

// Recent responses let Back show a page immediately, even while the servers are unreachable.
const recent = new Map<string, unknown>();
const maxRecent = 30;

function remember(path: string, body: unknown) {
  recent.delete(path);
  recent.set(path, body);
  if (recent.size > maxRecent) recent.delete(recent.keys().next().value!);
}

/** Drops all remembered responses, so that the next user who signs in doesn't see them. */
export const forgetResponses = () => recent.clear();

const noLeader = ['no_leader', 'not_leader'];
const temporary = [...noLeader, 'unavailable', 'unknown', 'busy'];
const withoutQuery = (path = '') => path.split('?')[0];

/**
 * Keeps the response of a GET route up to date. The path may change, or be undefined to watch nothing. If only the
 * query changes, the old data stays until the new data arrives, so that tables don't flicker.
 */
export function watch<T>(getPath: () => string | undefined): Live<T> {
  const live = new Live<T>();
  const path = $derived(getPath());
  let previous: string | undefined;

  function receive(path: string, message: Message) {
    const code = message.Error?.Code ?? '';
    if (!message.Stale && !noLeader.includes(code)) unconfirmed.delete(path);
    else if (!unconfirmed.has(path)) unconfirmed.set(path, Date.now());

    live.error = message.Error && new ApiError(message.Error.Code, message.Error.Message);
    if (temporary.includes(code)) return;
    live.data = message.Body as T;
    remember(path, message.Body);
  }

  $effect(() => {
    const current = path;
    return untrack(() => {
      if (withoutQuery(current) !== withoutQuery(previous)) live.data = recent.get(current ?? '') as T;
      live.error = undefined;
      previous = current;
      if (current === undefined) return;
      const cancel = socket.subscribe({ path: () => current, receive: (message) => receive(current, message) });
      return () => {
        cancel();
        unconfirmed.delete(current);
      };
    });
  });
  return live;
}

export interface StreamHandlers<T> {
  /** Called again after each reconnect. It should return a path that resumes after the last line. */
  path(): string;
  lines(lines: T[]): void;
  end(error?: ApiError): void;
}

/** Follows a route that responds with one JSON value per line. It returns a function that stops following. */
export function stream<T>(handlers: StreamHandlers<T>): () => void {
  return untrack(() =>
    socket.subscribe({
      path: handlers.path,
      stream: true,
      receive({ Lines, End, Error }) {
        if (Lines) handlers.lines(Lines as T[]);
        if (End || Error) handlers.end(Error && new ApiError(Error.Code, Error.Message));
      },
    }),
  );
}
