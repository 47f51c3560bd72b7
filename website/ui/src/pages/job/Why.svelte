<!-- Why instances are not placed, what would make them fit, and why the others are where they are. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Load from '../../components/Load.svelte';
  import Time from '../../components/Time.svelte';
  import { plural, sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { nodeURL, router } from '../../lib/router.svelte';
  import type { JobOverview, PlacementReport } from '../../lib/schema';
  import Candidates from './Candidates.svelte';
  import { jobPath, selection } from './paths';
  import Selection from './Selection.svelte';
  import Verdict from './Verdict.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const placement = watch<PlacementReport>(() =>
    jobPath(name, 'placement', { ...selection(), node: router.param('node').trim() }),
  );
  const oneInstance = $derived(!!selection().instance);
</script>

{#snippet placed({ Instances, More }: PlacementReport)}
  {#if Instances}
    <Card title={oneInstance ? 'Why this instance was placed' : 'Why the instances were placed'} flush>
      <table>
        <thead><tr><th>Instance</th><th>Node</th><th>Placed</th><th>Reason</th></tr></thead>
        <tbody>
          {#each Instances as instance (instance.ID)}
            <tr data-row>
              <th scope="row">{instance.Name} <span class="tag">v{instance.Version}</span></th>
              <td><a href={nodeURL(instance.Node)}>{instance.Node}</a></td>
              <td class="muted"><Time at={instance.At} /></td>
              <td class="wide reason">{sentence(instance.Reason)}</td>
            </tr>
          {/each}
        </tbody>
      </table>
      {#if More}
        <p class="more muted small">
          {plural(More, 'more instance')} not shown. For details on an instance, choose Why in the instance list.
        </p>
      {/if}
    </Card>
  {/if}
{/snippet}

<Load of={placement}>
  {#snippet children(report)}
    {#if !report.Task}
      <Card>
        <Empty title={report.Summary} icon="idle"><p>There is nothing to place until you start the job.</p></Empty>
      </Card>
    {:else}
      {#if job.Tasks.length > 1 || oneInstance}<div class="row"><Selection {job} shown={report.Task} /></div>{/if}
      {#if oneInstance}{@render placed(report)}{/if}
      <Verdict {name} {report} />
      {#if report.Nodes > 0}<Candidates {report} />{/if}
      {#if !oneInstance}{@render placed(report)}{/if}
    {/if}
  {/snippet}
</Load>

<style>
  .reason {
    width: 55%;
    overflow-wrap: anywhere;
  }
  .more {
    padding: var(--space-3) var(--padding);
    border-top: 1px solid var(--border);
  }
</style>
