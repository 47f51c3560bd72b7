// The job list and the job page, on simulated nodes.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, patience, startCluster } from './harness/cluster.mjs';
import { addSimulatedNodes } from './harness/fleet.mjs';

function task(name, { count = 1, cpu = 0.1, memory = 128, update = '', config = '', more = '' } = {}) {
  return `task "${name}" {
  driver = "fake"
  image  = "shop/${name}:1"
  count  = ${count}

  resources {
    cpu    = ${cpu}
    memory = ${memory}
  }
  update {
    min_healthy_time = "200ms"
    ${update}
  }
  config {
    use_cpu    = 40
    use_memory = 50
    ${config}
  }
  ${more}
}
`;
}

let cluster;
const fleets = [];
before(async () => {
  cluster = await startCluster();
  const nodes = [
    [20, { Memory: 4096 }],
    [1, { Memory: 6000, first: 20 }],
    [3, { Memory: 2048, CPU: 500, first: 21 }],
  ];
  for (const [count, options] of nodes) fleets.push(await addSimulatedNodes(cluster, count, options));
});
after(async () => {
  await Promise.all(fleets.map((fleet) => fleet.kill()));
  await cluster?.stop();
});

const overview = (job) => cluster.api(`/v1/jobs/${job}/overview`);
const until = (job, what, check) => eventually(`${job} ${what}`, async () => check(await overview(job)));
const deployed = (job, version) =>
  until(job, `is at version ${version}`, (j) => j.Version === version && j.Deployment?.Status === 'successful');

const button = (within, name) => within.getByRole('button', { name, exact: true });
const link = (within, name) => within.getByRole('link', { name, exact: true });
const row = (page, name) => page.getByRole('row').filter({ has: page.getByRole('rowheader', { name }) });
const rowNames = (page) => page.locator('tbody th > :first-child').allInnerTexts();
const showsRows = (page, names) =>
  eventually(`the rows are ${names}`, async () => (assert.deepEqual(await rowNames(page), names), true));

/** Opens an action's dialog and confirms it. */
async function confirm(page, action, label = action) {
  await button(page, action).click();
  await button(page.getByRole('dialog'), label).click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

test('an empty list leads to the editor', async (t) => {
  const page = await open(t, cluster, '/ui/jobs');
  assert.equal(await link(page, 'Run your first task').getAttribute('href'), '/ui/run');
  await checkPage(page, 'jobs-empty');
  await page.goto(`${cluster.server.url}/ui/jobs/nothing`);
  await page.getByText("This job doesn't exist").waitFor();
});

test('a job that does not fit: the overview says why, and Why names the nearest node', async (t) => {
  await cluster.submit(task('analytics', { cpu: 1, memory: 7000 }));
  const page = await open(t, cluster, '/ui/');
  const problem = page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: 'analytics' }) });
  await problem.getByText('not enough memory').waitFor();
  await link(problem, 'Why').click();

  await page.getByRole('heading', { name: 'No node can run another instance of analytics' }).waitFor();
  const groups = page.getByRole('list', { name: 'Nodes by reason' }).getByRole('listitem');
  assert.match(
    await groups.nth(0).innerText(),
    /^21 nodes\s+Not enough memory \(6.8 GiB requested, 4 to 5.9 GiB free\)/,
  );
  assert.match(await groups.nth(1).innerText(), /^3 nodes\s+Not enough CPU .*\s+Not enough memory/);
  const closest = 'Closest match: node-00020, if the task requested 1000 MiB less memory';
  await page.getByText(closest).waitFor();
  assert.ok((await cluster.cube('task', 'explain', 'analytics')).includes(closest));
  const nodes = await page.getByRole('rowheader').getByRole('link').allInnerTexts();
  assert.deepEqual([nodes.length, nodes[0]], [20, 'node-00020']);
  await checkPage(page, 'job-why');

  await page.getByLabel('Check a node').fill('node-00022');
  await showsRows(page, ['node-00022']);

  // The suggested change works, and the page notices.
  const [, memory] = (await page.locator('pre').innerText()).match(/memory = (\d+)/);
  await cluster.submit(task('analytics', { cpu: 1, memory }));
  await link(row(page, 'analytics[0]'), 'node-00020').waitFor();
  await page.getByText('No instance is waiting for a node').waitFor();
});

