import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import { after, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, patience, startCluster } from './harness/cluster.mjs';
import { exec, program } from './harness/programs.mjs';

const busySeconds = Number(process.env.UI_TEST_LOG_SECONDS ?? 10);

const cluster = await startCluster({ clients: 1 });
after(() => cluster.stop());

const task = (name, script, count = 1) => `
task "${name}" {
  driver  = "raw_exec"
  count   = ${count}
  command = "/bin/sh"
  args    = ["-c", ${JSON.stringify(`${script}; exec sleep 600`)}]
  resources {
    cpu    = 0.1
    memory = 64
  }
}`;

/** A script that prints numbered lines in bursts, ten times a second. */
const counter = (burst) =>
  `n=0; while [ $n -lt ${burst * 6000} ]; do n=$((n+1)); echo "request $n"; [ $((n%${burst})) = 0 ] && sleep 0.1; done`;

const log = (page) => page.getByRole('log', { name: 'Log lines' });
const visibleLines = (page) => log(page).locator('.line .text').allTextContents();
const lineCount = async (page) => {
  const count = /([\d,]+) lines?\b/;
  return Number((await page.getByText(count).textContent()).match(count)[1].replace(',', ''));
};

async function save(page) {
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save' }).click(),
  ]);
  const text = await fs.readFile(await download.path(), 'utf8');
  return [...text.matchAll(/^(\S+) (\S+) \| (.*)$/gm)].map(([, time, instance, text]) => ({ time, instance, text }));
}

/** Checks that the lines are sorted by time, and that no instance's counter has skipped or repeated a number. */
function assertComplete(lines, instances) {
  assert.equal(new Set(lines.map((l) => l.instance)).size, instances);
  const last = new Map();
  lines.forEach(({ time, instance, text }, i) => {
    assert.ok(i === 0 || lines[i - 1].time <= time, `line ${i} is out of order`);
    const n = Number(text.split(' ')[1]);
    assert.equal(n, (last.get(instance) ?? n - 1) + 1, `${instance} at ${time}: ${text}`);
    last.set(instance, n);
  });
}

test('five instances write 1,000 lines a second', async (t) => {
  await cluster.run(task('busy', counter(20), 5));
  t.after(() => cluster.api('/v1/jobs/busy/stop', {}));
  const page = await open(t, cluster, '/ui/jobs/busy/logs');
  const wanted = Math.min(50_000, busySeconds * 1000);
  const until = Date.now() + busySeconds * 1000;
  await eventually(
    `there are ${wanted} lines`,
    async () => Date.now() > until && (await lineCount(page)) >= wanted,
    patience + busySeconds * 5000,
  );

  // Processor time rather than elapsed time, so that other work on the machine doesn't count.
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Performance.enable', { timeDomain: 'threadTicks' });
  const metric = async (name) =>
    (await devTools.send('Performance.getMetrics')).metrics.find((m) => m.name === name).value;
  const heap = await metric('JSHeapUsedSize');
  const filter = page.getByRole('searchbox', { name: 'Filter lines' });
  await filter.focus();
  const costs = [];
  for (const key of 'request 7') {
    const before = await metric('TaskDuration');
    await page.keyboard.press(key);
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
    costs.push(Math.round(1000 * ((await metric('TaskDuration')) - before)));
  }
  t.diagnostic(`${Math.round(heap / 1e6)} MB of heap, ms per key: ${costs}`);
  assert.ok(heap < 150e6, `the heap is ${heap} bytes`);
  // The goal is 100 ms. Even processor time triples on a busy host, so the limit is ten times that.
  assert.ok(costs.toSorted((a, b) => a - b)[costs.length >> 1] < 1000, `ms per key: ${costs}`);
  assert.equal(new URL(page.url()).searchParams.get('filter'), 'request 7');
  assert.ok((await lineCount(page)) >= wanted, 'filtering has dropped lines');
  await filter.clear();

  const follow = (pressed) => page.getByRole('button', { name: 'Follow', pressed });
  await log(page).hover();
  await page.mouse.wheel(0, -2000);
  await follow(false).waitFor();
  await eventually('the view stays in place while more lines arrive', async () => {
    const [shown, scrolled] = [await visibleLines(page), await log(page).evaluate((l) => l.scrollHeight - l.scrollTop)];
    await eventually('more lines arrive', () =>
      log(page).evaluate((l, n) => l.scrollHeight - l.scrollTop > n, scrolled),
    );
    assert.deepEqual(await visibleLines(page), shown);
    return shown.length > 10 && shown.length < 100;
  });
  await log(page).press('End');
  await follow(true).waitFor();
  assertComplete(await save(page), 5);
});

