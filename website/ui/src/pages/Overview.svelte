<!-- The first screen. It answers "is anything wrong?", "how are the sites?" and "what if a machine dies?". -->
<script lang="ts">
  import Card from '../components/Card.svelte';
  import Command from '../components/Command.svelte';
  import Empty from '../components/Empty.svelte';
  import Icon from '../components/Icon.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import { denial } from '../lib/access.svelte';
  import { watch } from '../lib/live.svelte';
  import type { ClusterStatus } from '../lib/schema';
  import Capacity from './overview/Capacity.svelte';
  import Counts from './overview/Counts.svelte';
  import MachineLoss from './overview/MachineLoss.svelte';
  import Problems from './overview/Problems.svelte';
  import Sites from './overview/Sites.svelte';
  import RecentEvents from '../components/RecentEvents.svelte';

  const status = watch<ClusterStatus>(() => '/v1/status');
  let sites = $state<{ withErrors(): string[] }>();
</script>

<Page title="Overview" command="cube cluster status">
  {#snippet actions()}
    {#if !denial('node')}<a class="button" href="/ui/doctor">Run the doctor</a>{/if}
    {#if status.data?.Jobs.Total}<a class="button" href="/ui/run"><Icon name="plus" size={14} />Run a task</a>{/if}
  {/snippet}
  <Load of={status}>
    {#snippet children(status)}
      {#if status.Problems?.length || (status.Jobs.Total > 0 && status.Nodes.Total > 0)}
        <Problems {status} sitesWithErrors={sites?.withErrors() ?? []} />
      {:else if status.Nodes.Total === 0}
        <Card>
          <Empty title="Add your first node">
            <p>Nodes are the machines that run your containers. On a machine with Docker, run:</p>
            <Command command="cube agent -client -join {status.Leader}" />
          </Empty>
        </Card>
      {:else}
        <Card>
          <Empty title="Your cluster is ready">
            <p>Nothing is running yet. Start from an example, and see what Cube would do before you run it.</p>
            <a class="button primary" href="/ui/run">Run your first task</a>
          </Empty>
        </Card>
      {/if}
      <Sites bind:this={sites} />
      <Counts {status} />
      <MachineLoss forecast={status.IfMachineDies} />
      <div class="details">
        <RecentEvents />
        <Capacity {status} />
      </div>
    {/snippet}
  </Load>
</Page>

<style>
  .details {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr));
    align-items: start;
    gap: var(--space-4);
  }
  @media (max-width: 860px) {
    .details {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
