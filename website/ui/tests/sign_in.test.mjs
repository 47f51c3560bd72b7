import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { after, before, test } from 'node:test';
import { checkPage, newContext } from './harness/browser.mjs';
import { eventually, patience, startCluster } from './harness/cluster.mjs';
import { program } from './harness/programs.mjs';

let cluster;
before(async () => (cluster = await startCluster({ clients: 1 })));
after(() => cluster?.stop());

const newLink = async (...args) => (await cluster.cube('ui', '-print', '-for', '10m', ...args)).trim();
const tokenOf = (page) => page.evaluate(() => sessionStorage.getItem('cube.token'));
const isLive = (page) => page.getByRole('banner').getByText('live').waitFor();
const asksToSignIn = (page) => page.getByRole('heading', { name: 'Sign in to Cube' }).waitFor();
const isRevoked = (token) =>
  eventually('the token is revoked', () =>
    cluster.api('/v1/access/whoami', undefined, token).then(
      () => false,
      (error) => error.message.includes('401'),
    ),
  );

async function newTab(context, url) {
  const page = await context.newPage();
  await page.goto(url);
  return page;
}

test('a link signs in once and leaves no trace', async (t) => {
  const context = await newContext(t);
  const link = await newLink('-node', 'n1');
  const code = link.split('=')[1];
  const requested = [];
  context.on('request', (request) => requested.push(request.url()));
  const page = await newTab(context, link);
  await isLive(page);
  assert.equal(page.url(), `${cluster.server.url}/ui/nodes/n1`);
  const history = await (await context.newCDPSession(page)).send('Page.getNavigationHistory');
  assert.ok(![...requested, ...history.entries.map((entry) => entry.url)].some((url) => url.includes(code)));
  assert.deepEqual(await context.cookies(), []);
  assert.ok(!(await page.evaluate(() => JSON.stringify(localStorage))).includes(await tokenOf(page)));
  await page.reload();
  await isLive(page);

  const thief = await newTab(await newContext(t), link);
  await thief.getByRole('alert').getByText('invalid, expired or already used').waitFor();
  assert.equal(await tokenOf(thief), null);
  await checkPage(thief, 'sign-in-used-link');

  await thief.goto(await newLink('-node', 'n1')); // only the part after # changes
  await isLive(thief);
});

test('a colleague types a code, and all tabs follow', async (t) => {
  const context = await newContext(t);
  const waiting = await newTab(context, `${cluster.server.url}/ui/`);
  const page = await newTab(context, `${cluster.server.url}/ui/nodes`);
  await page.getByText('cube ui', { exact: true }).waitFor();
  await checkPage(page, 'sign-in');
  const field = page.getByLabel('With a code');
  await field.fill('aaaa-bbbb-cccc-dddd');
  await field.press('Enter');
  await page.getByRole('alert').waitFor();
  const code = await cluster.cube('access', 'invite', 'bob', '-role', 'viewer', '-browser');
  await page.keyboard.type(code.toUpperCase()); // replaces the wrong code, and ends with a newline
  await page.getByText('Signed in as bob').first().waitFor({ state: 'attached' });
  await isLive(page);
  assert.equal(new URL(page.url()).pathname, '/ui/nodes');
  await isLive(waiting);
  const later = await newTab(context, `${cluster.server.url}/ui/jobs`);
  await isLive(later);

  await cluster.cube('token', 'revoke', 'bob');
  for (const tab of [waiting, page, later]) await tab.getByText('Your session has expired or was revoked').waitFor();
});

test('signing out ends the sessions of all tabs', async (t) => {
  const context = await newContext(t);
  const first = await newTab(context, await newLink());
  await isLive(first);
  const sharing = await newTab(context, `${cluster.server.url}/ui/`);
  await isLive(sharing);
  const second = await newTab(context, await newLink());
  await isLive(second);
  const tokens = [await tokenOf(first), await tokenOf(second)];
  assert.equal(await tokenOf(sharing), tokens[0]);
  assert.notEqual(tokens[0], tokens[1]);

  await first.getByRole('button', { name: 'Account and settings' }).click();
  await first.getByRole('button', { name: 'Sign out' }).click();
  for (const tab of [first, sharing, second]) {
    await tab.getByText('You are signed out').waitFor();
    assert.equal(await tokenOf(tab), null);
  }
  for (const token of tokens) await isRevoked(token);
  await asksToSignIn(await newTab(context, `${cluster.server.url}/ui/`));
});

// This test stops the server, so it has to be the last one.
test('no page is blank while all servers are away', async (t) => {
  const [client] = cluster.clients;
  // The port makes the command act as it does on a machine without a server.
  const env = { ...cluster.env, CUBE_ADDR: `${client.address}:5555`, CUBE_TOKEN: cluster.adminToken };
  const proxy = spawn(await program('.'), ['ui', '-print', '-for', '10m', '-port', '18185'], { env });
  t.after(() => proxy.kill('SIGKILL'));
  const [link] = await once(createInterface(proxy.stdout), 'line', { signal: AbortSignal.timeout(patience) });
  const signedIn = await newTab(await newContext(t), link);
  await isLive(signedIn);
  const visitor = await newTab(await newContext(t), `${client.url}/ui/`);
  await visitor.getByRole('heading', { name: 'This agent is a client' }).waitFor();
  assert.equal(await visitor.getByRole('textbox').count(), 0);

  await cluster.server.kill();
  await signedIn.getByText(/Showing data as of/).waitFor();
  for (const path of ['/ui/', '/ui/jobs', '/ui/nodes']) {
    await signedIn.goto(new URL(path, link).href);
    await signedIn.getByText('Disconnected.').waitFor();
    await signedIn.getByRole('heading', { level: 1 }).waitFor();
  }
  await checkPage(signedIn, 'servers-away');
  await visitor.bringToFront();
  await visitor.reload();
  await visitor.getByText('This client is not connected to a server.').waitFor();
  await checkPage(visitor, 'servers-away-client');
  const stranger = await newTab(await newContext(t), new URL('/ui/', link).href);
  await stranger.getByText('The servers are not responding.').waitFor();

  await cluster.server.start();
  await signedIn.bringToFront();
  await isLive(signedIn);
  const token = await tokenOf(signedIn);
  proxy.kill('SIGINT');
  await isRevoked(token);
});
