// Resource usage. Nodes measure it on request, which is expensive, so only the rows that are on screen ask for it.
import type { Attachment } from 'svelte/attachments';
import { SvelteMap } from 'svelte/reactivity';
import { get } from '../../lib/api';
import type { InstanceUsage, UsageReport } from '../../lib/schema';

const intervalMs = 5000;
const settleMs = 200; // lets scrolling come to rest

/** Measures instances while the calling component exists. Attach `row(id)` to the row of each running instance. */
export function measureVisibleRows() {
  const usage = new SvelteMap<string, InstanceUsage>();
  const ids = new Map<Element, string>();
  const visible = new Set<Element>();
  const stopped = new AbortController();
  let timer = 0;
  let measuring = false;

  function schedule(delay: number) {
    clearTimeout(timer);
    if (!stopped.signal.aborted) timer = window.setTimeout(measure, delay);
  }

  async function measure() {
    if (measuring) return schedule(settleMs);
    const wanted = [...visible].map((row) => ids.get(row)!);
    schedule(intervalMs);
    if (document.hidden || wanted.length === 0) return;
    measuring = true;
    const query = new URLSearchParams(wanted.map((id) => ['allocation', id]));
    // On failure, the cells become empty, which is more honest than old numbers.
    const report = await get<UsageReport>(`/v1/usage?${query}`, stopped.signal).catch(() => undefined);
    measuring = false;
    for (const id of wanted) usage.delete(id);
    for (const instance of report?.Instances ?? []) usage.set(instance.Allocation, instance);
  }

  const observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) {
      if (isIntersecting && ids.has(target)) visible.add(target);
      else visible.delete(target);
    }
    if (entries.some((entry) => entry.isIntersecting)) schedule(settleMs);
  });

  $effect(() => () => {
    stopped.abort();
    clearTimeout(timer);
    observer.disconnect();
  });

  const row =
    (id: string): Attachment =>
    (element) => {
      ids.set(element, id);
      observer.observe(element);
      return () => {
        observer.unobserve(element);
        ids.delete(element);
        visible.delete(element);
        usage.delete(id);
      };
    };

  return { usage, row };
}