test('a crashing instance is explained in the list, on its page and in the timeline', async (t) => {
  await cluster.submit(task('api', { count: 4, more: 'port "http" {}\n route "api.example.com" { tls = "off" }' }));
  const restart = 'restart {\n attempts = 1\n delay = "200ms"\n mode = "fail"\n}\n';
  const reschedule = 'reschedule {\n attempts = 1\n delay = "1s"\n delay_function = "constant"\n}';
  await cluster.submit(task('mailer', { count: 2 }));
  await deployed('mailer', 1);
  await cluster.submit(
    task('mailer', {
      count: 2,
      update: 'auto_revert = false',
      config: 'run_for = "100ms"\n oom = true',
      more: restart + reschedule,
    }),
  );
  await until('mailer', 'has failed', (j) => j.Deployment.Status === 'failed');
  await deployed('api', 1);

  const page = await open(t, cluster, '/ui/jobs');
  await row(page, 'mailer').getByText('out of memory').first().waitFor();
  await showsRows(page, ['mailer', 'api', 'analytics']);
  await row(page, 'api').getByText('api.example.com: Not reachable from outside').waitFor();
  await checkPage(page, 'jobs');
  await page.getByLabel('Search by name').fill('a');
  await page.getByRole('button', { name: 'Need attention' }).click();
  await showsRows(page, ['mailer', 'api']);
  await page.reload();
  await showsRows(page, ['mailer', 'api']);

  await link(page, 'mailer').click();
  await page.getByText('Raise memory in its resources block').waitFor();
  await page
    .getByRole('cell', { name: /^failed/ })
    .first()
    .waitFor();
  await checkPage(page, 'job-failing');
  await page.keyboard.press('t');
  await page
    .getByRole('listitem')
    .filter({ hasText: /mailer\[\d\] failed.*out of memory/ })
    .first()
    .waitFor();
  const trackOf = (selector) =>
    page
      .locator(selector)
      .first()
      .evaluate((e) => e.style.getPropertyValue('--track'));
  assert.equal(await trackOf('figure .incident'), await trackOf('figure .tracks .error'));
  await checkPage(page, 'job-timeline');
  await page.getByRole('button', { name: 'Problems' }).click();
  await page.getByRole('listitem').filter({ hasText: 'submitted' }).first().waitFor({ state: 'detached' });
});

test('instances show their usage, and keys lead to the details of one', async (t) => {
  const page = await open(t, cluster, '/ui/jobs/api');
  await row(page, 'api[3]').getByText('50 MiB of 128 MiB').waitFor();
  await page.getByText('api.example.com').first().waitFor();
  await checkPage(page, 'job');
  const { Instances } = await cluster.api('/v1/jobs/api/instances?instance=1');
  assert.equal(await link(row(page, 'api[1]'), 'Logs').getAttribute('href'), '/ui/jobs/api/logs?task=api&instance=1');

  for (const key of 'jj') await page.keyboard.press(key);
  const [terminal] = await Promise.all([page.context().waitForEvent('page'), page.keyboard.press('x')]);
  await terminal.waitForURL(`**/ui/exec/${Instances[0].ID}`);
  await terminal.close();
  await page.keyboard.press('w');
  await page.getByRole('heading', { name: 'Why this instance was placed' }).waitFor();
  await row(page, 'api[1]').getByText('New version submitted').waitFor();
  assert.equal(await row(page, 'api[0]').count(), 0);
  await checkPage(page, 'job-why-placed');
});

test('a revert first shows the jobs of its run', async (t) => {
  for (const version of [1, 2]) {
    await cluster.submit(['front', 'back'].map((name) => task(name, { memory: 10 * version })).join('\n'));
    await deployed('front', version);
    await deployed('back', version);
  }
  const page = await open(t, cluster, '/ui/jobs/front');
  const dialog = page.getByRole('dialog');
  await button(page, 'Revert').click();
  await dialog.getByText('back goes from version 2 back to 1').waitFor();
  assert.match(await dialog.innerText(), /-\s+memory = 20.*\+\s+memory = 10/s);
  await checkPage(page, 'job-revert');
  await dialog.getByLabel('Revert front alone').check();
  await dialog.getByText('is not rolled back').waitFor();
  await dialog.getByLabel('Revert front alone').uncheck();
  await button(dialog, 'Revert').click();
  for (const name of ['front', 'back']) {
    await deployed(name, 3);
    await cluster.api(`/v1/jobs/${name}/stop`, {});
  }
});

