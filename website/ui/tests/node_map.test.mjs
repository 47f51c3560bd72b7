// The map and the what-if picture of clusters that are too large to show node by node.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';
import { addSimulatedNodes } from './harness/fleet.mjs';

const task = (name, count, memory, scheduler) => `task "${name}" {
  driver    = "fake"
  image     = "none"
  count     = ${count}
  scheduler = "${scheduler}"

  resources {
    cpu    = 0.1
    memory = ${memory}
  }
}
`;

let cluster;
const fleets = [];
before(async () => {
  cluster = await startCluster();
  fleets.push(await addSimulatedNodes(cluster, 40, { datacenter: 'berlin' }));
  fleets.push(await addSimulatedNodes(cluster, 24, { datacenter: 'paris', first: 40 }));
  await cluster.submit(task('cache', 7, 2500, 'binpack') + task('web', 150, 900, 'spread'));
  await eventually('all instances are running', async () => (await cluster.api('/v1/status')).Phases.Running === 157);
});
after(async () => {
  await Promise.all(fleets.map((fleet) => fleet.kill()));
  await cluster?.stop();
});

const selection = (page) => page.getByRole('application').getByRole('status');

/** Returns the color that the canvas has near the top of the selected node. */
const selectedColor = (page) =>
  page.evaluate(() => {
    const { offsetLeft, offsetTop, offsetWidth } = document.querySelector('.cursor');
    const context = document.querySelector('canvas').getContext('2d');
    const [red, green, blue] = context.getImageData(
      offsetLeft + offsetWidth / 2,
      offsetTop + offsetWidth / 8,
      1,
      1,
    ).data;
    return `rgb(${red}, ${green}, ${blue})`;
  });

async function assertColor(page, label) {
  const swatch = page.getByRole('list', { name: 'Legend' }).getByRole('listitem').filter({ hasText: label });
  const color = await swatch.locator('svg').evaluate((svg) => getComputedStyle(svg).backgroundColor);
  await eventually(`the node has the color for "${label}"`, async () => (await selectedColor(page)) === color);
}

test('the map outlines the nodes of a job and follows placements', async (t) => {
  const page = await open(t, cluster, '/ui/nodes');
  await page.getByRole('application').getByText('paris 24 nodes').waitFor();
  await checkPage(page, 'nodes-medium');

  await page.getByLabel('Outline job').fill('nothing');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('not found').waitFor();
  await page.getByLabel('Outline job').fill('cac');
  await page.locator('datalist option[value="cache"]').waitFor({ state: 'attached' });
  await page.getByLabel('Outline job').fill('cache');
  await page.keyboard.press('Enter');
  const nodesOfCache = async () => {
    const instances = await cluster.api('/v1/jobs/cache/allocations');
    return new Set(instances.map((a) => a.NodeID)).size;
  };
  const before = await nodesOfCache();
  await page.getByText(`cache is on ${before} nodes`).waitFor();
  assert.equal(await page.getByRole('alert').count(), 0);

  await cluster.cube('task', 'scale', '-detach', 'cache', '20');
  await eventually('the map shows the new instances', async () => {
    const now = await nodesOfCache();
    return now > before && (await page.getByText(`cache is on ${now} nodes`).isVisible());
  });
  await checkPage(page, 'nodes-outline');
});

test('the what-if picture shows at most 20 nodes and sums up the rest', async (t) => {
  const down = fleets[0].names.slice(0, 16);
  const simulation = await cluster.api('/v1/simulate', { Changes: down.map((NodeDown) => ({ NodeDown })) });
  const page = await open(t, cluster, `/ui/sim?${down.map((name) => `down=${name}`).join('&')}`);
  await page.getByText(simulation.Summary).waitFor();
  const picture = page.getByRole('img', { name: 'Flow of instances' });
  const labels = await picture.locator('text').allTextContents();
  assert.equal(labels.filter((label) => label.startsWith('node-')).length, 20);
  assert.equal(labels.filter((label) => /^\d+ others$/.test(label)).length, 2);
  const ribbons = await picture.locator('title').allTextContents();
  const arriving = ribbons.map((text) =>
    Number(/^(?:web|cache) → (?:node-\d+|\d+ others): (\d+)/.exec(text)?.[1] ?? 0),
  );
  assert.equal(
    arriving.reduce((a, b) => a + b),
    simulation.Moved,
  );
  await checkPage(page, 'sim-large');
});

