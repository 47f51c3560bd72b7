// What a tab does when the leader, its own server or the network goes away.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { after, before, test } from 'node:test';
import { checkPage, loaded, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';

let cluster;
before(async () => (cluster = await startCluster({ servers: 3 })));
after(() => cluster?.stop());

/** Adds a route, and retries while the servers are electing a leader. */
const addRoute = (name) =>
  eventually(`${name} is submitted`, () =>
    cluster.submit(`task "${name}" {\n image = "x"\n count = 0\n port "http" {}\n route "${name}.test" {}\n}`),
  );
const route = (page, name) => page.getByRole('rowheader', { name: `${name}.test` });
const freshness = (page, state) => page.getByRole('banner').getByText(state, { exact: true });

async function follower() {
  const leader = await eventually('there is a leader', () => cluster.leader());
  return cluster.servers.find((s) => s !== leader);
}

/** Counts a page's WebSockets, and its API requests including subscriptions. */
function countRequests(page) {
  const count = { requests: 0, sockets: 0 };
  page.on('request', (request) => (count.requests += Number(request.url().includes('/v1/'))));
  page.on('websocket', (socket) => {
    count.sockets++;
    socket.on('framesent', () => count.requests++);
  });
  return count;
}

test('a remembered page is not called live while its data is late', async (t) => {
  await addRoute('remembered');
  const page = await open(t, cluster, '/ui/sim');
  let late;
  await page.routeWebSocket('**/v1/watch', (browser) => {
    const agent = browser.connectToServer();
    browser.onMessage((message) => (late ? late.push(() => agent.send(message)) : agent.send(message)));
  });
  await page.goto(new URL('/ui/routes', page.url()).href);
  await route(page, 'remembered').waitFor();
  await page.getByRole('banner').getByRole('link', { name: 'Jobs' }).click();
  await route(page, 'remembered').waitFor({ state: 'detached' });

  late = [];
  await page.goBack();
  await route(page, 'remembered').waitFor();
  await freshness(page, 'stale').waitFor();
  await page.getByText('Waiting for current data').waitFor();

  late.forEach((send) => send());
  late = undefined;
  await freshness(page, 'live').waitFor();
});

test('ten tabs stay live with one socket each', async (t) => {
  const first = await open(t, cluster, '/ui/routes');
  const tabs = [first];
  while (tabs.length < 10) {
    const page = await first.context().newPage();
    const count = countRequests(page);
    const start = Date.now();
    await page.goto(first.url());
    await loaded(page);
    assert.equal(count.sockets, 1);
    if (tabs.push(page) === 10) t.diagnostic(`the tenth tab loaded in ${Date.now() - start} ms`);
  }
  await addRoute('tabs');
  for (const page of tabs) await route(page, 'tabs').waitFor();
});

test('an offline tab keeps its data and catches up', async (t) => {
  await addRoute('before');
  const routes = await open(t, cluster, '/ui/routes');
  await route(routes, 'before').waitFor();

  await routes.context().setOffline(true);
  await routes.getByText(/Disconnected\.\s+Showing data as of/).waitFor();
  await addRoute('meanwhile');
  await checkPage(routes, 'disconnected');
  await routes.getByText(/\(([3-5]\ds|\dm) ago\)/).waitFor(); // long enough for the retries to back off
  assert.equal(await route(routes, 'before').count(), 1);
  assert.equal(await route(routes, 'meanwhile').count(), 0);

  await routes.context().setOffline(false);
  await route(routes, 'meanwhile').waitFor();
  const caughtUp = await routes.getByRole('main').innerText();
  await routes.reload();
  await loaded(routes);
  assert.equal(await routes.getByRole('main').innerText(), caughtUp);
});

test('an offline tab disables writes', async (t) => {
  await addRoute('guarded');
  const page = await open(t, cluster, '/ui/jobs/guarded');
  for (const offline of [false, true, false]) {
    await page.context().setOffline(offline);
    await page.getByRole('button', { name: 'Stop', exact: true, disabled: offline }).waitFor();
  }
});

test('foreign origins and hosts get nowhere', async (t) => {
  const status = async (method, path, headers) => {
    const request = http.request(cluster.server.url + path, { method, headers, agent: false }).end();
    const [response] = await Promise.race([once(request, 'response'), once(request, 'upgrade')]);
    response.socket.destroy();
    return response.statusCode;
  };
  const upgrade = {
    Connection: 'Upgrade',
    Upgrade: 'websocket',
    'Sec-WebSocket-Version': '13',
    'Sec-WebSocket-Key': btoa('0123456789abcdef'),
  };
  const token = { Authorization: `Bearer ${cluster.adminToken}` };
  assert.equal(await status('GET', '/v1/watch', { ...upgrade, Origin: cluster.server.url }), 101);
  for (const foreign of [
    { Origin: 'http://evil.test' },
    { Origin: `http://${cluster.server.address}:8080` }, // a task on the same machine
    { Origin: 'http://evil.test:5555', Host: 'evil.test:5555' }, // DNS rebinding
  ]) {
    for (const [method, path, headers] of [
      ['GET', '/v1/watch', upgrade],
      ['GET', '/v1/allocations/0000/exec', upgrade],
      ['POST', '/v1/jobs/before/stop', token],
    ]) {
      assert.equal(await status(method, path, { ...headers, ...foreign }), 403, `${path} from ${foreign.Origin}`);
    }
  }

  // A real browser must fail too, even if the foreign page has a valid token.
  const task = http.createServer((_, response) => response.end('a task')).listen(0, cluster.server.address);
  await once(task, 'listening');
  t.after(() => task.close());
  const page = await open(t, cluster, '/', {
    agent: { url: `http://${cluster.server.address}:${task.address().port}` },
  });
  const outcome = await page.evaluate(
    (url) =>
      new Promise((resolve) => {
        const socket = new WebSocket(url);
        socket.onopen = socket.onerror = (event) => resolve(event.type);
      }),
    `ws://${cluster.server.address}:5555/v1/watch`,
  );
  assert.equal(outcome, 'error');

  for (const path of ['/ui/', '/ui/jobs/web/logs', '/ui/exec/0000', '/ui/nothing', '/docs']) {
    const policy = (await fetch(cluster.server.url + path)).headers.get('Content-Security-Policy');
    assert.match(policy, /default-src 'none'.*script-src 'self';/, path);
  }
});

test('a tab survives the loss of the leader, of the quorum and of its own server', async (t) => {
  const agent = await follower();
  const page = await open(t, cluster, '/ui/events', { agent });
  const count = countRequests(page);
  await page.goto(`${agent.url}/ui/routes`);
  await loaded(page);
  Object.assign(count, { requests: 0, sockets: 0 });

  const leader = await eventually('there is a leader', () => cluster.leader());
  assert.notEqual(leader, agent);
  await leader.kill();
  await addRoute('elected');
  await route(page, 'elected').waitFor();
  await freshness(page, 'live').waitFor();
  assert.ok(count.requests <= 5 && count.sockets === 0, JSON.stringify(count));

  const other = cluster.servers.find((s) => s.running && s !== agent);
  await other.kill();
  const missing = [leader.name, other.name].sort().join(', ');
  await page.getByText(new RegExp(`Showing data as of .* Not responding: ${missing}`, 's')).waitFor();
  await checkPage(page, 'no-leader');
  await page.reload();
  await route(page, 'elected').waitFor();
  await freshness(page, 'stale').waitFor();
  await page.getByRole('row', { name: /elected.test .* unknown/ }).waitFor();

  await agent.kill();
  await page.getByText('Disconnected.').waitFor();
  assert.equal(await route(page, 'elected').count(), 1);

  await Promise.all(cluster.servers.map((s) => s.start()));
  await addRoute('restarted');
  await route(page, 'restarted').waitFor();
  await freshness(page, 'live').waitFor();
});
