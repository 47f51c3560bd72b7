<!-- The table cells that say where the traffic of a route or service goes. -->
<script lang="ts">
  import Status from '../../components/Status.svelte';
  import { number } from '../../lib/format';
  import { jobURL } from '../../lib/router.svelte';
  import type { RouteView, ServiceView } from '../../lib/schema';

  let { of, redirect }: { of: RouteView | ServiceView; redirect?: string } = $props();

  const troubles = { failing: 'Requests fail', down: 'Down', degraded: 'Dependency down' };
  const { Healthy, Total } = $derived(of.Counts);
</script>

<td data-label="Job">
  {#if of.Job}
    <a href={jobURL(of.Job)}>{of.Job}</a>
    {#if of.Task !== of.Job.split(':').at(-1)}<span class="muted">/ {of.Task}</span>{/if}
    {#if 'Route' in of && !redirect}· <a href={jobURL(of.Job, 'charts')}>Charts</a>{/if}
  {:else}
    <span class="muted">None</span>
  {/if}
</td>
<td>
  {#if 'UI' in of}
    <span class="muted">Serves this UI</span>
  {:else if 'Maintenance' in of}
    <Status status="In maintenance" tone="warning" />
  {:else if 'Stopped' in of}
    <Status status="Job stopped" tone="idle" />
  {:else if 'Trouble' in of && of.Trouble}
    <Status status={troubles[of.Trouble]} tone="error" />
  {:else if redirect}
    <span class="muted">Redirects to {redirect}</span>
  {:else if of.Counts.Unknown}
    <Status status="unknown" />
  {:else if Total === 0}
    <Status status="No instances" tone="idle" />
  {:else}
    <Status
      status="{number(Healthy)} of {number(Total)} healthy"
      tone={Healthy === Total ? 'ok' : Healthy > 0 ? 'warning' : 'error'}
    />
  {/if}
</td>
