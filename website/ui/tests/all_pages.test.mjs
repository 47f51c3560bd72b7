// What holds for all pages: URLs restore them, they adapt to the screen, and they stay within their budgets.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, loaded, newContext, open } from './harness/browser.mjs';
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
