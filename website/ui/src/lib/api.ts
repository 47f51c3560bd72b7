// Single requests to the HTTP API. Data that should stay up to date comes from live.svelte.ts instead.
import { askConsent, consentHeaders } from './consent.svelte';
import type { Code, Error as ErrorBody, ErrorDetail, Loss } from './schema';
import { session } from './session.svelte';

/** An error response from the API. The code "unreachable" means that there was no response. */
export class ApiError extends Error {
  constructor(
    readonly code: Code | 'unreachable',
    message: string,
    readonly details: ErrorDetail[] = [],
    readonly losses: Loss[] = [],
  ) {
    super(message);
  }

  /** Whether the error says nothing about the request, so that the same one may succeed later. */
  get temporary(): boolean {
    return ['unreachable', 'no_leader', 'not_leader', 'unavailable', 'unknown', 'busy'].includes(this.code);
  }
}

// This is longer than a server waits for a leader, so that the server's own explanation arrives first.
const timeoutMs = 30_000;

/** Sends a request and returns the decoded response. It throws an ApiError on failure. */
export async function request<T>(method: string, path: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  const text = await withConsent((accepted) => {
    const timeout = AbortSignal.timeout(timeoutMs);
    return send(method, path, body, accepted, signal ? AbortSignal.any([signal, timeout]) : timeout);
  });
  return text ? JSON.parse(text) : (undefined as T);
}

/** Like request, but has no time limit and returns the response as text. A Blob is sent as it is. */
export const slowRequest = (method: string, path: string, body?: unknown, signal?: AbortSignal) =>
  withConsent((accepted) => send(method, path, body, accepted, signal));

/** Repeats a write that would lose data, once the user has accepted each loss. */
async function withConsent(attempt: (accepted: Loss[]) => Promise<string>, accepted: Loss[] = []): Promise<string> {
  try {
    return await attempt(accepted);
  } catch (e) {
    if (!(e instanceof ApiError) || e.code !== 'data_loss' || e.losses.length === 0) throw e;
    if (!(await askConsent(e.losses))) throw new ApiError(e.code, 'nothing was changed, because data would be at risk');
    return withConsent(attempt, [...accepted, ...e.losses]);
  }
}

async function send(method: string, path: string, body: unknown, accepted: Loss[], signal?: AbortSignal) {
  let response: Response;
  let text: string;
  try {
    response = await fetch(path, {
      method,
      headers: {
        Authorization: `Bearer ${session.token}`,
        'Content-Type': 'application/json',
        ...consentHeaders(accepted),
      },
      body: body instanceof Blob ? body : JSON.stringify(body),
      signal,
    });
    text = await response.text();
  } catch {
    throw new ApiError('unreachable', 'the agent did not respond');
  }
  if (response.ok) return text;
  if (response.status === 401) session.expire();
  throw parseError(response, text);
}

function parseError(response: Response, text: string): ApiError {
  try {
    const e: ErrorBody = JSON.parse(text);
    return new ApiError(e.Code, e.Message, e.Details, e.Losses);
  } catch {
    return new ApiError('unavailable', `unexpected response with status ${response.status}`); // from a proxy
  }
}

export const get = <T>(path: string, signal?: AbortSignal) => request<T>('GET', path, undefined, signal);
/** To send a body, name its type from the schema, so that its fields are checked. */
export const post = <T, Body = never>(path: string, body?: NoInfer<Body>, signal?: AbortSignal) =>
  request<T>('POST', path, body ?? {}, signal);

/** Escapes a name for use in a path. The colon after a namespace stays readable. */
export const segment = (name: string) => encodeURIComponent(name).replaceAll('%3A', ':');

/** Appends query parameters to a path, omitting those without a value. */
export function withQuery(path: string, parameters: Record<string, string | number | boolean | undefined>): string {
  const query = new URLSearchParams();
  for (const [key, value] of Object.entries(parameters)) {
    if (value !== undefined && value !== '' && value !== false) query.set(key, String(value));
  }
  return query.size > 0 ? `${path}?${query}` : path;
}
