// The tab's token. It is kept in sessionStorage rather than a cookie, because browsers send a host's cookies to all of
// its ports, including those of tasks.
const storageKey = 'cube.token';

class Session {
  /** Empty if nobody is signed in. */
  token = $state(sessionStorage.getItem(storageKey) ?? '');

  /** Forgets a token that the server no longer accepts. */
  expire() {
    sessionStorage.removeItem(storageKey);
    this.token = '';
  }
}

export const session = new Session();