/** Returns a map of 5,000 nodes. Connecting that many would take a minute. A Go test checks the real response's size. */
function largeMap() {
  const column = (value) => Array.from({ length: 5000 }, (_, i) => value(i));
  const share = (i) => Math.max(0, Math.min(100, Math.round(52 + 30 * Math.sin(i / 260) + ((i * i * 7919) % 41) - 20)));
  const state = (i) => (i % 701 === 1 ? 'down' : i >= 3300 && i < 3330 ? 'draining' : 'ready');
  return {
    Name: column((i) => `n${i}`),
    ID: column(() => ''),
    Datacenter: column((i) => (i < 2500 ? 'berlin' : i < 4200 ? 'paris' : 'warsaw')),
    Version: column(() => '1.0.0'),
    State: column(state),
    Problem: column((i) => (i % 997 === 500 ? 'driver docker: the engine does not respond' : '')),
    Total: { CPU: column(() => 10_000), Memory: column(() => 10_000), Disk: column(() => 10_000) },
    Held: { CPU: column((i) => 50 * share(i)), Memory: column((i) => 100 * share(i)), Disk: column(() => 0) },
    Instances: column(share),
  };
}

test('the map of 5,000 nodes works with the keyboard, and the table says the same', async (t) => {
  const map = largeMap();
  const page = await open(t, cluster, '/ui/sim');
  let sentAt;
  await page.routeWebSocket('**/v1/watch', (browser) => {
    const agent = browser.connectToServer();
    browser.onMessage((message) => {
      const { Sub, Path } = JSON.parse(message);
      if (Path !== '/v1/map') return agent.send(message);
      sentAt = Date.now();
      browser.send(JSON.stringify({ Sub, Body: map }));
    });
  });
  await page.goto(`${cluster.server.url}/ui/nodes`);
  await page.waitForFunction(() => document.querySelector('canvas')?.height > 300);
  t.diagnostic(`the map was drawn ${Date.now() - sentAt} ms after its data was sent`);
  assert.ok(Date.now() - sentAt < 10_000);

  await page.getByLabel('Outline job').press('Tab');
  await selection(page).getByText('n0, ready').waitFor();
  await assertColor(page, '≤ 50%');
  await page.keyboard.press('ArrowRight');
  await selection(page).getByText('n1, down').waitFor();
  await assertColor(page, 'Down');
  await page.emulateMedia({ colorScheme: 'dark' });
  await assertColor(page, 'Down');
  await page.keyboard.press('ArrowDown');
  const [, name, cpu, memory, instances] = await eventually('the selection moves down', async () =>
    /^(n\d{2,3}), ready, CPU (\d+%), memory (\d+%), (\d+) inst/.exec(await selection(page).textContent()),
  );
  assert.equal(Number(instances), map.Instances[map.Name.indexOf(name)]);
  await checkPage(page, 'nodes-large');

  await page.keyboard.press('Enter');
  await page.waitForURL(`**/ui/nodes/${name}`);
  await page.goBack();
  await page.getByLabel('Outline job').press('Tab');
  await selection(page).getByText(`${name}, ready`).waitFor();
  await page.keyboard.press('End');
  await selection(page).getByText('n4999,').waitFor();

  await page.getByRole('link', { name: 'Table' }).click();
  await page.getByText('1–50 of 5,000').waitFor();
  await page.getByRole('button', { name: 'Next' }).click();
  await page.getByRole('rowheader', { name: 'n50', exact: true }).waitFor();
  await page.getByRole('searchbox', { name: 'Search' }).fill(name);
  const row = page.getByRole('row').filter({ has: page.getByRole('link', { name, exact: true }) });
  await row.waitFor();
  const cells = await row.getByRole('cell').allInnerTexts();
  assert.deepEqual(
    cells.map((text) => text.trim()),
    ['ready', 'berlin', cpu, memory, '0%', instances, '1.0.0'],
  );
  await checkPage(page, 'nodes-table');

  await page.getByRole('searchbox', { name: 'Search' }).fill('');
  await page.getByLabel('Show', { exact: true }).selectOption('Down');
  await page.getByRole('rowheader', { name: 'n702' }).waitFor();
  assert.equal(await page.getByRole('rowheader').count(), map.State.filter((state) => state === 'down').length);
});
