// The pages for nodes and simulations, on a small cluster of real clients. The tests build on each other.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';

const task = (name, count, more = '') => `task "${name}" {
  driver  = "raw_exec"
  command = "/bin/sleep"
  args    = ["3600"]
  count   = ${count}

  resources {
    cpu    = 0.2
    memory = 256
  }

  update {
    min_healthy_time = "0s"
  }

  ${more}
}
`;
const onNode = (name) => `constraint {\n attribute = "node.name"\n value = "${name}"\n}`;

let cluster;
before(async () => {
  cluster = await startCluster({ clients: 3 });
  await cluster.cube('volume', 'create', '-node', 'n1', 'data');
  await cluster.run(task('web', 6, 'scheduler = "spread"') + task('db', 1, `${onNode('n1')}\nvolume "data" {}`));
});
after(() => cluster?.stop());

const card = (page, title) => page.locator('section').filter({ has: page.getByRole('heading', { name: title }) });
const button = (scope, name) => scope.getByRole('button', { name, exact: true });

async function instancesOn(node) {
  const all = await cluster.api(`/v1/nodes/${node}/allocations`);
  return all.filter((a) => a.Phase === 'running').map((a) => a.Name);
}

test('the map leads to a node, which shows its instances, drivers and events', async (t) => {
  const page = await open(t, cluster, '/ui/nodes?job=db');
  await page.getByText('db is on 1 node').waitFor();
  await checkPage(page, 'nodes-small');

  await page.getByRole('application').getByText('n1', { exact: true }).click();
  await page.getByRole('heading', { level: 1, name: 'n1' }).waitFor();
  for (const name of await instancesOn('n1'))
    await card(page, 'Instances').getByRole('link', { name, exact: true }).waitFor();
  await card(page, 'Memory')
    .getByText(/\d+% used/)
    .waitFor();
  await card(page, 'If this node fails').getByText('db: 1 of 1 instance not placed').waitFor();
  await card(page, 'Details').getByText('used by 1 instance').waitFor();
  await card(page, 'Recent events').getByRole('listitem').first().waitFor();
  await page.getByText(/\d+ attributes/).click();
  await page.getByText('attr.kernel.name').waitFor();
  await checkPage(page, 'node');

  const { Drivers } = await cluster.api('/v1/nodes/n1');
  assert.ok(Drivers.docker.Attributes.version);
  assert.equal(Drivers.raw_exec.Attributes?.version, undefined);

  await page.goto(`${cluster.server.url}/ui/nodes/nowhere`);
  await page.getByRole('heading', { name: 'Node not found' }).waitFor();
});

test('servers and volumes are listed', async (t) => {
  const page = await open(t, cluster, '/ui/nodes?tab=servers');
  await page.getByRole('row', { name: /s1 healthy Leader/ }).waitFor();
  await checkPage(page, 'nodes-servers');
  await page.getByRole('button', { name: 'More' }).click();
  await page.getByRole('link', { name: 'Volumes' }).click();
  await page.getByRole('row', { name: /data n1 in use db/ }).waitFor();
  await page.getByRole('link', { name: 'All backups' }).click();
  await page.getByRole('heading', { name: 'Backups are not set up' }).waitFor();
  await checkPage(page, 'backups-off');
});

test('a viewer in another namespace can neither see the instances nor drain the node', async (t) => {
  const page = await open(t, cluster, '/ui/nodes/n1', { token: await cluster.token('viewer', 'shop') });
  await page.getByText(/\d instances? in other namespaces/).waitFor();
  await page.getByText('You need the "read" capability in all namespaces').waitFor();
  assert.match(await button(page, 'Drain').getAttribute('title'), /You need the "node" capability/);
  assert.doesNotMatch(await page.getByRole('main').innerText(), /db\[|web\[/);
  await page.getByRole('link', { name: 'Overview' }).click();
  await card(page, 'If a machine dies').getByText('n1', { exact: true }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'Simulate' }).count(), 0);
});

