// The palette, and the pages for events and routes.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, loaded, open } from './harness/browser.mjs';
import { startCluster } from './harness/cluster.mjs';
import { exec } from './harness/programs.mjs';

let cluster;
before(async () => {
  cluster = await startCluster();
  await cluster.addClient('', ['-edge']);
  await cluster.nodesReady(1);
});
after(() => cluster?.stop());

const task = (name, ...lines) =>
  `task "${name}" {\n driver = "raw_exec"\n command = "sleep"\n args = ["3600"]\n ${lines.join('\n')}\n}\n`;

test('the routes page shows where traffic goes', async (t) => {
  const page = await open(t, cluster, '/ui/routes');
  await page.getByRole('heading', { name: 'No routes yet' }).waitFor();
  await checkPage(page, 'routes-empty');

  const request = 'req -x509 -newkey rsa:2048 -nodes -days 60 -keyout key.pem -out chain.pem -subj /CN=shop.test';
  await exec('openssl', [...request.split(' '), '-addext', 'subjectAltName=DNS:shop.test'], { cwd: cluster.dir });
  await cluster.cube('certificate', 'set', '-cert', 'chain.pem', '-key', 'key.pem', 'shop');
  await cluster.submit(
    task('shop', 'count = 2', 'port "http" { check = false }', 'route "shop.test" { tls = "shop" }'),
  );
  await cluster.submit(task('blog', 'count = 0', 'port "http" {}', 'route "blog.test" {}'));
  const shop = page.getByRole('row', { name: /shop.test/ });
  await shop.getByText('2 of 2 healthy').waitFor();
  await shop.getByText(/shop,\s+expires\s+in 59d/).waitFor();
  assert.match(await shop.getByRole('link', { name: 'shop.test' }).getAttribute('href'), /^https:\/\/shop.test/);
  await page.getByRole('row', { name: /blog.test.*scaled to 0/ }).waitFor();
  await page
    .getByRole('table', { name: 'Edge nodes' })
    .getByRole('row', { name: /n1 ready/ })
    .waitFor();
  await checkPage(page, 'routes');

  await page.getByRole('searchbox').fill('blog');
  await page.reload();
  await page.getByRole('row', { name: /blog.test/ }).waitFor();
  assert.equal(await shop.count(), 0);

  await page.getByRole('link', { name: 'Services', exact: true }).click();
  await page.getByRole('row', { name: /shop.cube.internal.*2 of 2 healthy/ }).waitFor();
  await checkPage(page, 'services');
});

test('certificates are listed by host and by name', async (t) => {
  const page = await open(t, cluster, '/ui/certificates');
  await page.getByRole('row', { name: /shop.test valid.*in 59d/ }).waitFor();
  await checkPage(page, 'certificates');
  await page.getByRole('link', { name: 'Your own' }).click();
  await page.getByTitle('It is used by shop.test').waitFor();
  await checkPage(page, 'certificates-custom');
});

test('maintenance starts at the route and shows on its job', async (t) => {
  const page = await open(t, cluster, '/ui/routes?search=shop');
  await page.getByRole('button', { name: 'Maintenance' }).click();
  await page.getByRole('button', { name: 'Start maintenance' }).click();
  await page.getByRole('cell', { name: 'In maintenance', exact: true }).waitFor();
  await page.getByRole('link', { name: 'Jobs' }).click();
  await page
    .getByRole('row', { name: /in maintenance https:..shop.test/ })
    .getByRole('link')
    .first()
    .click();
  await page.getByRole('button', { name: 'End maintenance' }).click();
  await page.getByText('shop.test is in maintenance').waitFor({ state: 'detached' });
});

