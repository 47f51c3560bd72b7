// What the pages say about machines that may die, and about those that have taken the majority along.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkPage, loaded, open } from './harness/browser.mjs';
import { startCluster } from './harness/cluster.mjs';
import { helloImage } from './harness/programs.mjs';

test('with two servers, the overview, What if and the CLI agree that nothing would move', async (t) => {
  const cluster = await startCluster({ servers: 2, both: true });
  t.after(() => cluster.stop());
  await cluster.run(`
    task "storefront-web" {
      image = "${await helloImage()}"
      count = 2
      constraint { distinct_hosts = true }
      update { min_healthy_time = "0s" }
    }`);
  const page = await open(t, cluster, '/ui/');
  const majority = page.getByText('The servers lose their majority');
  await majority.first().waitFor();
  await page.getByRole('link', { name: 'Simulate losing s2' }).click();
  const summary = 'Nothing would move: the cluster would have no leader';
  await page.getByText(summary).waitFor();
  await majority.waitFor();
  await checkPage(page, 'sim-no-majority');
  await assert.rejects(cluster.cube('sim', 'node-down', 's2'), { code: 1, stdout: new RegExp(`^${summary}`) });
  await page.goto(`${cluster.server.url}/ui/nodes/s2`);
  await page.getByText(summary).waitFor();
});

test('the overview has the forecast, and nothing is called running without a leader', async (t) => {
  const cluster = await startCluster({ servers: 3, clients: 2 });
  t.after(() => cluster.stop());
  const image = await helloImage();
  await cluster.run(`
    task "shop" {
      image = "${image}"
      port "http" { to = 8080 }
      route "shop.test" { tls = "off" }
    }
    task "db" {
      image = "${image}"
      port "sql" { to = 8080 }
      volume "data" { destination = "/data" }
    }`);
  const page = await open(t, cluster, '/ui/');
  await page.getByText(/shop.test may stop until you run cube node recover n\d/).waitFor();
  await checkPage(page, 'overview-forecast');

  for (const server of cluster.servers.filter((s) => s !== cluster.server)) await server.kill();
  await page.getByText('Unknown without a leader.').first().waitFor();
  await checkPage(page, 'overview-no-leader');
  for (const url of ['/ui/', '/ui/jobs', '/ui/jobs/shop', '/ui/nodes', '/ui/nodes/n1']) {
    await page.goto(cluster.server.url + url);
    await page.getByText('No leader is responding').waitFor();
    await loaded(page);
    const main = page.getByRole('main');
    await main
      .getByText(/unknown/)
      .first()
      .waitFor();
    assert.deepEqual(
      await main
        .locator('span')
        .getByText(/^\s*(\d+ )?(running|ready)$/)
        .allTextContents(),
      [],
      url,
    );
  }
});