test('what if shows the same as cube sim', async (t) => {
  const page = await open(t, cluster, '/ui/sim');
  await checkPage(page, 'sim-empty');
  await page.getByLabel('Node', { exact: true }).fill('n1');
  await page.keyboard.press('Enter');
  await page.waitForURL('**/ui/sim?down=n1');
  await page.getByText('cube sim node-down n1').waitFor();

  // The exit code is 1 because db can't run anywhere else.
  const cli = (...args) => cluster.cube('sim', ...args).then(assert.fail, (error) => error.stdout);
  const simulation = JSON.parse(await cli('-json', 'node-down', 'n1'));
  const printed = (await cli('node-down', 'n1')).replaceAll(/'(cube .*?)'/g, '$1'); // the page shows these as code
  const verdict = page.getByRole('main').getByRole('status');
  await verdict.getByText(simulation.Summary).waitFor();
  const lines = (await verdict.innerText()).split('\n').filter(Boolean);
  assert.equal(lines.length > 1 && lines[0], printed.split('\n')[0]);
  for (const line of lines) assert.ok(printed.includes(line), `the CLI does not print: ${line}`);

  const counts = (nodes = []) => nodes.map(({ Node, Count }) => `${Node} (${Count})`).join(', ') || '–';
  assert.deepEqual(
    simulation.Jobs.map((job) => job.Name),
    ['db', 'web'],
  );
  for (const {
    Name,
    Tasks: [task],
  } of simulation.Jobs) {
    const row = card(page, 'Tasks').getByRole('row').filter({ hasText: Name });
    const cells = await row.getByRole('cell').allInnerTexts();
    assert.deepEqual(cells, [task.Summary, counts(task.From), counts(task.To)]);
  }
  const picture = page.getByRole('img', { name: 'Flow of instances' });
  const ribbons = await picture.locator('title').allTextContents();
  const web = simulation.Jobs[1].Tasks[0];
  const ribbon = (from, to, n) => `${from} → ${to}: ${n} instance${n === 1 ? '' : 's'}`;
  const expected = [ribbon('n1', 'db', 1), ribbon('db', 'Not placed', 1), ribbon('n1', 'web', web.Moved)];
  assert.deepEqual(ribbons.sort(), [...expected, ...web.To.map((n) => ribbon('web', n.Node, n.Count))].sort());

  await page.getByLabel('Change').selectOption('scale');
  await page.getByLabel('Task', { exact: true }).fill('web');
  await page.getByRole('spinbutton', { name: 'Instances' }).fill('8');
  await button(page, 'Add').click();
  await verdict.getByText('2 added').waitFor();
  await checkPage(page, 'sim');

  await button(page, 'Remove: n1 fails').click();
  await verdict.getByText('Everything would fit: 2 instances added').waitFor();
  await page.goBack();
  await verdict.getByText('Not everything would fit').waitFor();
  await page.goto(`${cluster.server.url}/ui/sim?drain=n9`);
  await page.getByRole('alert').getByText('No node matches "n9"').waitFor();
});

test('a drain shows its progress by name, and can be cancelled', async (t) => {
  const total = (await instancesOn('n1')).length;
  const page = await open(t, cluster, '/ui/nodes/n1');
  await button(page, 'Drain').click();
  const dialog = page.getByRole('dialog', { name: 'Drain n1?' });
  await dialog.getByText('Not everything would fit').waitFor();
  await dialog.getByLabel('Reason').fill('kernel update');
  await checkPage(page, 'node-drain-dialog');
  await button(dialog, 'Drain').click();

  const progress = card(page, 'Drain in progress');
  await progress.getByText(`${total - 1} of ${total} instances moved`).waitFor();
  await progress.getByRole('row', { name: /db\[0\] stuck .*data/ }).waitFor();
  await progress.getByText('kernel update').waitFor();
  await checkPage(page, 'node-draining');

  await button(page, 'Cancel drain').press('Enter');
  await progress.waitFor({ state: 'detached' });
  assert.equal(await page.evaluate(() => document.activeElement.textContent.trim()), 'Drain');
  assert.equal((await cluster.api('/v1/nodes/n1')).Ineligible, false);
  assert.deepEqual(await instancesOn('n1'), ['db[0]']);
});

test('a rebalance shows its plan first, and then moves the instances', async (t) => {
  const page = await open(t, cluster, '/ui/nodes?tab=rebalance');
  const plan = await cluster.api('/v1/rebalance/plan', {});
  assert.ok(plan.Moves.length > 0, 'the drain has left n1 almost empty');
  await page.getByRole('heading', { name: plan.Summary, exact: true }).waitFor();
  const names = await card(page, 'Planned moves').getByRole('rowheader').allInnerTexts();
  assert.equal(names.length, plan.Moves.length);
  await checkPage(page, 'nodes-rebalance');

  await button(page, 'Rebalance').click();
  await button(page.getByRole('dialog'), 'Rebalance').click();
  await card(page, 'Last rebalance')
    .getByText(/^(\d+) of \1 instances? moved/)
    .waitFor();
  assert.ok((await instancesOn('n1')).length > 1);
});

