import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { checkPage, open } from './harness/browser.mjs';
import { eventually, startCluster } from './harness/cluster.mjs';
import { helloImage } from './harness/programs.mjs';

const cluster = await startCluster({ servers: 2, clients: 1 });
after(() => cluster.stop());
await cluster.run(`
task "box" {
  driver  = "raw_exec"
  command = "/bin/sleep"
  args    = ["600"]
}`);
const instanceOf = async (job) => (await cluster.api(`/v1/jobs/${job}/allocations`))[0].ID;
const url = `/ui/exec/${await instanceOf('box')}`;
const inBox = (script) => cluster.cube('task', 'exec', 'box', '--', 'sh', '-c', script);

const rows = async (page) => (await page.locator('.xterm-rows > div').allTextContents()).map((row) => row.trim());
const shows = (page, pattern) =>
  eventually(`the terminal shows ${pattern}`, async () => {
    assert.match((await rows(page)).join('\n'), pattern);
    return true;
  });
const status = (page, text) => page.getByRole('status').getByText(text, { exact: true }).waitFor();

async function connect(page) {
  await page.getByRole('button', { name: 'Connect', exact: true }).press('Enter');
  await status(page, 'connected');
  await shows(page, /[$#]$/m);
}

test('vi, resizing, Ctrl-C and the exit code work through a follower', async (t) => {
  const leader = await cluster.leader();
  const page = await open(t, cluster, url, { agent: cluster.servers.find((s) => s !== leader) });
  await page.getByRole('heading', { name: 'box[0]', exact: true }).waitFor();
  await page.getByRole('link', { name: 'n1' }).waitFor();
  await checkPage(page, 'terminal-start');
  await connect(page);

  await page.keyboard.type('vi -u NONE -n note.txt\n');
  await shows(page, /^~\n~$/m);
  await page.keyboard.type('igrüße from the browser');
  await page.keyboard.press('Escape');
  await page.keyboard.type(':wq\n');
  await eventually('vi has saved the file', async () => (await inBox('cat note.txt')) === 'grüße from the browser\n');

  const before = (await rows(page)).length;
  await page.setViewportSize({ width: 900, height: 600 });
  await eventually('the terminal is smaller', async () => (await rows(page)).length < before);
  await shows(page, /[$#]$/m);
  await page.keyboard.type('stty size\n');
  await shows(page, new RegExp(`^${(await rows(page)).length} \\d+$`, 'm'));

  await page.keyboard.type(`sh -c 'echo asleep; exec sleep 600'\n`);
  await shows(page, /^asleep$/m);
  await page.keyboard.press('Control+c');
  await shows(page, /\^C\n.*[$#]$/m);
  await page.keyboard.type('echo code $?\n');
  await shows(page, /^code 130$/m);
  await checkPage(page, 'terminal');

  await page.keyboard.press('Control+Shift+Period');
  assert.equal(await page.evaluate(() => document.activeElement.textContent.trim()), 'Disconnect');
  await page.keyboard.press('Tab');
  await page.keyboard.type('exit 3\n');
  await status(page, 'exited with code 3');
  assert.match(await cluster.cube('audit'), /instance\.exec.*box\[0\]/);
});

test('escape codes cannot create links or change the clipboard or the title', async (t) => {
  const page = await open(t, cluster, url, { permissions: ['clipboard-read', 'clipboard-write'] });
  const dialogs = [];
  page.on('dialog', (dialog) => dialogs.push(dialog.message()) && dialog.dismiss());
  await connect(page);
  await page.evaluate(() => navigator.clipboard.writeText('mine'));
  const codes = String.raw`\033[2J\033[H\033]52;c;ZXZpbA==\007\033]0;evil\007\033]8;;http://evil.test\007click here\n`;
  await page.keyboard.type(`printf '${codes}'\n`);
  await shows(page, /^click here$/m);
  const { x, y } = await page.locator('.xterm-rows').boundingBox();
  await page.mouse.move(x + 20, y + 8, { steps: 3 });
  await page.mouse.click(x + 22, y + 8, { delay: 50 });
  assert.equal(await page.evaluate(() => navigator.clipboard.readText()), 'mine');
  assert.equal(await page.title(), 'box[0] · Terminal · Cube');
  assert.deepEqual(dialogs, []); // xterm.js would ask before it opens a link
  assert.equal(page.context().pages().length, 1);
});

test('closing the tab ends the command', async (t) => {
  const page = await open(t, cluster, url);
  await connect(page);
  await page.keyboard.type('echo $$ > shell.pid\n');
  const pid = await eventually('the shell has written its ID', async () => (await inBox('cat shell.pid')).trim());
  const alive = async () => (await inBox(`kill -0 ${pid} && echo yes || true`)) === 'yes\n';
  assert.ok(await alive());
  await page.close();
  await eventually('the shell has ended', async () => !(await alive()));
});

test('the page explains why there is no terminal', async (t) => {
  await cluster.run(`task "hello" {\n image = "${await helloImage()}"\n}`);
  const page = await open(t, cluster, `/ui/exec/${await instanceOf('hello')}`);
  await page.getByRole('button', { name: 'Connect' }).click();
  await page.getByRole('alert').getByText('This instance has no sh command').waitFor();
  await checkPage(page, 'terminal-no-shell');
  await page.goto(`${cluster.server.url}/ui/exec/ffffffff`);
  await page.getByRole('alert').getByText('(not_found)').waitFor();

  const viewer = await open(t, cluster, url, { token: await cluster.token('viewer') });
  await viewer.getByText('You need the "exec" capability').waitFor();
  assert.ok(await viewer.getByRole('button', { name: 'Connect' }).isDisabled());
});

test('a lost connection is reported, and only the user reconnects', async (t) => {
  const page = await open(t, cluster, url);
  let sockets = 0;
  page.on('websocket', () => sockets++);
  await connect(page);
  await cluster.clients[0].kill();
  await page.getByRole('alert').getByText('connection').waitFor();
  await status(page, 'not connected');
  await cluster.clients[0].start();
  await eventually('the node is back', async () => (await inBox('echo back')) === 'back\n');
  assert.equal(sockets, 1);
  await connect(page);
});