test('scale, restart, revert, stop and start', async (t) => {
  const source = (memory) => task('web', { count: 2, memory, update: 'max_parallel = 3' });
  await cluster.submit(source(100));
  await deployed('web', 1);
  const commit = { Hash: '3f2a9c1b'.repeat(5), Subject: 'Use more memory', Dirty: true };
  await cluster.api('/v1/jobs', { Source: source(200), FileName: 'test.hcl', Commit: commit });
  await deployed('web', 2);
  const memory = async () => (await cluster.api('/v1/jobs/web')).Job.Tasks[0].Resources.Memory;
  const page = await open(t, cluster, '/ui/jobs/web');
  const dialog = page.getByRole('dialog');
  await page.getByText(/3f2a9c1\s+Use more memory/).waitFor();

  // Somebody else changes the job while the dialog is open.
  await button(page, 'Scale').click();
  await dialog.getByLabel('Instances').fill('5');
  await cluster.api('/v1/jobs/web/scale', { Count: 1 });
  await showsRows(page, ['web[0]']);
  await button(dialog, 'Scale').click();
  await dialog.getByRole('alert').getByText('(conflict)').waitFor();
  await checkPage(page, 'job-scale');
  await button(dialog, 'Cancel').click();

  await button(page, 'Scale').click();
  await dialog.getByLabel('Instances').fill('3');
  await page.keyboard.press('Enter');
  await link(page, '3 running').waitFor();

  await confirm(page, 'Restart');
  await deployed('web', 3);
  await row(page, 'web[2]').getByText('v3').waitFor();
  await page.getByRole('group', { name: 'Deployment' }).waitFor({ state: 'detached' });

  // The restart has made a new version, but the count is still the one that was set by hand.
  await button(page, 'Revert').click();
  await dialog.getByText('manually scaled web from 1 to 3. This revert sets the count to 2').waitFor();
  await checkPage(page, 'job-revert-scaled');
  await button(dialog, 'Revert').click();
  await deployed('web', 4);
  assert.equal(await memory(), 100);

  await link(page, 'Versions').click();
  const version = (n) =>
    page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: `Version ${n}` }) });
  await version(4).getByText('stable', { exact: true }).waitFor();
  await page.getByRole('group', { name: 'Deployment' }).waitFor({ state: 'detached' });
  assert.match(await version(2).innerText(), /-\s+memory = \D?100.*\+\s+memory = \D?200/s);
  assert.match(await version(2).innerText(), /3f2a9c1\s+Use more memory\s+uncommitted changes/);
  await checkPage(page, 'job-versions');
  await confirm(page, 'Revert to version 2', 'Revert');
  await deployed('web', 5);
  assert.equal(await memory(), 200);

  await link(page, 'Timeline').click();
  await page.locator('figure').getByText('v5').first().waitFor();
  await checkPage(page, 'job-timeline-updates');

  await confirm(page, 'Stop');
  await until('web', 'has stopped', (j) => j.Status === 'stopped');
  await confirm(page, 'Start');
  await page
    .getByText(/version \d started again/)
    .first()
    .waitFor();
  await page.getByRole('navigation', { name: 'Job' }).getByRole('link', { name: 'Instances' }).click();
  await link(page, '3 running').waitFor();
});