test('a node can be marked ineligible, and eligible again', async (t) => {
  const page = await open(t, cluster, '/ui/nodes/n3');
  await button(page, 'Mark ineligible').click();
  await page.getByLabel('Reason').fill('new disks');
  await page.keyboard.press('Enter');
  await page.getByText(/Marked ineligible .*: new disks/).waitFor();
  await button(page, 'Mark eligible').click();
  await button(page, 'Mark ineligible').waitFor();
  assert.equal((await cluster.api('/v1/nodes/n3')).Ineligible, false);
});

test('a dialog keeps its action, and a prediction follows the other nodes', async (t) => {
  const page = await open(t, cluster, '/ui/nodes/n3');
  const setEligible = (node, Eligible) => cluster.api(`/v1/nodes/${node}/eligibility`, { Eligible });
  const prediction = card(page, 'If this node fails');
  await prediction.getByText(/^Everything would fit/).waitFor();
  await button(page, 'Mark ineligible').click();
  for (const node of ['n1', 'n2', 'n3']) await setEligible(node, false);
  await page.getByText(/Marked ineligible/).waitFor();
  await button(page.getByRole('dialog'), 'Mark ineligible').click();
  await page.getByText('n3 is ineligible').waitFor();
  assert.equal((await cluster.api('/v1/nodes/n3')).Ineligible, true);
  await prediction.getByText('Not everything would fit').waitFor();
  for (const node of ['n1', 'n2', 'n3']) await setEligible(node, true);
});

test('a killed node appears on the overview, and the timeline says what moved and why', async (t) => {
  const lost = await instancesOn('n2');
  assert.ok(lost.length > 0);
  const page = await open(t, cluster, '/ui/');
  await page.getByRole('heading', { name: 'No problems' }).waitFor();

  await cluster.clients[1].kill('SIGKILL');
  await eventually('n2 is down', async () => (await cluster.api('/v1/nodes/n2')).Status === 'down');
  const downAt = Date.now();
  const problem = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: /Node n2/ }) });
  await problem.getByText('error', { exact: true }).waitFor({ state: 'attached', timeout: 20_000 });
  t.diagnostic(`the overview showed the problem ${Date.now() - downAt} ms after the API`);

  await problem.getByRole('link', { name: 'n2' }).click();
  await page.getByRole('heading', { name: 'n2', exact: true }).waitFor();
  await page.getByText('Node is down.').waitFor();
  await page.getByText('cube node recover n2').first().waitFor();
  assert.equal(await button(page, 'Drain').getAttribute('title'), 'The node is down');
  await checkPage(page, 'node-down');

  await page.goto(`${cluster.server.url}/ui/jobs/web/timeline`);
  const events = await eventually('the instances are replaced', async () => {
    const caused = (await cluster.api('/v1/jobs/web/timeline')).filter((e) => /n2.* down/.test(e.Text));
    return caused.some((e) => /placed/.test(e.Text)) && caused;
  });
  for (const { Text } of events) await page.getByText(Text).first().waitFor();
});

test('the first node joins with the command and the code', async (t) => {
  const empty = await startCluster();
  t.after(() => empty.stop());
  const page = await open(t, empty, '/ui/nodes');
  await page.getByText(`cube agent -client -join ${empty.server.address}`, { exact: true }).waitFor();
  await checkPage(page, 'nodes-empty');

  // An agent that can reach the server's local socket doesn't need a code.
  const sockets = (await fs.readFile('/proc/net/unix', 'utf8')).split(/\s+/);
  for (const file of sockets.filter((s) => s.includes(`/${empty.server.address}:`))) await fs.rm(file, { force: true });
  const agent = await empty.addClient();
  const [, code] = await eventually('the agent shows a code', () => /cube node accept (\S+)/.exec(agent.log));
  await page.getByText('is waiting to join as').waitFor();
  await button(page, 'Add a node').first().click();
  await page.getByRole('dialog').getByText('cube node accept CODE').waitFor();
  await checkPage(page, 'nodes-accept');
  await page.keyboard.press('Escape');
  await empty.api('/v1/trust/accept', { Code: code }); // The CLI would need the socket.
  await page.getByRole('application').getByText('ready').waitFor();
});
