<!-- The result of a simulation: the verdict, the picture, and the same as tables. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import Status from '../../components/Status.svelte';
  import { number, plural } from '../../lib/format';
  import { jobURL } from '../../lib/router.svelte';
  import type { NodeCount, Simulation } from '../../lib/schema';
  import OutcomeTable from '../nodes/OutcomeTable.svelte';
  import { naturalOrder } from '../nodes/rows';
  import Flow from './Flow.svelte';
  import { tasksOf } from './simulation';
  import Verdict from './Verdict.svelte';

  let { simulation }: { simulation: Simulation } = $props();

  const size = 20;
  const maxListed = 6;
  const tasks = $derived(tasksOf(simulation));
  const nodes = $derived.by(() => {
    const { Nodes = [], Destinations = [] } = simulation;
    const losing = Nodes.filter((node) => node.Gone || node.Leave > 0).sort((a, b) => naturalOrder(a.Name, b.Name));
    const all = [...losing, ...Destinations];
    return [...new Map(all.map((node) => [node.ID, node])).values()];
  });

  function list(nodes: NodeCount[] = []): string {
    const parts = nodes.slice(0, maxListed).map(({ Node, Count }) => `${Node} (${number(Count)})`);
    const rest = nodes.slice(maxListed).reduce((sum, { Count }) => sum + Count, 0);
    if (rest > 0) parts.push(`${plural(nodes.length - maxListed, 'other node')} (${number(rest)})`);
    return parts.join(', ') || '–';
  }
</script>

<div role="status"><Verdict {simulation} maxReasons={10} /></div>
<Flow {simulation} />
{#if tasks.length > 0}
  <Card title="Tasks{simulation.Servers ? ', once the cluster is rebuilt' : ''}" flush>
    <table aria-label="Tasks">
      <thead><tr><th>Task</th><th>Instances</th><th>From</th><th>To</th></tr></thead>
      <tbody>
        {#each tasks.slice(pageOffset(size), pageOffset(size) + size) as task (task.name)}
          <tr data-row>
            <th scope="row"><a href={jobURL(task.job)}>{task.name}</a></th>
            <td><Status status={task.Summary} tone={task.Missing > 0 ? 'error' : 'ok'} /></td>
            <td class="wide" data-label="From">{list(task.From)}</td>
            <td class="wide" data-label="To">{list(task.To)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
    <Pager total={tasks.length} {size} />
  </Card>
{/if}
<Card title="Most affected nodes" flush><OutcomeTable {nodes} total={simulation} /></Card>
