<!-- The paths of a job's sites that are slowest, and those that fail most. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Load from '../../components/Load.svelte';
  import Notice from '../../components/Notice.svelte';
  import { number, plural } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import type { JobOverview, Paths, PathTraffic } from '../../lib/schema';
  import { jobPath } from './paths';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const paths = watch<Paths>(() => jobPath(name, 'paths'));
</script>

{#snippet ranking(title: string, rows: PathTraffic[], note: string)}
  <Card {title} flush>
    {#snippet actions()}<span class="small muted">{note}</span>{/snippet}
    <table aria-label={title}>
      <thead>
        <tr>
          <th>Path</th>{#each ['Requests', 'Errors (5xx)', 'Median', '95% within'] as header}<th class="number">
              {header}
            </th>{/each}
        </tr>
      </thead>
      <tbody>
        {#each rows as p}
          <tr>
            <th scope="row" class="mono">{p.Method} <span class="muted">{p.Host}</span>{p.Path}</th>
            <td class="number" data-label="Requests">{number(p.Requests)}</td>
            <td class={['number', { failing: p.Errors }]} data-label="Errors">{number(p.Errors)}</td>
            <td class="number" data-label="Median">{number(Math.round(p.P50))} ms</td>
            <td class="number" data-label="95% within">{number(Math.round(p.P95))} ms</td>
          </tr>
        {/each}
      </tbody>
    </table>
  </Card>
{/snippet}

<Load of={paths}>
  {#snippet children({ Slowest, Failing, MoreFailing = 0, Requests, Errors, Notes = [] })}
    {#each Notes as note}<Notice>{note}</Notice>{/each}
    {#if Failing}
      {const all = $derived(`${plural(Errors, 'error')} on ${plural(Failing.length + MoreFailing, 'path')}`)}
      {@render ranking('Most failing paths', Failing, MoreFailing ? `The worst ${Failing.length}, of ${all}` : all)}
    {/if}
    {#if Slowest}
      {@render ranking('Slowest paths', Slowest, `${plural(Requests, 'request')} on all paths`)}
      <p class="muted small">
        The last 30 to 60 minutes, without responses that have the status 404. Times are estimates, and end when the
        response begins.
      </p>
    {:else}
      <Card>
        <Empty title="No recent requests" icon="idle">
          {#if job.Addresses}<p>
              When visitors use the job's routes, their slowest and most failing paths appear here.
            </p>
          {:else}<p>Visitors can't reach this job until it has a <a href="/docs/routes">route</a>.</p>{/if}
        </Empty>
      </Card>
    {/if}
  {/snippet}
</Load>

<style>
  tbody th {
    flex-basis: 100%;
    width: 52%;
    font-weight: 500;
    overflow-wrap: anywhere;
  }
  .failing {
    color: var(--error);
  }
</style>
