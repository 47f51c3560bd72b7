import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';
import { activate, checkFocus, tabTo } from './harness/keyboard.mjs';
import { helloImage, pushHello } from './harness/programs.mjs';

let cluster, image;
before(async () => {
  image = await helloImage();
  cluster = await startCluster({ dev: true });
});
after(() => cluster?.stop());

const editor = (page) => page.getByRole('textbox', { name: 'Task file' });
const plan = (page) => page.getByRole('region', { name: 'Plan' });
const button = (page, name) => page.getByRole('button', { name, exact: true });
const runButton = (page) => page.getByRole('button', { name: /^Run( version \d+| \d+ jobs)?$/ });
const currentJob = async (name) => (await cluster.api(`/v1/jobs/${name}`)).Job;
const storage = (page) => page.evaluate(() => JSON.stringify([{ ...localStorage }, { ...sessionStorage }]));

const textOf = (page) =>
  editor(page).evaluate((e) => [...e.querySelectorAll(':scope > .cm-line')].map((l) => l.textContent).join('\n'));
const hasText = (page, text) => eventually(`the editor shows ${text}`, async () => (await textOf(page)) === text);

/** Waits until the plan is for the current text and contains the given words. */
const planSays = (page, text) => plan(page).and(page.locator('[aria-busy=false]')).getByText(text).first().waitFor();

async function replaceText(page, text) {
  await editor(page).focus();
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.insertText(text);
}

/** Returns a task file. It has no instances unless the lines say otherwise, which keeps the tests fast. */
function taskFile(name, ...lines) {
  if (!lines.some((line) => line.startsWith('count'))) lines.push('count = 0');
  return `task "${name}" {\n${[`image = "${image}"`, ...lines].map((line) => `  ${line}\n`).join('')}}\n`;
}

// This test has to come first, because it needs an empty cluster.
test('a newcomer runs the first task with the keyboard alone', async (t) => {
  const page = await open(t, cluster, '/');
  let loads = 0;
  page.on('load', () => loads++);
  await activate(page, page.getByRole('link', { name: 'Run your first task' }));
  await planSays(page, 'Everything fits');
  await checkPage(page, 'run');

  // There is no registry to pull the example's image from.
  await tabTo(page, page.getByRole('textbox', { name: 'image' }));
  await page.keyboard.type(image);
  await planSays(page, image);
  await activate(page, runButton(page));
  await page.waitForURL('**/ui/jobs/hello');
  await page.getByRole('row', { name: /hello\[0\].*\brunning/ }).waitFor();
  await checkFocus(page);
  assert.equal((await cluster.api('/v1/jobs/hello')).Summary.Healthy, 1);
  assert.equal(loads, 0);
  assert.doesNotMatch(await storage(page), /cube\.draft/);
});

test('the keyboard leads from the overview to the reason why a job does not fit', async (t) => {
  await cluster.submit(taskFile('big', 'count = 1', 'resources { memory = 4000000 }'));
  const page = await open(t, cluster, '/ui/');
  await activate(page, page.getByRole('main').locator('a[href^="/ui/jobs/big"]').first());
  await activate(page, page.getByRole('navigation', { name: 'Job' }).getByRole('link', { name: 'Why' }));
  await page.waitForURL('**/ui/jobs/big/why');
  await tabTo(page, page.getByRole('main').getByRole('link', { name: 'dev', exact: true }).first());
  await page
    .getByText(/not enough memory/i)
    .first()
    .waitFor();

  await page.goto(`${cluster.server.url}/ui/jobs/big/file`);
  await replaceText(page, taskFile('big', 'count = 1', 'resources { memory = 3000000 }'));
  await planSays(page, 'not enough memory on the only node');
  await planSays(page, 'Some instances cannot be placed');
  await checkPage(page, 'file-does-not-fit');
});

