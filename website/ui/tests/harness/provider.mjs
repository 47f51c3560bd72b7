// A real OpenID provider. Its login page accepts any name, and only alice is in the group "dev".
import { generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import http from 'node:http';
import Provider from 'oidc-provider';

export const clientSecret = 'the secret of the tests';

class TestProvider {
  /** The redirect URIs of the client "cube". Call rotateKey after a change. */
  redirects = ['http://127.0.0.1/sso/work'];
  #server = http.createServer((request, response) => this.#serve(request, response));
  #oidc;
  #key;
  #kid;

  async listen(port) {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    this.issuer = `http://127.0.0.1:${this.#server.address().port}`;
    this.rotateKey();
  }

  /** Replaces the only signing key. */
  rotateKey() {
    this.#key = generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
    this.#kid = randomUUID();
    this.#oidc = new Provider(this.issuer, {
      clients: [{ client_id: 'cube', client_secret: clientSecret, redirect_uris: this.redirects }],
      jwks: { keys: [{ ...this.#key.export({ format: 'jwk' }), kid: this.#kid }] },
      pkce: { required: () => true },
      features: { devInteractions: { enabled: false } }, // Its pages load fonts from the Internet.
      claims: { email: ['email', 'email_verified'], groups: ['groups'] },
      conformIdTokenClaims: false,
      ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
      findAccount: (_, sub) => ({
        accountId: sub,
        claims: () => ({
          sub,
          email: `${sub}@example.com`,
          email_verified: true,
          groups: [sub === 'alice' ? 'dev' : 'sales'],
        }),
      }),
    });
  }

  /** Returns an ID token such as a CI system gives to a pipeline. */
  idToken(claims) {
    const content = [
      { alg: 'RS256', kid: this.#kid },
      { iss: this.issuer, exp: Math.floor(Date.now() / 1000) + 600, ...claims },
    ]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    return `${content}.${sign('sha256', Buffer.from(content), this.#key).toString('base64url')}`;
  }

  async #serve(request, response) {
    const { pathname, searchParams } = new URL(request.url, this.issuer);
    if (pathname === '/runner' && request.headers.authorization === 'Bearer runner') {
      // As GitHub documents it, except that the URL has the claims.
      const { audience, ...claims } = Object.fromEntries(searchParams);
      return response.end(JSON.stringify({ value: this.idToken({ aud: audience, ...claims }) }));
    }
    if (!pathname.startsWith('/interaction/')) return this.#oidc.callback()(request, response);
    const accountId = searchParams.get('name');
    if (!accountId) {
      return response
        .setHeader('Content-Type', 'text/html')
        .end('<form><label>Account <input name="name"></label></form>');
    }
    const grant = new this.#oidc.Grant({ accountId, clientId: 'cube' });
    grant.addOIDCScope('openid email groups');
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await this.#oidc.interactionFinished(request, response, result).catch((error) => response.end(`${error}`));
  }

  stop() {
    this.#server.close().closeAllConnections();
  }
}

export async function startProvider(port = 0) {
  const provider = new TestProvider();
  await provider.listen(port);
  return provider;
}

/** Fills in the provider's login page. */
export async function logIn(page, name) {
  await page.getByLabel('Account', { exact: true }).fill(name);
  await page.keyboard.press('Enter');
}