test('the logs resume after the server restarts', async (t) => {
  await cluster.run(task('steady', counter(2), 2));
  t.after(() => cluster.api('/v1/jobs/steady/stop', {}));
  const page = await open(t, cluster, '/ui/jobs/steady/logs');
  await eventually('there are lines', async () => (await lineCount(page)) > 20);
  const { server } = cluster;
  await server.kill();
  await page.getByText('disconnected', { exact: true }).last().waitFor();
  await server.start();
  const restarted = new Date().toISOString();
  const lines = await eventually('both instances have new lines', async () => {
    const lines = await save(page);
    return new Set(lines.filter((l) => l.time > restarted).map((l) => l.instance)).size === 2 && lines;
  });
  assertComplete(lines, 2);
});

test('a new instance is picked up, and only the newest 50,000 lines are kept', async (t) => {
  await cluster.submit(task('flood', 'seq 1 50100', 0));
  const page = await open(t, cluster, '/ui/jobs/flood/logs');
  await page.getByRole('heading', { name: 'No instances have started' }).waitFor();
  await checkPage(page, 'logs-empty');
  await cluster.api('/v1/jobs/flood/scale', { Task: 'flood', Count: 1 });
  await log(page).getByText('50100', { exact: true }).waitFor();
  await page.getByText('50,000 lines. Older lines were dropped.').waitFor();
  await log(page).press('Home');
  await eventually('the oldest line is shown', async () => (await visibleLines(page))[0] === '101');
  await cluster.api('/v1/jobs/flood/stop', {});
  await page.getByText('job finished').waitFor();
});

test('the task, instance, stream and filter are in the URL', async (t) => {
  const web = `for page in / /cart /checkout; do printf 'GET %s \\033[32m200\\033[0m\\n' $page; sleep 0.1; done`;
  const error = `echo "error: the database refused the connection" >&2`;
  await cluster.run(`job "shop" {${task('web', `${web}; ${error}`, 3)}${task('worker', 'echo waiting for orders')}\n}`);
  const page = await open(t, cluster, '/ui/jobs/shop/logs');
  const shows = (text) => page.getByText(text, { exact: true }).waitFor();
  await shows('13 lines');
  await checkPage(page, 'logs');
  await page.getByRole('combobox', { name: 'Task' }).selectOption('web');
  await shows('12 lines');
  await page.getByRole('searchbox', { name: 'Filter lines' }).fill('DATABASE');
  await shows('3 of 12 lines');
  await page.getByRole('spinbutton', { name: 'Instance number' }).fill('2');
  await shows('1 of 4 lines');
  await page.getByRole('combobox', { name: 'Output' }).selectOption('stderr');
  await shows('1 of 1 line');
  await page.reload();
  await shows('1 of 1 line');
  assert.match(await log(page).textContent(), /shop\/web\[2\]\s+error: the database/);
  assert.equal(await log(page).locator('mark').textContent(), 'database');
  await page.getByRole('spinbutton', { name: 'Instance number' }).fill('9');
  await page.getByRole('alert').getByText('has no instance 9').waitFor();

  const denied = await open(t, cluster, '/ui/jobs/shop/logs', { token: await cluster.token('ci') });
  await denied.getByRole('alert').getByText('(forbidden)').waitFor();
});