test('a typo is marked in place and can be fixed with the keyboard alone', async (t) => {
  const page = await open(t, cluster, '/ui/run');
  await tabTo(page, editor(page));
  await page.keyboard.press('ControlOrMeta+a');
  // The emoji is one character for the server, but two for JavaScript.
  await page.keyboard.type(`task "typo" {\nimage = "${image}"\n/* 🧊 */ cuont = 0\n}`);
  await planSays(page, 'unknown key "cuont"; did you mean "count"?');
  assert.equal(await textOf(page), `task "typo" {\n  image = "${image}"\n  /* 🧊 */ cuont = 0\n}`);
  assert.equal((await page.locator('.cm-lintRange-error').allTextContents()).join(''), 'cuont');
  assert.ok(await runButton(page).isDisabled());
  await page.keyboard.press('ControlOrMeta+Enter');
  await page.getByText('Fix the problems in the file first').waitFor();
  await checkPage(page, 'run-typo');

  await activate(page, plan(page).getByRole('button', { name: /Line 3/ }));
  for (const _ of 'cuont') await page.keyboard.press('Delete');
  await page.keyboard.type('count');
  await page.keyboard.press('ControlOrMeta+Enter');
  await page.waitForURL('**/ui/jobs/typo');
  await checkFocus(page);
  assert.match((await currentJob('typo')).Source.HCL, /\*\/ count = 0/);
  assert.equal((await currentJob('typo')).Source.FileName, 'typo.hcl');
});

test('a change by somebody else is named, and merged into the draft', async (t) => {
  const pushed = await pushHello(cluster, 'shop');
  const file = (count, memory, level) =>
    taskFile(
      'shop:api',
      `count = ${count}`,
      '',
      `resources { memory = ${memory} }`,
      '',
      `env { LOG = "${level}" }`,
    ).replace(image, pushed);
  await cluster.submit(file(0, 64, 'info'));
  const page = await open(t, cluster, '/ui/jobs/shop:api/file', { token: await cluster.token('developer', 'shop') });
  await planSays(page, 'no changes to version 1');
  await replaceText(page, file(1, 64, 'debug'));
  await planSays(page, '1 new');
  await checkPage(page, 'file');

  // The other change arrives after the user has pressed Run, so only the check index can catch it.
  const theirs = () => cluster.submit(file(0, 96, 'warn'));
  await page.route('**/v1/jobs', (route) => theirs().then(() => route.continue()), { times: 1 });
  await runButton(page).click();
  const conflict = page.getByRole('alert').filter({ hasText: 'changed while you were editing' });
  await conflict.waitFor();
  const { Version, SubmittedBy } = await currentJob('shop:api');
  assert.equal(Version, 2);
  await conflict.getByText(`${SubmittedBy} submitted version 2`).waitFor();

  // A fresh plan must not make it possible to overwrite the change unseen.
  await page.reload();
  await planSays(page, 'version 3');
  await conflict.waitFor();
  assert.ok(await runButton(page).isDisabled());
  assert.equal(await textOf(page), file(1, 64, 'debug'));
  await checkPage(page, 'file-conflict');

  await button(page, 'Merge').click();
  await hasText(page, file(1, 96, 'debug'));
  await page.getByText('You both changed the same lines in 1 place').waitFor();
  await planSays(page, 'version 3');
  await checkPage(page, 'file-merge');
  await activate(page, button(page, 'Use theirs').last());
  await hasText(page, file(1, 96, 'warn'));
  await page.keyboard.press('ControlOrMeta+Enter');
  await page.waitForURL('**/ui/jobs/shop:api');
  assert.equal((await currentJob('shop:api')).Source.HCL, file(1, 96, 'warn'));
});

test('a new file does not overwrite a job that was created after the plan', async (t) => {
  const page = await open(t, cluster, '/ui/run');
  await replaceText(page, 'services:\n  web:\n    image: nginx\n');
  await planSays(page, 'This looks like a Compose file');
  await checkPage(page, 'run-compose');
  await replaceText(page, taskFile('race'));
  await planSays(page, 'task "race"');
  await cluster.submit(taskFile('race', 'priority = 20'));
  await runButton(page).click();
  await page.getByText('Job race changed while you were editing').waitFor();
  assert.equal((await currentJob('race')).Priority, 20);
  await button(page, 'Merge').click();
  await page.locator('.cm-deletedChunk').getByText('priority').waitFor();
});

test('a lost request is not called a rejection, and the plan comes back', async (t) => {
  const page = await open(t, cluster, '/ui/run');
  await replaceText(page, taskFile('lost'));
  await planSays(page, 'task "lost"');
  await page.route('**/v1/jobs', (route) => route.abort());
  await runButton(page).click();
  await page.getByText('The agent did not respond. The new plan will show').waitFor();
  await planSays(page, 'task "lost"');
});

