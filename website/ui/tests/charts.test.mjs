import assert from 'node:assert/strict';
import http from 'node:http';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';
import { exec, helloImage } from './harness/programs.mjs';

let cluster;
before(async () => {
  cluster = await startCluster();
  await cluster.addClient('', ['-edge']);
  await cluster.nodesReady(1);
  await cluster.run(`task "shop" {
  image = "${await helloImage()}"
  args  = ["-memory", "200", "-health", "500"]
  env   = { CURRENCY = "EUR" }
  resources { memory = 64 }
  port "http" { to = 8080 }
  route "shop.test" { tls = "off" }
}`);
});
after(() => cluster?.stop());

async function visit(path) {
  const [{ Edges }] = await cluster.api('/v1/routes');
  const options = { host: Edges[0].Address, port: Edges[0].HTTPPort, path, headers: { Host: 'shop.test' } };
  return new Promise((resolve, reject) => http.get(options, (r) => resolve(r.resume().statusCode)).on('error', reject));
}

test('the peak is that of the period, not of the last sample', async (t) => {
  const page = await open(t, cluster, '/ui/routes');
  const Points = [10, 60, 20].map((mib, i) => ({ At: 1000 + 10 * i, Memory: mib, MemoryPeak: mib }));
  const Body = { From: 900, To: 1020, Step: 10, Usage: [{ Task: 'shop', Points }] };
  await page.routeWebSocket('**/v1/watch', (browser) => {
    const agent = browser.connectToServer();
    browser.onMessage((message) => {
      const { Sub, Path } = JSON.parse(message);
      if (Path?.startsWith('/v1/jobs/shop/charts')) browser.send(JSON.stringify({ Sub, Body }));
      else agent.send(message);
    });
  });
  await page.goto(`${cluster.server.url}/ui/jobs/shop/charts`);
  await page.getByText('Peak 60 MiB in this period').waitFor();
  await page.getByText('Average 20 MiB').waitFor();
});

test('charts show traffic, usage and a kill, and name what is missing', async (t) => {
  await eventually('the route answers', async () => (await visit('/healthz')) === 500);
  const { stdout } = await exec('docker', ['ps', '-q', '--filter', `label=cube.cluster=${cluster.id}`]);
  await exec('docker', ['kill', '-s', 'USR1', stdout.trim()]);
  const visitors = setInterval(() => visit('/healthz?token=hush').catch(() => {}), 500);
  t.after(() => clearInterval(visitors));

  const page = await open(t, cluster, '/ui/routes');
  const chart = (name, text) => page.getByRole('figure', { name }).getByRole('img', { name: text });
  await page.getByRole('link', { name: 'Charts' }).click();
  await chart('Requests of shop.test', /Errors \(5xx\): [^,]*[1-9]/).waitFor();
  await page.getByText(/Errors \(5xx\) [1-9]\d* in this period/).waitFor();
  await chart('Latency of shop.test', /Median: \d/).waitFor();
  await chart('Memory of shop', /Limit: 64 MiB/).waitFor();
  const marks = page.getByRole('list', { name: 'Deployments and kills' });
  await marks.getByText('shop ran out of memory (limit 64 MiB)').waitFor();
  await marks.getByText('shop: version 1').waitFor();
  await checkPage(page, 'charts-job');

  await page.getByRole('button', { name: '24 hours' }).click();
  assert.match(page.url(), /last=24h/);
  await page.reload();
  await chart('Memory of shop', /Limit: 64 MiB/).hover({ position: { x: 100, y: 80 } });
  await page.getByRole('figure', { name: 'Memory of shop' }).getByText('Peak no data').waitFor();

  await page.getByRole('link', { name: 'Overview' }).click();
  const site = page.getByRole('table', { name: 'Sites' }).getByRole('row', { name: /http:..shop.test.*Version 1/ });
  await site.getByText(/[1-9].*\/min/).waitFor();
  await checkPage(page, 'overview-sites');
  await site.getByRole('link', { name: '%' }).click();
  await page.getByRole('table', { name: 'Most failing paths' }).getByText('GET shop.test/healthz').waitFor();
  await page.getByText(/\d+ errors? on 1 path/).waitFor();
  await checkPage(page, 'requests');
  const paths = await cluster.cube('route', 'paths', 'shop');
  assert.match(paths, /^GET shop.test\/healthz +\d+ /m);
  assert.doesNotMatch(paths, /hush|:id/);
  await page.getByRole('link', { name: 'Variables' }).click();
  await page.getByRole('row', { name: 'CURRENCY EUR' }).waitFor();
  await checkPage(page, 'variables');

  await page.goto(`${cluster.server.url}/ui/nodes/n1`);
  await chart('CPU of the machine', /Total: \d+ core/).waitFor();
  await checkPage(page, 'charts-node');
  await cluster.clients[0].kill();
  await page.getByText('No answer from n1.').waitFor();
  await page.goto(`${cluster.server.url}/ui/jobs/shop/logs?last=1h`);
  await page.getByText('No answer from node n1, so its lines are missing').waitFor();
});