test('pause, resume, promote and fail a deployment', async (t) => {
  const update = 'canary = 1\n max_parallel = 3\n auto_revert = false';
  const source = (memory) => task('shop', { count: 3, memory, update });
  await cluster.submit(source(100));
  await deployed('shop', 1);
  await cluster.submit(source(200));
  const page = await open(t, cluster, '/ui/jobs/shop');
  await page.getByRole('group', { name: 'Deployment' }).getByText('waiting for promotion').waitFor();
  await checkPage(page, 'job-deployment');

  await button(page, 'Pause').click();
  await until('shop', 'is paused', (j) => j.Deployment.Status === 'paused');
  await button(page, 'Resume').click();
  await confirm(page, 'Promote');
  await deployed('shop', 2);

  await cluster.submit(source(300));
  await page.getByRole('heading', { name: 'Deployment of version 3' }).waitFor();
  await confirm(page, 'Mark as failed');
  await until('shop', 'has failed', (j) => j.Deployment.Status === 'failed');
  await button(page, 'Retry').waitFor();
});

test('runs are listed under the job that launched them', async (t) => {
  const batch = (name, block) => `job "${name}" {
  type = "batch"
  ${block}
  task "${name}" {
    driver = "fake"
    image  = "shop/${name}:1"
    config { run_for = "100ms" }
  }
}
`;
  await cluster.submit(batch('backup', 'periodic { crons = ["0 3 29 2 *"] }'));
  await cluster.submit(batch('resize', 'parameterized { meta_required = ["size"] }'));
  const page = await open(t, cluster, '/ui/jobs/backup');
  await page.getByText('No runs yet').waitFor();
  await confirm(page, 'Run now', 'Run');
  await row(page, 'backup-').getByText('1/1 complete').waitFor();
  await checkPage(page, 'job-periodic');

  await page.goto(`${cluster.server.url}/ui/jobs/resize`);
  await button(page, 'Run now').click();
  await page.getByRole('textbox', { name: 'size' }).fill('800');
  await page.getByLabel('Payload').fill('größer');
  await button(page, 'Run').click();
  const { Job } = await cluster.api(`/v1/jobs/${await row(page, 'resize-').getByRole('link').first().innerText()}`);
  assert.deepEqual(Job.Dispatched.Meta, { size: '800' });
  assert.equal(Buffer.from(Job.Dispatched.Payload, 'base64').toString(), 'größer');

  await page.goto(`${cluster.server.url}/ui/jobs`);
  await row(page, 'backup').getByText('Next run in').waitFor();
  assert.deepEqual(
    (await rowNames(page)).filter((name) => name.includes('-')),
    [],
  );
  await checkPage(page, 'jobs-mixed');
});

test('a viewer is told which capability each button needs', async (t) => {
  const page = await open(t, cluster, '/ui/jobs/mailer', { token: await cluster.token('viewer') });
  const needs = (name, capability) =>
    button(page, name)
      .and(page.getByTitle(`You need the "${capability}" capability`))
      .first();
  for (const name of ['Scale', 'Restart', 'Revert', 'Stop', 'Retry']) assert.ok(await needs(name, 'run').isDisabled());
  assert.ok(await needs('Terminal', 'exec').isDisabled());
  await needs('Stop', 'run').press('Enter');
  await page.getByText('You need the "run" capability in namespace default').waitFor();
  assert.equal(await page.getByRole('dialog').count(), 0);
});

