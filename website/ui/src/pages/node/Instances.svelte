<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { denial } from '../../lib/access.svelte';
  import { withQuery } from '../../lib/api';
  import { cores, isSet, mebibytes, plural, shortID } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { jobURL, router } from '../../lib/router.svelte';
  import type { Allocation, NodeView, UsageReport } from '../../lib/schema';
  import { naturalOrder } from '../nodes/rows';

  let { node }: { node: NodeView } = $props();

  const size = 20;
  const showEnded = $derived(router.param('ended') !== '');
  const instances = watch<Allocation[]>(() => `/v1/nodes/${node.ID}/allocations`);
  const usage = watch<UsageReport>(() => (node.Status === 'ready' ? `/v1/usage?node=${node.ID}` : undefined));
  const used = $derived(new Map(usage.data?.Instances?.filter((u) => isSet(u.At)).map((u) => [u.Allocation, u])));

  const ended = (a: Allocation) => ['complete', 'failed', 'lost'].includes(a.Phase);
  // A failed instance that has not been replaced still needs attention.
  const current = (a: Allocation) => !ended(a) || (a.Phase === 'failed' && a.Desired === 'run' && !a.ReplacedBy);

  function statusOf(a: Allocation): string {
    if (a.Unknown) return 'unknown';
    if (!ended(a) && a.Desired === 'stop') return 'stopping';
    if (a.Phase === 'pending' && a.Restarts > 0) return 'failing';
    return a.Phase === 'running' && a.Health !== 'unknown' ? a.Health : a.Phase;
  }
</script>

<Card title="Instances" flush>
  {#snippet actions()}
    <label class="small">
      <input type="checkbox" bind:checked={() => showEnded, (on) => router.set({ ended: on ? 1 : '', page: '' })} />
      Show ended instances
    </label>
  {/snippet}
  <Load of={instances}>
    {#snippet children(all)}
      {const rows = $derived(all.filter((a) => showEnded || current(a)).sort((a, b) => naturalOrder(a.Name, b.Name)))}
      {const hidden = $derived(node.Allocations - all.filter((a) => !ended(a)).length)}
      {#if rows.length > 0}
        <table>
          <thead>
            <tr>
              <th>Instance</th>
              <th>Status</th>
              <th>CPU used / reserved</th>
              <th>Memory used / reserved</th>
              <th class="number">Restarts</th>
              <th>Placed</th>
              <td></td>
            </tr>
          </thead>
          <tbody>
            {#each rows.slice(pageOffset(size), pageOffset(size) + size) as a (a.ID)}
              {const u = $derived(used.get(a.ID))}
              <tr data-row>
                <th scope="row">
                  <a href={jobURL(a.Job)}>{a.Name}</a> <span class="id mono muted">{shortID(a.ID)}</span>
                </th>
                <td>
                  <Status status={statusOf(a)} />
                  {#if a.Message && a.Health !== 'healthy'}<div class="message muted small">{a.Message}</div>{/if}
                </td>
                <td data-label="CPU">{u ? cores(u.CPU) : '–'} <span class="muted">/ {cores(a.Resources.CPU)}</span></td>
                <td data-label="Memory">
                  {u ? mebibytes(u.Memory) : '–'} <span class="muted">/ {mebibytes(a.Resources.Memory)}</span>
                </td>
                <td class="number" data-label="Restarts">{a.Restarts}</td>
                <td class="muted" data-label="Placed"><Time at={a.CreatedAt} /></td>
                <td class="number">
                  <a
                    class="button small"
                    data-key="l"
                    href={withQuery(jobURL(a.Job, 'logs'), { task: a.Task, instance: a.Slot })}
                  >
                    Logs<span class="visually-hidden"> of {a.Name}</span>
                  </a>
                </td>
              </tr>
            {/each}
          </tbody>
        </table>
        <Pager total={rows.length} {size} />
      {:else if hidden <= 0 || !denial('read')}
        <p class="note muted">
          {node.Status === 'down'
            ? "Cube can't reach this node, so it doesn't know what still runs there."
            : 'No instances are running on this node.'}
        </p>
      {/if}
      {#if hidden > 0 && denial('read')}
        <p class="note muted">{plural(hidden, 'instance')} in other namespaces</p>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  .id {
    margin-left: var(--space-1);
    font-weight: 400;
  }
  .message {
    max-width: 320px;
    overflow-wrap: anywhere;
  }
  .note {
    padding: var(--space-2) var(--padding) var(--padding);
  }
  /* Without the table's columns, only the color would set the link apart from the ID next to it. */
  @media (max-width: 720px) {
    th a {
      text-decoration: underline;
    }
  }
</style>
