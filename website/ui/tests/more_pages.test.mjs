// The pages in the More menu, and the way from a crash to its logs.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';
import { exec } from './harness/programs.mjs';

const task = (name, script, more = '') => `task "${name}" {
  driver  = "raw_exec"
  command = "/bin/sh"
  args    = ["-c", "${script}"]
  update { min_healthy_time = "0s" }
  ${more}
}
`;
const click = (within, name) => within.getByRole('button', { name, exact: true }).click();
const row = (page, name) => page.getByRole('row', { name });

async function goTo(page, name) {
  await click(page, 'More');
  await page.getByRole('navigation', { name: 'Main' }).getByRole('link', { name }).click();
  await page.getByRole('heading', { name, level: 1 }).waitFor();
}

let cluster, store;
before(async () => {
  store = await fs.mkdtemp(path.join(os.tmpdir(), 'cube-ui-store-'));
  cluster = await startCluster({ clients: 1, settings: `backup {\n to = "${store}"\n every = "90m"\n}` });
  await cluster.submit(
    task('db', 'echo rows > $CUBE_VOLUME_DATA/rows; exec sleep 3600', 'volume "data" {\n backup {}\n}'),
  );
  await cluster.submit(task('app', 'echo last words; exit 3'));
});
after(async () => {
  await cluster?.stop();
  await fs.rm(store, { recursive: true, force: true });
});

test('a secret is added, changed, reverted and deleted, and its value is never shown', async (t) => {
  const page = await open(t, cluster, '/ui/secrets', { token: await cluster.token('developer', 'shop') });
  const dialog = page.getByRole('dialog');
  const value = async () => atob((await cluster.api('/v1/secrets/shop:key/value')).Value);
  await page.getByRole('heading', { name: 'No secrets yet' }).waitFor();
  await click(page, 'Add a secret');
  await dialog.getByLabel('Name').fill('shop:key');
  await dialog.getByLabel('Value').fill('hunter "1"');
  await click(dialog, 'Save');
  await click(page, 'Change');
  await dialog.getByLabel('Value').fill('hunter2\n');
  await click(dialog, 'Save');
  await row(page, /shop:key 2/).waitFor();
  assert.equal(await value(), 'hunter2');
  assert.doesNotMatch(await page.content(), /hunter/);
  await checkPage(page, 'secrets');
  await click(page, 'Revert');
  await click(dialog, 'Revert');
  await row(page, /shop:key 3/).waitFor();
  assert.equal(await value(), 'hunter "1"');
  await click(page, 'Delete');
  await click(dialog, 'Delete');
  await page.getByRole('heading', { name: 'No secrets yet' }).waitFor();

  await goTo(page, 'Access');
  await page.getByText('Ask an administrator for the admin role').waitFor();
  await click(page, 'More');
  await checkPage(page, 'forbidden');
});

test('only an administrator revokes a token, and the audit log says who did', async (t) => {
  const token = await cluster.token('ci');
  await assert.rejects(cluster.api('/v1/access/tokens', undefined, await cluster.browserToken(token)), /403/);
  const page = await open(t, cluster, '/ui/access');
  await row(page, /token:ci-\d ci all/).waitFor();
  await checkPage(page, 'access');
  await page.getByRole('link', { name: 'Tokens' }).click();
  await page.getByText('this browser').waitFor();
  await checkPage(page, 'tokens');
  await click(row(page, /service ci/), 'Revoke');
  await click(page.getByRole('dialog'), 'Revoke');
  await row(page, /service ci/).waitFor({ state: 'detached' });
  await assert.rejects(cluster.api('/v1/jobs', undefined, token), /401/);

  await goTo(page, 'Audit log');
  await row(page, /admin-\d.*token.revoke/).waitFor();
  await click(page, 'Check for tampering');
  await page.getByText('The log on s1 is intact').waitFor();
  await checkPage(page, 'audit');
  await page.getByLabel('Result').selectOption('denied');
  await row(page, /token.revoke/).waitFor({ state: 'detached' });
});

test('a crash leads to the logs of the instance that crashed, even on a phone', async (t) => {
  await eventually('it has crashed', async () =>
    (await cluster.api('/v1/jobs/app/timeline')).some((e) => e.Type === 'restarted'),
  );
  await cluster.run(task('app', 'echo all is well; exec sleep 3600'));
  const page = await open(t, cluster, '/ui/jobs/app', { viewport: { width: 360, height: 640 } });
  await page.getByRole('list', { name: 'Earlier instances' }).getByText('v1 on n1').waitFor();
  await page.getByRole('navigation', { name: 'Job' }).getByRole('link', { name: 'Timeline' }).click();
  await page.getByRole('listitem').filter({ hasText: 'restarted' }).getByRole('link', { name: 'Logs' }).first().click();
  const line = await page.getByText('last words').first().boundingBox();
  assert.ok(line.y + line.height < 640, `the first line is at ${line.y}`);
  await page.getByText('past', { exact: true }).waitFor();
  assert.equal(await page.getByText('all is well').count(), 0);
  await checkPage(page, 'logs-crash');
  await page.getByRole('link', { name: 'Show the live logs' }).click();
  await page.getByText('all is well').waitFor();
});