test('a draft survives signing out, but its sensitive values do not', async (t) => {
  const variables = 'variable "key" { sensitive = true }\nvariable "region" { description = "Where to run" }\n';
  const source = variables + taskFile('one', 'env = { KEY = var.key, REGION = var.region }') + taskFile('two');
  const page = await open(t, cluster, '/ui/run', { token: await cluster.token('admin') });
  const field = (name) => page.getByRole('textbox', { name });
  await replaceText(page, source);
  await planSays(page, '2 missing values');
  assert.equal(await page.locator('.cm-lintRange-error').count(), 0);
  await checkPage(page, 'run-variables');
  await field('key').fill('hush\nhush');
  await field('region').fill('north');
  await field('Namespace').fill('team');
  await button(page, 'Run 2 jobs').waitFor();
  await replaceText(page, source.replace('sensitive = true', ''));
  await planSays(page, '1 missing value');
  await replaceText(page, source);
  await planSays(page, 'Everything fits');
  assert.match(await storage(page), /north/);
  assert.doesNotMatch(await storage(page), /hush/);

  await button(page, 'Account and settings').click();
  await button(page, 'Sign out').click();
  await editor(page).waitFor({ state: 'detached' });
  await page.addInitScript((token) => sessionStorage.setItem('cube.token', token), cluster.adminToken);
  await page.reload();
  await planSays(page, '1 missing value');
  assert.equal(await textOf(page), source);
  assert.equal(await field('region').inputValue(), 'north');
  await field('key').fill('hush');
  await page.keyboard.press('ControlOrMeta+Enter');
  await page.waitForURL('**/ui/jobs/team:one');
  assert.equal((await currentJob('team:two')).Version, 1);

  await page.goto(`${cluster.server.url}/ui/jobs/team:one/file?line=3`);
  await planSays(page, '1 missing value');
  assert.match(await page.locator('.cm-activeLine').textContent(), /^task "one"/);
  await field('key').fill('hush');
  await planSays(page, 'No changes');
});

test('the file follows the job, and the plan warns about manual scaling', async (t) => {
  await cluster.submit(taskFile('queue', 'priority = 10'));
  const page = await open(t, cluster, '/ui/jobs/queue/file');
  await planSays(page, 'No changes');
  const untidy = `# <b>hello</b>\ntask "queue" {\nimage="${image}"\ncount=0\n}\n`;
  await cluster.submit(untidy);
  await hasText(page, untidy);
  await cluster.api('/v1/jobs/queue/scale', { Count: 1 });
  await planSays(page, 'manually scaled queue from 0 to 1. This file sets the count to 0');
  await planSays(page, 'with 1 warning');
  await checkPage(page, 'file-undoes-scaling');

  await button(page, 'Format').click();
  await hasText(page, `# <b>hello</b>\n${taskFile('queue')}`);
  await button(page, 'Discard draft').click();
  await hasText(page, untidy);
  assert.doesNotMatch(await storage(page), /cube\.draft/);
});

test('a viewer can validate a file, and is told why there is no plan', async (t) => {
  const page = await open(t, cluster, '/ui/run', { token: await cluster.token('viewer') });
  const plans = []; // Each of these would be denied, and end up in the audit log.
  page.on('request', (request) => request.url().endsWith('/v1/plan') && plans.push(request));
  await planSays(page, 'You need the "run" capability in namespace default');
  await replaceText(page, taskFile('viewed'));
  await planSays(page, 'The file is valid');
  assert.ok(await runButton(page).isDisabled());
  assert.equal(plans.length, 0);
});

test('a job submitted as JSON is only shown, and so is any file on a phone', async (t) => {
  await cluster.api('/v1/jobs', { Job: { Name: 'json', Tasks: [{ Name: 'json', Image: image, Count: 0 }] } });
  const phone = { viewport: { width: 360, height: 740 }, isMobile: true, hasTouch: true };
  const page = await open(t, cluster, '/ui/jobs/json/file', phone);
  await page.getByText('This job was submitted as JSON').waitFor();
  await page.getByText(`"Image": "${image}"`).waitFor();
  assert.equal(await editor(page).count(), 0);
  await checkPage(page, 'file-json');

  await page.goto(`${cluster.server.url}/ui/run`);
  await page.getByText('Read-only on a phone').waitFor();
  const text = await textOf(page);
  await editor(page).focus();
  await page.keyboard.type('x');
  await page.keyboard.press('Delete');
  assert.equal(await textOf(page), text);
});