test('the events page follows, pauses, filters and links to a moment', async (t) => {
  const page = await open(t, cluster, '/ui/events');
  const rows = page.getByRole('list', { name: 'Events' }).locator('[data-row]');
  const about = (job) => rows.filter({ has: page.getByRole('link', { name: job, exact: true }) });
  await rows.getByText('node n1 is ready').waitFor();
  await page.getByText('For older events').waitFor();
  assert.equal(await rows.getByText('Evaluation complete').count(), 0);
  await checkPage(page, 'events');

  await page.getByLabel('Topic').selectOption('Jobs');
  await cluster.submit(task('first', 'count = 0'));
  await about('first').waitFor();
  assert.match(await rows.first().innerText(), /first\s+Version 1 submitted/);

  await page.getByRole('button', { name: 'Pause' }).click();
  await cluster.submit(task('second', 'count = 0'));
  await page.getByText('Resume to see new events.').waitFor();
  assert.equal(await about('second').count(), 0);
  await page.getByRole('button', { name: 'Resume' }).click();
  await about('second').waitFor();

  await about('first').getByTitle('Link to this event').click();
  await page.reload();
  await about('second').waitFor();
  assert.deepEqual(await rows.locator('.subject').allInnerTexts(), ['first', 'second']);

  await page.getByRole('link', { name: 'Show the latest events' }).click();
  await page.getByLabel('Job', { exact: true }).fill('nothing');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'No events match these filters' }).waitFor();
  await page.getByLabel('Node', { exact: true }).fill('n9');
  await page.keyboard.press('Enter');
  await page.getByRole('alert').getByText('n9').waitFor();
  await page.getByRole('link', { name: 'Clear filters' }).click();
  await rows.getByText('node n1 is ready').waitFor();

  for (const name of ['many', 'more']) {
    await cluster.submit(Array.from({ length: 125 }, (_, i) => task(`${name}-${i}`, 'count = 0')).join(''));
  }
  await page.getByText('Showing the latest 250 events').waitFor();
  assert.equal(await rows.count(), 250);
});

test('the palette works with the keyboard alone', async (t) => {
  await cluster.submit(task('volume-backup', 'count = 0'));
  const page = await open(t, cluster, '/ui/routes');
  const field = page.getByRole('combobox', { name: 'Search' });
  const search = async (text) => {
    // A closed dialog loses its role at once, but the page only learns of that in a later event.
    await page.locator('dialog[aria-label=Search]').waitFor({ state: 'detached' });
    await page.keyboard.press('/');
    await page.keyboard.type(text);
  };
  await loaded(page);

  await search('volume-');
  await page.getByRole('option', { name: /^volume-backup/, selected: true }).waitFor();
  await checkPage(page, 'palette');
  await page.keyboard.press('ArrowDown');
  const logs = page.getByRole('option', { name: 'Show the logs of volume-backup', selected: true });
  assert.equal(await field.getAttribute('aria-activedescendant'), await logs.getAttribute('id'));
  await field.fill('zzzzqq');
  await page.getByText('Nothing matches “zzzzqq”').waitFor();
  await page.keyboard.press('Escape');

  await search('events');
  await page.keyboard.press('Enter'); // before the results have arrived
  await page.getByRole('heading', { name: 'Events', level: 1 }).waitFor();

  await search('dark theme');
  await page.keyboard.press('Enter');
  await page.locator('html[data-theme=dark]').waitFor();

  await cluster.cube('secret', 'set', '-from-file', `stripe-key=${await cluster.write('value', 'x')}`);
  await search('stripe');
  await page.getByRole('group', { name: 'Secrets' }).getByRole('option', { name: 'stripe-key' }).waitFor();
  await page.keyboard.press('Escape');

  await search('n1');
  await page.keyboard.press('Enter');
  await page.waitForURL('**/ui/nodes/n1');
});

test('the palette searches the documentation', async (t) => {
  const page = await open(t, cluster, '/ui/routes');
  await page.getByRole('button', { name: 'Search' }).click();
  await page.getByRole('combobox').fill('rolling update');
  await page.getByRole('group', { name: 'Documentation' }).getByRole('option').first().click();
  await page.waitForURL('**/docs/**');
});
