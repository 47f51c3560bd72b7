<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Lazy from '../components/Lazy.svelte';
  import Load from '../components/Load.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import ProblemNotice from '../components/ProblemNotice.svelte';
  import RecentEvents from '../components/RecentEvents.svelte';
  import Status from '../components/Status.svelte';
  import Time from '../components/Time.svelte';
  import { denial } from '../lib/access.svelte';
  import { segment, withQuery } from '../lib/api';
  import { sentence, shellQuote } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import type { NodeView, ProblemList } from '../lib/schema';
  import Actions from './node/Actions.svelte';
  import Details from './node/Details.svelte';
  import DrainProgress from './node/DrainProgress.svelte';
  import Instances from './node/Instances.svelte';
  import Prediction from './node/Prediction.svelte';
  import Resources from './node/Resources.svelte';

  let { name }: { name: string } = $props();

  const live = watch<NodeView>(() => `/v1/nodes/${segment(name)}`);
  const node = $derived(live.data);
  const loadCharts = () => import('../charts/ChartPanel.svelte');

  const list = watch<ProblemList>(() => node && withQuery('/v1/problems', { node: node.ID }));
  const problems = $derived(list.data?.Problems ?? []);
</script>

{#snippet ineligible(what: string, at?: string, by?: string, reason?: string)}
  <Notice>
    {what}
    <Time {at} />{by && ` by ${by}`}{reason && `: ${reason}`}. No new instances are placed on this node.
  </Notice>
{/snippet}

<Page
  title={node?.Name ?? name}
  parent={{ label: 'Nodes', href: '/ui/nodes' }}
  command="cube node status {shellQuote(name)}"
>
  {#snippet badge()}{#if node}<Status
        status={node.State ?? node.Status}
        tone={node.State === 'ready' && problems.length > 0 ? 'warning' : undefined}
        pill
      />{/if}{/snippet}
  {#snippet subtitle()}{#if node}{node.Datacenter} · {node.Address} · Cube {node.Version}{/if}{/snippet}
  {#snippet actions()}{#if node}<Actions {node} />{/if}{/snippet}

  {#if live.error?.code === 'not_found'}
    <Card>
      <Empty title="Node not found" icon="search">
        <p>{sentence(live.error.message)}</p>
        <a class="button" href="/ui/nodes">Show all nodes</a>
      </Empty>
    </Card>
  {:else}
    <Load of={live}>
      {#snippet children(node)}
        {#each problems as problem (problem.ID)}
          <ProblemNotice {problem} page={{ Object: 'node', Name: node.Name }} />
        {/each}
        {#if node.Drain && node.Drain.Stage !== 'complete'}
          <DrainProgress id={node.ID} drain={node.Drain} />
        {:else if node.Drain}
          {@render ineligible('Drained', node.Drain.EndedAt, node.Drain.By, node.Drain.Message)}
        {:else if node.Ineligible}
          {@render ineligible('Marked ineligible', node.EligibilityAt, node.EligibilityBy, node.EligibilityReason)}
        {/if}
        <Resources {node} />
        {#if node.State === 'ready' || node.State === 'ineligible'}
          <Card title="If this node fails">
            {#snippet actions()}
              {#if !denial('read')}
                <a class="small" href={withQuery('/ui/sim', { down: name })}>Show where instances would go</a>
              {/if}
            {/snippet}
            <Prediction change="down" {node} />
          </Card>
        {/if}
        <Instances {node} />
        <Lazy load={loadCharts} path="/v1/nodes/{node.ID}/charts" />
        <div class="columns">
          <Details {node} />
          {#key node.ID}<RecentEvents node={node.ID} />{/key}
        </div>
      {/snippet}
    </Load>
  {/if}
</Page>