test('a search finds the lines of replaced instances', async (t) => {
  await cluster.run(task('billing', 'echo "Payment failed (card 7): the bank did not answer in time"; seq 1 50000'));
  await cluster.run(task('billing', 'echo all is well'));
  const page = await open(t, cluster, '/ui/jobs/billing/logs');
  await log(page).getByText('all is well').waitFor();
  const filter = page.getByRole('searchbox', { name: 'Filter lines' });
  await filter.fill('payment failed (');
  await page.getByRole('button', { name: 'Search history' }).click();
  await log(page).getByText('the bank did not answer').waitFor();
  await checkPage(page, 'logs-search');
  await page.setViewportSize({ width: 360, height: 740 });
  await page.getByRole('button', { name: 'Wrap', pressed: true }).waitFor();
  await filter.fill('nowhere');
  await filter.press('Enter');
  await page.getByRole('heading', { name: 'No matches in this period' }).waitFor();
  await filter.clear();
  await page.getByText('Only the latest 10,000 matches are shown').waitFor();
  await log(page)
    .getByText(/^billing\[0\]@[0-9a-f]{8}$/)
    .waitFor();
  await checkPage(page, 'logs-two-instances');
});

test('an update that did not go live leads to the output of its crash', async (t) => {
  const store = (script, revert) =>
    task('store', script).replace(
      '  resources',
      `update {\n auto_revert = ${revert}\n min_healthy_time = "1s"\n order = "start-first"\n}
       restart {\n attempts = ${revert ? 10 : 0}\n delay = "50ms"\n mode = "fail"\n}
       reschedule { attempts = 0 }
       resources`,
    );
  const crash = (version) => `echo "Error in <b>version ${version}</b>" >&2; exit 3`;
  await cluster.run(store('echo serving', true));
  const page = await open(t, cluster, '/ui/jobs/store');
  const output = page.getByRole('link', { name: 'Show the output' });

  await cluster.submit(store(crash(2), true));
  const rolledBack = 'Update to version 2 failed and was rolled back to version 1';
  await page.getByText(rolledBack).waitFor();
  await page.getByText('Cause: store[0] keeps crashing: exit code 3').waitFor();
  await page.getByRole('list', { name: 'Earlier instances' }).getByText('v2 on n1').waitFor();
  await page.getByRole('group', { name: 'Deployment' }).waitFor({ state: 'detached' });
  await checkPage(page, 'job-rolled-back');
  assert.ok((await cluster.cube('status')).includes(rolledBack));
  await page.goto(`${cluster.server.url}/ui/jobs?status=problems`);
  await page.getByRole('row').getByText(rolledBack).waitFor();
  await checkPage(page, 'jobs-rolled-back');
  await output.click();
  await log(page).getByText('Error in <b>version 2</b>').first().waitFor();

  await cluster.submit(store(crash(4), false));
  await page.getByRole('link', { name: 'Show the live logs' }).click();
  await page.getByText('Update to version 4 failed', { exact: true }).waitFor();
  await output.click();
  await log(page).getByText('Error in <b>version 4</b>').waitFor();
  await checkPage(page, 'logs-failed-update');

  await page.getByRole('button', { name: 'Revert to version 3' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Revert' }).click();
  await page.getByText('Update to version 4 failed', { exact: true }).waitFor({ state: 'detached' });
});

test('each failed run has its reason, and leads to its output', async (t) => {
  const report = (code) =>
    task('summary', `echo "Error ${code}"; exit ${code}`).replace(
      '  resources',
      `type = "batch"
       periodic { crons = ["0 3 29 2 *"] }
       restart {\n attempts = 0\n mode = "fail"\n}
       reschedule { attempts = 0 }
       resources`,
    );
  const page = await open(t, cluster, '/ui/jobs/summary');
  for (const code of [3, 4]) {
    await cluster.submit(report(code));
    await cluster.api('/v1/jobs/summary/dispatch', {});
    await page.getByRole('row').getByText(`Exit code ${code}`).waitFor();
  }
  await page.getByRole('row').getByText('Exit code 3').waitFor();
  await page.getByRole('navigation', { name: 'Job' }).getByRole('link', { name: 'Runs' }).click();
  await checkPage(page, 'job-failed-runs');
  await page.keyboard.press('t');
  await page.getByRole('button', { name: 'Problems 2' }).click();
  await checkPage(page, 'job-timeline-runs');
  await page.getByRole('listitem').filter({ hasText: 'failed: exit code 3' }).getByRole('link').click();
  await log(page).getByText('Error 3').waitFor();

  // This is the page of the run, which has ended.
  assert.equal(await page.getByRole('button', { name: /^(Scale|Restart|Revert|Stop)$/ }).count(), 0);
  await page.getByRole('navigation', { name: 'Job' }).getByRole('link', { name: 'File' }).click();
  await page.getByText('No changes', { exact: true }).waitFor();
  await checkPage(page, 'run-file');
});

test('hostile output is shown as text', async (t) => {
  const html = `<img src=x onerror=alert(1)><script>alert(1)</script><a href=//evil.test>link</a>`;
  const script = [
    `echo '${html}'`,
    String.raw`printf '\033]0;title\007\033]8;;http://evil.test\007\033[2J\033[8mhidden\r\000 \342\200\256 \377\n'`,
    String.raw`printf '\033[1;31mred\033[0m plain\n'`,
    String.raw`for i in $(seq 1000); do printf '\033[31ma\033[32mb'; done; echo`,
    String.raw`head -c 1048576 /dev/zero | tr '\0' x; echo`,
    'echo the end',
  ].join('; ');
  await cluster.run(task('hostile', script));
  const page = await open(t, cluster, '/ui/jobs/hostile/logs');
  await log(page).getByText('the end').waitFor();
  assert.deepEqual(await visibleLines(page), [
    html,
    String.raw`\x1b]0;title\x07\x1b]8;;http://evil.test\x07\x1b[2Jhidden\x0d\x00 \u202e ` + '\ufffd',
    'red plain',
    'ab'.repeat(1000),
    `${'x'.repeat(16_384)}1,032,192 more bytes not shown`,
    'the end',
  ]);
  assert.equal(await log(page).locator('img, script, a').count(), 0);
  const color = (locator) => locator.evaluate((e) => getComputedStyle(e).color);
  assert.notEqual(
    await color(log(page).getByText('red', { exact: true })),
    await color(log(page).getByText('the end')),
  );
  await checkPage(page, 'logs-hostile');

  await page.getByRole('button', { name: 'Wrap' }).click();
  await eventually('the wrapped lines fit, and the last one is in view', () =>
    log(page).evaluate((list) => {
      const last = [...list.querySelectorAll('.line')].at(-1);
      const gap = list.getBoundingClientRect().bottom - last.getBoundingClientRect().bottom;
      return list.scrollWidth <= list.clientWidth && last.textContent.includes('the end') && Math.abs(gap) < 2;
    }),
  );
  await checkPage(page, 'logs-wrapped');
});

test('the end of a long log says that there is more, but only if more was asked for', async (t) => {
  await cluster.run(task('report', 'seq -f %0300g 1500; echo done'));
  await eventually('it has printed all', async () => (await cluster.cube('logs', 'report')).includes('done'));
  const [{ ID }] = (await cluster.api('/v1/jobs/report')).Allocations;
  await cluster.cube('stop', 'report');
  const env = { ...cluster.env, CUBE_ADDR: cluster.server.url };
  const warnings = async (...args) => (await exec(await program('.'), ['logs', ...args], { env })).stderr;
  const hint = /some lines are missing.*'cube logs report -since 7d'/;
  await eventually('the log is cut', async () => hint.test(await warnings('-alloc', ID, '-tail', '-1')));
  assert.match(await warnings('report', '-tail', '-1'), hint);
  assert.equal(await warnings('report'), '');
  assert.equal(await warnings('-alloc', ID), '');

  const page = await open(t, cluster, '/ui/jobs/report/logs?last=2000');
  await page.getByText('Some lines are missing here').waitFor();
  await checkPage(page, 'logs-cut');
  await page.getByRole('button', { name: 'Search history' }).click();
  await page.getByText('1,501 lines').waitFor();
  assert.equal(await page.getByText('Some lines are missing').count(), 0);
});
