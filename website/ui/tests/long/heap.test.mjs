// A tab that stays open for weeks must not keep what it has shown.
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { open } from '../harness/browser.mjs';
import { startShop } from '../harness/shop.mjs';

let cluster;
before(async () => (cluster = await startShop()));
after(() => cluster?.stop());

test('the heap does not grow during 500 navigations', async (t) => {
  const page = await open(t, cluster, '/ui/');
  const urls = ['/ui/', '/ui/jobs', '/ui/jobs/web', '/ui/nodes', '/ui/events'];
  const navigate = (count) =>
    page.evaluate(
      async ([urls, count]) => {
        for (let i = 0; i < count; i++) {
          history.replaceState(null, '', urls[i % urls.length]);
          dispatchEvent(new PopStateEvent('popstate'));
          do await new Promise(requestAnimationFrame);
          while (!document.querySelector('h1') || document.querySelector('[data-loading]'));
        }
      },
      [urls, count],
    );
  await navigate(50); // loads the pages and fills the caches
  const before = await heapSize(page);
  await navigate(500);
  const after = await heapSize(page);
  const growth = after.values - before.values;
  t.diagnostic(`a heap of ${before.values + before.code} bytes grew by ${growth}`);
  assert.ok(growth <= 0.1 * (before.values + before.code), `the heap grew by ${growth} bytes`);
});

/** Returns the size of the JavaScript heap. Code is counted separately, because it grows as V8 optimizes it. */
async function heapSize(page) {
  const devtools = await page.context().newCDPSession(page);
  let text = '';
  devtools.on('HeapProfiler.addHeapSnapshotChunk', ({ chunk }) => (text += chunk));
  await devtools.send('HeapProfiler.takeHeapSnapshot');
  await devtools.detach();
  const { snapshot, nodes } = JSON.parse(text);
  const { node_fields: fields, node_types: types } = snapshot.meta;
  const size = { values: 0, code: 0 };
  for (let i = 0; i < nodes.length; i += fields.length) {
    const type = types[0][nodes[i + fields.indexOf('type')]];
    if (type !== 'native') size[type === 'code' ? 'code' : 'values'] += nodes[i + fields.indexOf('self_size')];
  }
  return size;
}
