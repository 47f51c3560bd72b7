<!-- Shows which instances a rebalance would move before it offers to start one. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import Card from '../../components/Card.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import Time from '../../components/Time.svelte';
  import { post } from '../../lib/api';
  import { isSet, plural } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { compute } from '../../lib/compute.svelte';
  import type { RebalancePlan, RebalanceStatus } from '../../lib/schema';
  import OutcomeTable from './OutcomeTable.svelte';
  import RebalanceProgress from './RebalanceProgress.svelte';
  import Result from '../../components/Result.svelte';

  const size = 20;
  const status = watch<RebalanceStatus>(() => '/v1/rebalance');
  const active = $derived(!!status.data?.Stage && !isSet(status.data.EndedAt));
  const plan = compute((signal) => (active ? undefined : post<RebalancePlan>('/v1/rebalance/plan', undefined, signal)));

  async function start() {
    const started = await post<RebalanceStatus>('/v1/rebalance');
    plan.refresh();
    return started.Moves.length > 0 ? 'Rebalance started' : 'Nothing to move';
  }
</script>

{#snippet level(label: string, before: number, after: number, unit = '')}
  <div>
    <dt class="muted small">{label}</dt>
    <dd><span class="muted">{Math.round(before)}{unit} →</span> {Math.round(after)}{unit}</dd>
  </div>
{/snippet}

{#if !active}
  <Result of={plan}>
    {#snippet children({ Summary, Algorithm, Moves, Nodes, Before, After, Left = [] })}
      <Card title={Summary}>
        {#snippet actions()}
          <span class="muted small">Planned <Time at={plan.at} /></span>
          <button aria-disabled={plan.pending} onclick={plan.refresh}>Plan again</button>
          {#if Moves.length > 0}
            <Action label="Rebalance" title="Rebalance the cluster?" needs="node" look="primary" run={start}>
              <p>
                Instances move a few at a time. The plan is recalculated when you start, so it may differ if the cluster
                has changed.
              </p>
            </Action>
          {/if}
        {/snippet}
        <div class="stack">
          <p class="muted">
            A rebalance moves instances to the nodes that the scheduler would choose for them now. The default algorithm
            is
            <code>{Algorithm}</code>.
          </p>
          {#if Moves.length > 0}
            <dl>
              {@render level('Fullest node', Before.Fullest, After.Fullest, '%')}
              {@render level('Emptiest node', Before.Emptiest, After.Emptiest, '%')}
              {@render level('Nodes in use', Before.Used, After.Used)}
            </dl>
          {/if}
          {#each Left as { Instances, Why }}
            <p class="small"><strong>{plural(Instances, 'instance')} not moved:</strong> {Why}</p>
          {/each}
        </div>
      </Card>
      {#if Moves.length > 0}
        <Card title="Planned moves" flush>
          <table>
            <thead><tr><th>Instance</th><th>From</th><th>To</th><th>Gain in score</th></tr></thead>
            <tbody>
              {#each Moves.slice(pageOffset(size), pageOffset(size) + size) as move (move.Allocation)}
                <tr>
                  <th scope="row">{move.Name}</th>
                  <td data-label="From">{move.From}</td>
                  <td data-label="To">{move.To}</td>
                  <td class="muted">{move.Why}</td>
                </tr>
              {/each}
            </tbody>
          </table>
          <Pager total={Moves.length} {size} />
        </Card>
        <Card
          title={Nodes!.length > size ? `The ${size} fullest of ${Nodes!.length} affected nodes` : 'Affected nodes'}
          flush
        >
          <OutcomeTable nodes={Nodes!.slice(0, size)} />
        </Card>
      {/if}
    {/snippet}
  </Result>
{/if}
{#if status.data?.Stage}<RebalanceProgress status={status.data} {active} />{/if}

<style>
  dl {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-3) var(--space-6);
  }
  dd {
    font-size: 1.25rem;
    font-weight: 600;
  }
  dd span {
    font-weight: 400;
  }
</style>
