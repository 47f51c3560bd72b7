// The tab's token. It is kept in sessionStorage rather than a cookie, because browsers send a host's cookies to all of
// its ports, including those of tasks. Tabs share it over a BroadcastChannel, which is limited to the same port.
import type { Error as ErrorBody, IssuedToken } from './schema';
import { finishSSO } from './sso';
import { toast } from './toast.svelte';

const storageKey = 'cube.token';
const answerMs = 250; // how long a new tab waits for the others before it shows the sign-in page
const timeoutMs = 30_000;

type TabMessage = { type: 'ask' } | { type: 'offer' | 'expired' | 'signed-out'; token: string };

class Session {
  /** Empty if nobody is signed in. */
  token = $state(sessionStorage.getItem(storageKey) ?? '');
  /** True while the tab may be about to get a token without the user's help. */
  pending = $state(false);
  /** Why the tab no longer has a token. "not-revoked" means that no server has confirmed the sign-out. */
  ended = $state<'expired' | 'signed-out' | 'not-revoked'>();
  /** Why the latest code was not accepted. */
  error = $state('');
  /** Why single sign-on has failed. */
  ssoError = $state('');

  #tabs = new BroadcastChannel('cube.session');
  #dropped = new Set<string>(); // A slow tab may still offer these.

  constructor() {
    this.#tabs.onmessage = (event) => this.#receive(event.data);
    // Pasting a link into a tab that shows the same page doesn't load the page again.
    addEventListener('hashchange', () => this.#followLink());
    if (!this.#returnFromProvider() && !this.#followLink() && !this.token) this.#askTabs();
  }

  /** Exchanges a one-time code for a token. If that fails, it sets error. */
  async signIn(code: string) {
    this.error = '';
    try {
      const response = await send('/v1/access/sign-in', code.replace(/[^a-z0-9]/gi, ''));
      const body: IssuedToken & ErrorBody = await response.json();
      if (response.ok) {
        this.#use(body.Secret);
        this.#tell({ type: 'offer', token: body.Secret });
        toast(`Signed in as ${body.Name}`); // A link from someone else could sign the user in under another name.
      } else {
        this.error = response.status === 401 ? 'this code is invalid, expired or already used' : body.Message;
      }
    } catch {
      this.error = 'no server has responded';
    }
  }

  /** Revokes the token, and signs out all other tabs. */
  async signOut() {
    this.#tell({ type: 'signed-out', token: this.token });
    await this.#revoke();
  }

  /** Forgets a token that the server no longer accepts. */
  expire() {
    if (!this.token) return;
    this.#tell({ type: 'expired', token: this.token });
    this.#drop('expired');
    this.#askTabs(); // One of them may have signed in more recently.
  }

  /** Signs in with the code in the URL, and reports whether there was one. */
  #followLink(): boolean {
    const code = new URLSearchParams(location.hash.slice(1)).get('code');
    if (code === null) return false;
    history.replaceState(history.state, '', location.pathname + location.search);
    this.pending = true;
    this.signIn(code).then(() => {
      this.pending = false;
      if (!this.token) this.#askTabs();
      else if (this.error) toast('This link is no longer valid. Your current session is still active.');
    });
    return true;
  }

  /** Completes single sign-on, and reports whether the URL was a provider's callback. */
  #returnFromProvider(): boolean {
    const code = finishSSO();
    if (!code) return false;
    this.pending = true;
    code
      .then((code) => this.signIn(code))
      .catch((error) => (this.ssoError = error.message))
      .finally(() => (this.pending = false));
    return true;
  }

  #askTabs() {
    this.pending = true;
    this.#tell({ type: 'ask' });
    setTimeout(() => (this.pending = false), answerMs);
  }

  #receive(message: TabMessage) {
    if (!this.token) {
      if (message.type === 'offer' && !this.#dropped.has(message.token)) this.#use(message.token);
    } else if (message.type === 'ask') {
      this.#tell({ type: 'offer', token: this.token });
    } else if (message.type === 'expired' && message.token === this.token) {
      this.#drop('expired');
      this.#askTabs();
    } else if (message.type === 'signed-out') {
      // Each run of `cube ui` gives its tab a new token, which only that tab can revoke.
      if (message.token === this.token) this.#drop('signed-out');
      else this.#revoke();
    }
  }

  #tell(message: TabMessage) {
    this.#tabs.postMessage(message);
  }

  async #revoke() {
    const token = this.token;
    this.#drop('signed-out');
    const response = await send('/v1/access/logout', token).catch(() => undefined);
    if (!response?.ok && response?.status !== 401) this.ended = 'not-revoked';
  }

  #use(token: string) {
    sessionStorage.setItem(storageKey, token);
    this.token = token;
    this.pending = false;
    this.ended = undefined;
    this.error = '';
    this.ssoError = '';
  }

  #drop(reason: 'expired' | 'signed-out') {
    this.#dropped.add(this.token);
    sessionStorage.removeItem(storageKey);
    this.token = '';
    this.ended = reason;
  }
}

/** Posts with a credential of its own, unlike the functions in api.ts. The request survives closing the tab. */
function send(path: string, credential: string) {
  const headers = { Authorization: `Bearer ${credential}` };
  return fetch(path, { method: 'POST', headers, keepalive: true, signal: AbortSignal.timeout(timeoutMs) });
}

export const session = new Session();