// This test comes last because it keeps the cluster busy.
test('a job with 100,000 instances', { timeout: 20 * patience }, async (t) => {
  const count = Number(process.env.UI_TEST_INSTANCES ?? 100_000);
  const size = count / 100;
  fleets.push(await addSimulatedNodes(cluster, 100, { first: 100, CPU: 11 * size, Memory: 9 * size }));
  await cluster.submit(task('crowd', { count, cpu: 0.01, memory: 8 }));
  const running = async () => (await cluster.api('/v1/job-summaries?search=crowd')).Jobs[0].Status === 'running';
  await eventually('all instances are running', running, 15 * patience);

  const page = await open(t, cluster, '/ui/jobs');
  let bytes = 0;
  const measured = new Set();
  page.on('websocket', (socket) => socket.on('framereceived', ({ payload }) => (bytes += payload.length)));
  page.on('request', (request) => {
    for (const id of new URL(request.url()).searchParams.getAll('allocation')) measured.add(id);
  });
  await page.goto(`${cluster.server.url}/ui/jobs/crowd?sort=name`);
  await link(page, `${count.toLocaleString('en')} running`).waitFor();
  await row(page, 'crowd[0]').getByText('50 MiB of 8 MiB').waitFor();
  assert.ok(measured.size < 12, `usage was requested for ${measured.size} instances, but fewer are on screen`);

  await button(page, 'Next').click();
  await showsRows(
    page,
    Array.from({ length: 25 }, (_, i) => `crowd[${25 + i}]`),
  );
  await link(page.getByRole('navigation', { name: 'Job' }), 'Why').click();
  await page.getByText(`${(count - 20).toLocaleString('en')} more instances`).waitFor();
  await link(page.getByRole('navigation', { name: 'Job' }), 'Timeline').click();
  await link(page, 'crowd[11]').waitFor();

  // Bodies count in full, even if the browser has them in its cache.
  bytes += await page.evaluate(() =>
    ['navigation', 'resource']
      .flatMap((type) => performance.getEntriesByType(type))
      .reduce((sum, e) => sum + e.encodedBodySize, 0),
  );
  t.diagnostic(`${count} instances: received ${bytes} bytes`);
  assert.ok(bytes < 300_000, `${bytes} bytes`);

  await page.goto(`${cluster.server.url}/ui/jobs/crowd?sort=name&page=${count / 25}`);
  await row(page, `crowd[${count - 1}]`).waitFor();
  await checkPage(page, 'job-large');
});

test('a chain of errors is one line, and the full text is a click away', async (t) => {
  const start = `failed to start container from cube.internal/default/worker:${'76280875'.repeat(8)}`;
  const more = 'restart {\n attempts = 0\n mode = "fail"\n}\nreschedule { attempts = 0 }';
  for (const [name, rest, cause] of [
    ['slow', 'no response from Docker after 30s: context deadline exceeded', 'no response from Docker after 30s'],
    ['denied', 'runc create failed: open /app: permission denied: unknown', 'open /app: permission denied'],
  ]) {
    const error = `${start}: ${rest}`;
    await cluster.submit(task(name, { config: `start_error = "${error}"`, more }));
    await until(name, 'has failed', (j) => j.Deployment.Status === 'failed');
    const page = await open(t, cluster, `/ui/jobs/${name}`);
    const line = page.getByText(new RegExp(`^${name}\\[0\\] [^:]+: ${cause}\\.`));
    await line.waitFor();
    assert.doesNotMatch(await page.getByRole('main').innerText(), /76280875/);
    await line.getByRole('button', { name: 'Full error' }).click();
    const { Reason } = (await overview(name)).Deployment;
    assert.match(Reason, /76280875/);
    assert.equal(await line.getByRole('code').innerText(), `${Reason}.`);
    await checkPage(page, `job-error-${name}`);
  }
});

test('a restart of several tasks needs a choice, and mentions downtime', async (t) => {
  await cluster.submit(`job "pair" {\n${task('app')}${task('db')}}`);
  await deployed('pair', 1);
  const page = await open(t, cluster, '/ui/jobs/pair');
  const dialog = page.getByRole('dialog');
  await button(page, 'Restart').click();
  await dialog.getByText('is down until').waitFor();
  await dialog.locator('select:invalid').waitFor();
  await dialog.getByRole('combobox').selectOption('All tasks');
  await button(dialog, 'Restart').click();
  await deployed('pair', 2);
});

test('the page of a job blames its dead machine, with the advice of the overview', async (t) => {
  const fleet = await addSimulatedNodes(cluster, 1, { Memory: 4096, first: 90 });
  fleets.push(fleet);
  const more = 'constraint {\n attribute = "node.name"\n value = "node-00090"\n}';
  await cluster.submit(task('pinned', { more }));
  await deployed('pinned', 1);
  const page = await open(t, cluster, '/ui/jobs/pinned');
  await link(page, '1 running').waitFor();

  await fleet.kill();
  await page.getByText('Node node-00090: Node is down.').waitFor();
  await page.getByText('cube node recover node-00090').waitFor();
  await page.getByRole('list', { name: 'Consequences' }).getByText('1 of 1 instance not placed').waitFor();
  await checkPage(page, 'job-machine-down');
});
