// Live data for components. Subscriptions end when their component is destroyed.
import { untrack } from 'svelte';
import { SvelteMap } from 'svelte/reactivity';
import { ApiError } from './api';
import type { SubscriptionMessage } from './schema';
import { socket } from './socket.svelte';

/** The latest response of a route. Temporary errors don't clear the data. */
export class Live<T> {
  data = $state.raw<T>();
  error = $state<ApiError>();
}

/** Data on screen that may be out of date: when it was last known to be right, and why there is nothing newer. */
interface Outdated {
  asOf: number;
  why: string;
}

/** The paths on screen whose data no leader has confirmed. */
export const unconfirmed = new SvelteMap<string, Outdated>();

// Remembered data gets this long to be replaced, so that the usual quick answer causes no flicker.
const graceMs = 1000;

// Recent responses let Back show a page immediately, even while the servers are unreachable.
const recent = new Map<string, { body: unknown; asOf: number }>();
const maxRecent = 30;

function remember(path: string, body: unknown) {
  recent.delete(path);
  recent.set(path, { body, asOf: Date.now() });
  if (recent.size > maxRecent) recent.delete(recent.keys().next().value!);
}

/** Drops all remembered responses, so that the next user who signs in doesn't see them. */
export const forgetResponses = () => recent.clear();

const noLeader = ['no_leader', 'not_leader'];
const withoutQuery = (path = '') => path.split('?')[0];

/**
 * Keeps the response of a GET route up to date. The path may change, or be undefined to watch nothing. If only the
 * query changes, the old data stays until the new data arrives, so that tables don't flicker.
 */
export function watch<T>(getPath: () => string | undefined): Live<T> {
  const live = new Live<T>();
  const path = $derived(getPath());
  let previous: string | undefined;
  let grace = 0;

  function doubt(path: string, why: string, asOf = Date.now()) {
    unconfirmed.set(path, { why, asOf: unconfirmed.get(path)?.asOf ?? asOf });
  }

  /** `remembered` is the time of the data on screen, if this subscription hasn't delivered it. */
  function receive(path: string, message: SubscriptionMessage, remembered?: number) {
    const error = message.Error && new ApiError(message.Error.Code, message.Error.Message);
    clearTimeout(grace);
    if (message.Stale || noLeader.includes(error?.code ?? '')) doubt(path, 'No leader is responding', remembered);
    else if (error?.temporary && live.data !== undefined) doubt(path, error.message, remembered);
    else unconfirmed.delete(path);

    live.error = error;
    if (error?.temporary) return;
    live.data = message.Body as T;
    remember(path, message.Body);
  }

  $effect(() => {
    const current = path;
    return untrack(() => {
      let remembered: number | undefined;
      if (withoutQuery(current) !== withoutQuery(previous)) {
        const old = recent.get(current ?? '');
        live.data = old?.body as T;
        remembered = old?.asOf;
      }
      live.error = undefined;
      previous = current;
      if (current === undefined) return;
      if (live.data !== undefined) {
        grace = window.setTimeout(() => doubt(current, 'Waiting for current data', remembered), graceMs);
      }
      const cancel = socket.subscribe({
        path: () => current,
        receive(message) {
          receive(current, message, remembered);
          remembered = undefined;
        },
      });
      return () => {
        clearTimeout(grace);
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
