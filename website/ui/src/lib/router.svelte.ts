// The current URL as reactive state. Pages keep their filters and tabs in it, so that links, Reload and Back work.
import { segment } from './api';
import type { Problem } from './schema';

const base = '/ui';

class Router {
  #url = $state.raw(new URL(location.href));

  /** The decoded parts of the path after /ui. */
  readonly segments = $derived(this.#url.pathname.slice(base.length).split('/').filter(Boolean).map(decode));
  readonly path = $derived(this.#url.pathname);

  /** Returns a query parameter, or '' if it isn't set. */
  param(key: string): string {
    return this.#url.searchParams.get(key) ?? '';
  }

  params(): [string, string][] {
    return [...this.#url.searchParams];
  }

  /** Returns the current URL with some query parameters changed. Empty values remove a parameter. */
  with(changes: Record<string, string | number | undefined>): string {
    const url = new URL(this.#url);
    for (const [key, value] of Object.entries(changes)) {
      if (value === undefined || value === '') url.searchParams.delete(key);
      else url.searchParams.set(key, String(value));
    }
    return url.pathname + url.search;
  }

  /** Changes query parameters without adding an entry to the history. */
  set(changes: Record<string, string | number | undefined>) {
    history.replaceState(history.state, '', this.with(changes));
    this.#url = new URL(location.href);
  }

  go(href: string) {
    const previous = location.pathname;
    history.pushState(null, '', href);
    this.#url = new URL(location.href);
    if (location.pathname !== previous) scrollTo(0, 0);
  }

  onPopState = () => {
    this.#url = new URL(location.href);
  };

  /** Follows ordinary links within the UI without loading the page again. */
  onClick = (event: MouseEvent) => {
    const link = (event.target as Element).closest('a');
    const modified = event.metaKey || event.ctrlKey || event.shiftKey || event.altKey || event.button !== 0;
    if (!link || modified || event.defaultPrevented || link.hasAttribute('target')) return;
    const href = link.getAttribute('href') ?? '';
    if (!href.startsWith(`${base}/`) || href.startsWith(`${base}/exec/`)) return;
    event.preventDefault();
    this.go(href);
  };
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export const router = new Router();

export const jobURL = (name: string, tab = '') => `${base}/jobs/${segment(name)}${tab && `/${tab}`}`;
export const nodeURL = (name: string) => `${base}/nodes/${segment(name)}`;
export const terminalURL = (instanceID: string) => `${base}/exec/${segment(instanceID)}`;
export const volumeURL = (name: string) => `${base}/volumes/${segment(name)}`;

/** The page that shows the subject of a problem. */
export function problemURL({ Object: type, Name }: Problem): string {
  if (type === 'job') return jobURL(Name);
  if (type === 'node') return nodeURL(Name);
  if (type === 'volume') return `/ui/volumes?search=${encodeURIComponent(Name)}`;
  if (type === 'token') return '/ui/access?tab=tokens';
  if (type === 'namespace') return '/ui/namespaces';
  return type === 'server' ? '/ui/nodes?tab=servers' : '/ui/routes';
}
