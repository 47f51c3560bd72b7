// Single sign-on. The tab leaves for the provider's page, and exchanges what it brings back for a one-time code.
import type { IssuedToken, SSOAttempt, SSOProvider } from './schema';

const storageKey = 'cube.sso';
const timeoutMs = 60_000;

const isCallback = () => location.pathname.startsWith('/ui/sso/');

/** The provider's callback, if 'cube login' has begun the sign-in. The person pastes it into their terminal. */
export const callbackForCLI =
  isCallback() && new URLSearchParams(location.search).get('state')?.startsWith('cli-') ? location.href : '';

export const listProviders = () => call<SSOProvider[]>('');

/** Leaves for the provider's page. */
export async function startSSO(provider: string) {
  const attempt = await call<SSOAttempt>('/start', { Provider: provider, Origin: location.origin, Browser: true });
  const page = location.pathname + location.search;
  sessionStorage.setItem(storageKey, JSON.stringify({ verifier: attempt.Verifier, page }));
  location.assign(attempt.URL);
}

/** If the tab has just come back from a provider, this restores the page that it had left, and returns the code. */
export function finishSSO(): Promise<string> | undefined {
  if (!isCallback() || callbackForCLI) return;
  const callback = location.href;
  const { verifier = '', page = '/ui/' } = JSON.parse(sessionStorage.getItem(storageKey) ?? '{}');
  sessionStorage.removeItem(storageKey);
  history.replaceState(null, '', page);
  return call<IssuedToken>('/finish', { Verifier: verifier, Callback: callback }).then((code) => code.Secret);
}

/** Sends no token, unlike the functions in api.ts. */
async function call<T>(path: string, body?: object): Promise<T> {
  const response = await fetch(`/v1/access/sso${path}`, {
    method: body ? 'POST' : 'GET',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  }).catch(() => undefined);
  const answer = await response?.json().catch(() => undefined);
  if (!response?.ok || !answer) throw new Error(answer?.Message ?? 'no server has responded');
  return answer;
}
