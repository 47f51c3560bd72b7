// Moves through a page with the keyboard alone, and checks the focus at every stop.
import assert from 'node:assert/strict';

const maxStops = 60;

/** Fails unless the focused element is on the screen and has a ring. A new page puts the focus on its main region. */
export async function checkFocus(page) {
  const problem = await page.evaluate(async () => {
    await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
    const element = document.activeElement.shadowRoot?.activeElement ?? document.activeElement;
    if (element === document.body) return 'the focus is lost';
    if (element.matches('main')) return '';
    const ring = element.closest('.cm-focused') ?? element;
    const { outlineStyle, outlineWidth } = getComputedStyle(ring);
    const box = ring.getBoundingClientRect();
    const html = element.outerHTML.slice(0, 200);
    if (outlineStyle === 'none' || parseFloat(outlineWidth) < 2) return `no focus ring on ${html}`;
    return box.width > 1 && box.bottom > 0 && box.top < innerHeight ? '' : `the focus is off the screen on ${html}`;
  });
  assert.equal(problem, '');
}

/** Presses Tab, or another key, until the target has the focus. */
export async function tabTo(page, target, key = 'Tab') {
  await target.waitFor();
  for (let i = 0; i < maxStops; i++) {
    if (await target.evaluate((element) => element.matches(':focus'))) return;
    await page.keyboard.press(key);
    await checkFocus(page);
  }
  assert.fail(`${key} never reached ${target}`);
}

/** Moves to a link or button and activates it. */
export async function activate(page, target, key = 'Tab') {
  await tabTo(page, target, key);
  await page.keyboard.press('Enter');
  await checkFocus(page);
}
