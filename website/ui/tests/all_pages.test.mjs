// What holds for all pages: URLs restore them, they adapt to the screen, and they stay within their budgets.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, loaded, open } from './harness/browser.mjs';
import { startCluster } from './harness/cluster.mjs';
import { startShop } from './harness/shop.mjs';

let cluster;
before(async () => (cluster = await startShop()));
after(() => cluster?.stop());

test('the overview says why a job is not running and how to fix it', async (t) => {
  const page = await open(t, cluster, '/');
  const problem = (job) => page.getByRole('listitem').filter({ has: page.getByRole('heading', { name: job }) });
  await problem('analytics')
    .getByText(/not enough memory/i)
    .waitFor();
  await problem('analytics').getByText('Fix', { exact: true }).waitFor();
  await problem('mailer')
    .getByText(/code 3/)
    .waitFor();
  await checkPage(page, 'overview');
  await problem('analytics').getByRole('link', { name: 'Why' }).click();
  await page.getByText('How to fix this').waitFor();
  await checkPage(page, 'overview-why');
});

test('the overview of an empty cluster says how to add a node', async (t) => {
  const empty = await startCluster();
  t.after(() => empty.stop());
  const page = await open(t, empty, '/ui/');
  await page.getByText('cube agent -client -join').waitFor();
  await checkPage(page, 'overview-empty');
  await page.goto(`${empty.server.url}/ui/no-such-page`);
  await page.getByRole('link', { name: 'Go to the overview' }).waitFor();
  await checkPage(page, 'not-found');
});

test('every template has a plan', async (t) => {
  const headers = { Authorization: `Bearer ${cluster.adminToken}`, 'Content-Type': 'application/json' };
  const stored = await fetch(`${cluster.server.url}/v1/secrets/db-password`, {
    method: 'PUT',
    headers,
    body: 'hush-hush',
  });
  assert.ok(stored.ok, await stored.text());
  const page = await open(t, cluster, '/ui/run');
  for (const [name, job] of Object.entries({ Website: 'site', PostgreSQL: 'db', 'Cron job': 'nightly' })) {
    await page.getByRole('group', { name: 'Templates' }).getByRole('button', { name }).click();
    await page.locator('.plan').getByRole('heading', { name: job }).waitFor();
  }
  await checkPage(page, 'run-templates');
});

test('the first load is small', async (t) => {
  const page = await open(t, cluster, '/ui/');
  await loaded(page);
  const sizes = await page.evaluate(() =>
    ['navigation', 'resource'].flatMap((type) => performance.getEntriesByType(type).map((e) => e.transferSize)),
  );
  const bytes = sizes.reduce((a, b) => a + b);
  t.diagnostic(`${sizes.length} requests, ${bytes} bytes`);
  assert.ok(bytes > 10_000 && bytes < 90_000, `${bytes} bytes`);
  assert.ok(sizes.length <= 15, `${sizes.length} requests`);
});

// Each URL has filters or a tab, and some text that only shows if they are applied.
const views = [
  ['/ui/', 'analytics'],
  ['/ui/jobs?search=mail', 'mailer'],
  ['/ui/jobs/web', 'web[2]'],
  ['/ui/jobs/web/logs?instance=1', 'web[1]'],
  ['/ui/jobs/web/timeline', 'submitted'],
  ['/ui/jobs/analytics/why', 'not enough memory'],
  ['/ui/jobs/web/versions', 'Version 1'],
  ['/ui/jobs/web/file', 'test.hcl'],
  ['/ui/nodes?color=memory', 'n3'],
  ['/ui/nodes?tab=table&search=n2', 'n2'],
  ['/ui/nodes?tab=servers', 's1'],
  ['/ui/nodes/n1', 'raw_exec'],
  ['/ui/routes?tab=services', 'web.cube.internal'],
  ['/ui/events?topic=node', 'is ready'],
  ['/ui/sim?down=n1', 'n1 fails'],
  ['/ui/run', 'Plan'],
];

/** Waits for a view and returns its selected tabs and the values of its controls. */
async function readView(page, text) {
  await page.getByRole('main').getByText(text).filter({ visible: true }).first().waitFor();
  await loaded(page);
  return page.evaluate(() => ({
    url: location.href,
    tabs: [...document.querySelectorAll('[aria-current]')].map((e) => e.textContent),
    controls: [...document.querySelectorAll('main :is(input, select)')].map((e) => e.value),
  }));
}

test('every view survives Reload and Back, and fits at 200% zoom', async (t) => {
  // At 200%, a window of 1280 pixels is 640 CSS pixels wide.
  const options = { viewport: { width: 640, height: 400 }, deviceScaleFactor: 2, colorScheme: 'dark' };
  const page = await open(t, cluster, '/ui/', options);
  for (const [url, text] of views) {
    await page.goto(cluster.server.url + url);
    const first = await readView(page, text);
    const overflow = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    assert.ok(overflow <= 0, `${url} is ${overflow} px too wide`);

    await page.reload();
    assert.deepEqual(await readView(page, text), first, 'after Reload');

    const elsewhere = url.startsWith('/ui/routes') ? 'Events' : 'Routes';
    await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name: elsewhere }).click();
    await page.getByRole('heading', { name: elsewhere, level: 1 }).waitFor();
    await page.goBack();
    assert.deepEqual(await readView(page, text), first, 'after Back');
  }
});
