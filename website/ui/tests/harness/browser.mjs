// Chromium, and the checks that every page has to pass.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { after } from 'node:test';
import { gunzipSync } from 'node:zlib';
import axe from 'axe-core';
import { chromium } from 'playwright-core';
import { patience } from './cluster.mjs';
import { program, repository } from './programs.mjs';

const desktop = { width: 1280, height: 800 };
const phone = { width: 360, height: 740 };
const maxElements = 3000;

let browser;
after(async () => (await browser)?.close());

function findChromium() {
  const candidates = process.env.PATH.split(path.delimiter).flatMap((dir) =>
    ['chromium', 'chromium-browser', 'google-chrome'].map((name) => path.join(dir, name)),
  );
  const found = process.env.CHROMIUM ?? candidates.find((file) => fs.existsSync(file));
  assert.ok(found, 'Chromium was not found: install it, or set CHROMIUM to its path');
  return found;
}

async function launch() {
  return chromium.launch({
    executablePath: await program('./internal/test/nonetlink'),
    env: { ...process.env, PROGRAM: findChromium() },
    args: ['--disable-gpu', '--disable-quic'],
  });
}

/**
 * Returns a browser profile that is closed when the test t ends. Uncaught exceptions and violations of the content
 * security policy in any of its tabs fail the test.
 */
export async function newContext(t, options = {}) {
  browser ??= launch();
  const context = await (await browser).newContext({ viewport: desktop, reducedMotion: 'reduce', ...options });
  context.setDefaultTimeout(patience);
  const problems = [];
  context.on('weberror', (error) => problems.push(error.error().stack));
  context.on('console', (message) => {
    if (/Content Security Policy|Trusted ?(Type|HTML|Script)/i.test(message.text())) problems.push(message.text());
  });
  context.on('requestfailed', (request) => {
    const why = request.failure().errorText; // Otherwise, a page that lacks a script only shows as a timeout.
    if (request.url().includes('/ui/assets/') && !why.includes('ABORTED')) t.diagnostic(`${request.url()}: ${why}`);
  });
  if (process.env.UI_TEST_DIST) {
    await context.route('**/ui/assets/*', (route) => {
      const file = path.join(repository, 'website/dist/assets', path.basename(route.request().url()));
      const contentType = file.endsWith('.css') ? 'text/css' : 'text/javascript';
      return route.fulfill({ contentType, body: gunzipSync(fs.readFileSync(`${file}.gz`)) });
    });
  }
  t.after(async () => {
    await context.close();
    assert.deepEqual(problems, []);
  });
  return context;
}

/** Opens a path such as /ui/jobs in a new profile, signed in as an administrator unless a token is given. */
export async function open(t, cluster, url, { token = cluster.adminToken, agent = cluster.server, ...options } = {}) {
  const context = await newContext(t, options);
  await context.addInitScript(
    (token) => {
      if (location.protocol.startsWith('http')) sessionStorage.setItem('cube.token', token);
    },
    await cluster.browserToken(token),
  );
  const page = await context.newPage();
  await page.goto(agent.url + url);
  return page;
}

/** Waits until the page has a heading and nothing on it is loading. */
export async function loaded(page) {
  await page.locator('h1').first().waitFor();
  await page.waitForFunction(() => !document.querySelector('[data-loading]'));
}

/**
 * Checks the page in both themes, at the widths of a desktop and a phone: axe finds no violations, nothing sticks out
 * sideways, and the DOM is small. If UI_TEST_SCREENSHOTS names a directory, it also saves screenshots there.
 */
export async function checkPage(page, name) {
  await loaded(page);
  await page.evaluate(axe.source); // the content security policy blocks script tags
  const original = page.viewportSize();
  for (const [colorScheme, viewport, audit] of [
    ['light', desktop, true],
    ['dark', desktop, false],
    ['light', phone, false],
    ['dark', phone, true],
  ]) {
    if (!audit && !process.env.UI_TEST_SCREENSHOTS) continue;
    const label = `${name}-${colorScheme}-${viewport.width}`;
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize(viewport);
    await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
    if (process.env.UI_TEST_SCREENSHOTS) {
      await page.screenshot({ path: path.join(process.env.UI_TEST_SCREENSHOTS, `${label}.png`), fullPage: true });
    }
    if (audit) assert.deepEqual(await findProblems(page), [], label);
  }
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize(original);
}

async function findProblems(page) {
  return page.evaluate(async (maxElements) => {
    const options = { resultTypes: ['violations'], rules: { 'target-size': { enabled: true } } };
    const { violations } = await window.axe.run(options);
    const problems = violations.map((v) => `${v.id}: ${v.nodes[0].html.slice(0, 200)}: ${v.nodes[0].failureSummary}`);
    const { scrollWidth, clientWidth } = document.documentElement;
    if (scrollWidth > clientWidth) problems.push(`the page is ${scrollWidth} px wide in a ${clientWidth} px window`);
    const elements = document.querySelectorAll('*').length;
    if (elements > maxElements) problems.push(`the page has ${elements} elements`);
    return problems;
  }, maxElements);
}
