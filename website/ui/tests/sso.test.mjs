// Tokens that fail, the passing of time and a change of leader are tested in internal/test/cubetest/sso_test.go.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { checkPage, newContext } from './harness/browser.mjs';
import { eventually, patience, startCluster } from './harness/cluster.mjs';
import { exec, program, pushHello } from './harness/programs.mjs';
import { clientSecret, logIn, startProvider } from './harness/provider.mjs';

const loginPort = '18186';
let provider, cluster, home, root;

before(async () => {
  provider = await startProvider();
  home = await fs.mkdtemp(path.join(os.tmpdir(), 'cube-sso-'));
  const settings = `
    oidc "work" {
      issuer        = "${provider.issuer}"
      client_id     = "cube"
      client_secret = "${clientSecret}"
    }
    oidc "github" {
      issuer   = "${provider.issuer}"
      audience = "cube.test"
    }`;
  cluster = await startCluster({ clients: 1 });
  provider.redirects = [`${cluster.server.url}/ui/sso/work`, `http://127.0.0.1:${loginPort}/sso/work`];
  provider.rotateKey();
  await cluster.applySettings(settings);
  root = (await cluster.cube('operator', 'trust', 'status', '-t', '{{.RootPin}}')).trim();
  await cluster.cube('access', 'grant', 'work:groups=dev', 'developer', '-namespace', 'shop');
});

after(async () => {
  provider?.stop();
  await cluster?.stop();
  await fs.rm(home, { recursive: true });
});

const binary = await program('.');

/** Runs the CLI with a home directory of its own. */
function cube(args, env = {}) {
  env = { XDG_CONFIG_HOME: home, CUBE_ADDR: `${cluster.server.address}:5556`, ...env };
  return exec(binary, args, { env, cwd: cluster.dir, timeout: 3 * patience });
}

/** Waits until a stream has printed something that matches, and returns that. */
function printed(stream, pattern) {
  let text = '';
  stream.on('data', (more) => (text += more));
  return eventually(`the command prints ${pattern}`, () => text.match(pattern)?.[0]);
}

async function leaveForProvider(t, url = '/ui/') {
  const page = await (await newContext(t)).newPage();
  await page.goto(cluster.server.url + url);
  await page.getByRole('button', { name: 'Sign in with work' }).click();
  return page;
}

const isLive = (page) => page.getByRole('banner').getByText('live').waitFor();
const tokenOf = (page) => page.evaluate(() => sessionStorage.getItem('cube.token'));

test('a member of the group gets its role, and returns to the same page', async (t) => {
  const page = await leaveForProvider(t, '/ui/jobs');
  await logIn(page, 'alice');
  await isLive(page);
  await page.getByRole('heading', { level: 1, name: 'Jobs' }).waitFor();
  assert.equal(page.url(), `${cluster.server.url}/ui/jobs`);
  assert.deepEqual(await page.context().cookies(cluster.server.url), []);
  const me = await cluster.api('/v1/access/whoami', undefined, await tokenOf(page));
  assert.deepEqual(
    me.Grants.map((g) => `${g.Role} ${g.Namespace}`),
    ['developer shop'],
  );
  assert.match(await cluster.cube('audit', '-who', 'work:alice@example.com'), /access.sso.finish/);
});

test('others are told which grant they lack', async (t) => {
  const page = await leaveForProvider(t);
  await logIn(page, 'bob');
  await page.getByRole('alert').getByText('cube access grant work:bob@example.com viewer').waitFor();
  const button = page.getByRole('button', { name: 'Sign in with work' });
  await button.waitFor();
  await checkPage(page, 'sso-no-grant');
  await cluster.cube('access', 'grant', 'work:bob@example.com', 'viewer');
  await button.click();
  await isLive(page);
});