test('a volume is backed up, and the backups say how to restore them', async (t) => {
  const page = await open(t, cluster, '/ui/volumes');
  await row(page, /data_db n1 in use db/).waitFor();
  await checkPage(page, 'volumes');
  await page.getByRole('link', { name: 'data_db' }).click();
  await click(page, 'Back up now');
  await page.getByText('Backed up data_db').waitFor();
  await row(page, /db\[0\] on n1/)
    .first()
    .waitFor();
  await checkPage(page, 'volume');
  await goTo(page, 'Backups');
  await click(row(page, /data_db/).first(), 'Restore');
  await page.getByText(/cube volume restore data_db \w{8}/).waitFor();
  await click(page, 'Close');
  await cluster.api('/v1/operator/backups', {});
  await page.getByRole('link', { name: 'Cluster' }).click();
  await row(page, /2 jobs, 1 node/)
    .first()
    .waitFor();
  await page.getByText('every 1h30m').waitFor();
  await checkPage(page, 'backups-cluster');
});

test('the backups follow a store that stops, hangs and returns', async (t) => {
  const marker = path.join(store, '.cube-store');
  const id = await fs.readFile(marker);
  await fs.rename(marker, `${marker}.away`); // as if the disk were not mounted
  const page = await open(t, cluster, '/ui/backups');
  const failure = page.getByText(/disk is not mounted/);
  await failure.waitFor();

  // The server reads this file before any other. A pipe blocks it as a dead file server would.
  await exec('mkfifo', [marker]);
  const pipe = await fs.open(marker, 'r+');
  const waiting = page.getByText(`Waiting for the backup store ${store} to answer`);
  try {
    await waiting.waitFor();
    await checkPage(page, 'backups-store-hangs');
  } finally {
    await fs.rename(`${marker}.away`, marker);
    await pipe.write(id);
    await pipe.close();
  }
  await row(page, /data_db/)
    .first()
    .waitFor();
  assert.equal(await failure.or(waiting).count(), 0);

  await goTo(page, 'Volumes');
  await row(page, /data_db n1 in use db .*(ago|just now)/).waitFor();
  await page.goto(`${cluster.server.url}/ui/volumes/nothing`);
  await page.getByTitle('No node has this volume').getByText('Back up now').waitFor();
  await page.getByTitle('There are no backups').getByText('Verify backups').waitFor();
});

test('the doctor, images and namespaces have pages', async (t) => {
  const page = await open(t, cluster, '/ui/doctor');
  await page.getByText(/checks on 1 server and 1 node/).waitFor();
  await checkPage(page, 'doctor');
  await goTo(page, 'Images');
  await page.getByRole('heading', { name: 'No images yet' }).waitFor();
  await cluster.api('/v1/namespaces/staging/quota', { Instances: 7 });
  await goTo(page, 'Namespaces');
  await row(page, /staging.*0 of 7/).waitFor();
  await checkPage(page, 'namespaces');
  await page.getByRole('link', { name: 'staging' }).click();
  await page.getByRole('heading', { name: 'No matching jobs' }).waitFor();
  await page.getByLabel('Namespace').selectOption('default');
  await row(page, /db running/).waitFor();
});

test('a change that puts data at risk needs consent, and deleted data says how to recover it', async (t) => {
  await cluster.run(task('pg', 'echo rows > $CUBE_VOLUME_DATA/rows; exec sleep 3600', 'volume "data" {}'));
  const count = async () => (await cluster.api('/v1/jobs/pg')).Job.Tasks[0].Count;
  const page = await open(t, cluster, '/ui/jobs/pg');
  const scale = page.getByRole('dialog', { name: /Scale/ });
  const consent = page.getByRole('dialog', { name: 'This change puts data at risk' });
  await click(page, 'Scale');
  await scale.getByLabel('Instances').fill('2');
  await click(scale, 'Scale');
  await consent.getByText('would get its own volume data_pg').waitFor();
  await checkPage(page, 'consent');
  await click(consent, 'Go ahead'); // does nothing, because the name is not confirmed
  await click(consent, 'Cancel');
  await scale.getByText('Nothing was changed').waitFor();
  assert.equal(await count(), 1);

  await click(scale, 'Scale');
  await consent.getByLabel('I accept this for data_pg').check();
  await click(consent, 'Go ahead');
  await scale.waitFor({ state: 'detached' });
  assert.equal(await count(), 2);

  await cluster.cube('task', 'stop', '-purge', 'pg');
  await cluster.cube('volume', 'delete', '-accept-loss', 'data_pg', 'data_pg');
  const volumes = await open(t, cluster, '/ui/volumes');
  await row(volumes, /data_pg.*deleted/)
    .getByRole('link', { name: 'data_pg' })
    .click();
  await volumes.getByText(/Deleted .* expires/).waitFor();
  await checkPage(volumes, 'volume-deleted');
  await click(volumes, 'Recover');
  const [command] = (await volumes.getByRole('dialog').innerText()).match(/volume recover data_pg \w{8}/);
  await cluster.cube(...command.split(' '));
});