test('a callback only works in the browser that has asked for it', async (t) => {
  const page = await leaveForProvider(t);
  await page.route('**/sso/finish', (route) => route.abort());
  const finishing = page.waitForRequest('**/sso/finish');
  await logIn(page, 'alice');
  const own = (await finishing).postDataJSON();

  const other = await leaveForProvider(t);
  await other.getByLabel('Account', { exact: true }).waitFor();
  for (const situation of ['with an attempt of its own', 'without one']) {
    await other.goto(own.Callback);
    await other.getByRole('alert').getByText('started somewhere else').waitFor();
    assert.equal(await tokenOf(other), null, situation);
  }
  await cluster.api('/v1/access/sso/finish', own);
  await assert.rejects(cluster.api('/v1/access/sso/finish', own), /invalid_grant/);
});

test('a pipeline deploys from main without a stored key', async () => {
  await cluster.cube('access', 'grant', 'github:repository_id=42,ref=refs/heads/main', 'ci', '-namespace', 'shop');
  await cluster.write('web.hcl', `task "web" {\n image = "${await pushHello(cluster, 'shop')}"\n count = 0\n}\n`);
  const deploy = (env) => cube(['run', '-detach', '-namespace', 'shop', 'web.hcl'], { CUBE_ROOT: root, ...env });
  const main = { sub: 'repo:acme/shop', repository_id: '42', ref: 'refs/heads/main' };
  await deploy({
    CUBE_AUDIENCE: 'cube.test',
    ACTIONS_ID_TOKEN_REQUEST_URL: `${provider.issuer}/runner?${new URLSearchParams(main)}`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'runner',
  });
  assert.match(await cluster.cube('audit', '-action', 'job.submit'), /github:sub=repo:acme\/shop/);
  const CUBE_ID_TOKEN = provider.idToken({ ...main, aud: 'cube.test', ref: 'refs/heads/other' });
  await assert.rejects(deploy({ CUBE_ID_TOKEN }), /no grant matches/);
  await assert.rejects(deploy({ CUBE_ID_TOKEN, CUBE_ROOT: '0'.repeat(26) }), /cluster/);
});

test('the CLI signs in after a key rotation, and a revocation ends its shell', async (t) => {
  provider.rotateKey();
  await cluster.cube('access', 'grant', 'work:groups=dev', 'operator', '-namespace', 'default');
  const login = cube(['login', '-sso', '-root', root, '-port', loginPort, cluster.server.address]);
  const link = printed(login.child.stderr, /http\S+\n/);
  const page = await (await newContext(t)).newPage();
  await page.goto(await link);
  assert.equal((await fetch(`http://127.0.0.1:${loginPort}/sso/work?code=forged`)).status, 403);
  await logIn(page, 'alice');
  assert.match((await login).stdout, /as work:alice@example.com .*developer in namespace shop/);

  await cluster.run(
    `task "idle" {\n driver = "raw_exec"\n command = "sleep"\n args = ["600"]\n update { min_healthy_time = "0s" }\n}\n`,
  );
  const shell = cube(['exec', 'idle', '--', 'sh', '-c', 'echo open; sleep 600']);
  const ended = assert.rejects(shell, { code: 125, killed: false });
  await printed(shell.child.stdout, /open/);
  await cluster.cube('access', 'revoke', 'work:groups=dev', 'operator');
  await ended;
});

test('with the provider down, a server starts and logins keep working', async (t) => {
  provider.stop();
  await cluster.server.kill();
  await cluster.server.start();
  await eventually('the login works', async () => (await cube(['access', 'whoami'])).stdout.includes('work:alice'));
  const page = await leaveForProvider(t);
  await page.getByRole('alert').getByText('is unavailable').waitFor();
  await page
    .getByLabel('With a code')
    .fill(await cluster.cube('access', 'invite', 'eve', '-role', 'viewer', '-browser'));
  await page.keyboard.press('Enter');
  await isLive(page);
});

test('removing the provider ends its roles', async () => {
  await cluster.applySettings('# No provider is left.', '-accept-loss', 'oidc/work', '-accept-loss', 'oidc/github');
  await eventually('no role is left', async () => (await cube(['access', 'whoami'])).stdout.includes('no roles'));
});
