<!-- The rebalance that is in progress, or the result of the last one. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import Card from '../../components/Card.svelte';
  import Meter from '../../components/Meter.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { post } from '../../lib/api';
  import { plural } from '../../lib/format';
  import type { RebalanceStatus } from '../../lib/schema';
  import type { Tone } from '../../lib/tone';

  let { status, active }: { status: RebalanceStatus; active: boolean } = $props();

  const maxShown = 20;
  // The moves that need attention come first.
  const tones: Record<string, Tone> = {
    undone: 'warning',
    moving: 'busy',
    dropped: 'warning',
    waiting: 'idle',
    done: 'ok',
  };
  const rank = (stage: string) => Object.keys(tones).indexOf(stage);
  const moves = $derived(status.Moves.toSorted((a, b) => rank(a.Stage) - rank(b.Stage)));
  const done = $derived(moves.filter((move) => move.Stage === 'done').length);

  async function cancel() {
    await post('/v1/rebalance/cancel');
    return 'Rebalance cancelled. Moves in progress will finish.';
  }
</script>

<Card title={active ? 'Rebalancing' : 'Last rebalance'} flush>
  {#snippet actions()}
    {#if status.Stage === 'cancelled'}<Status status="cancelled" pill />
    {:else if active}<Action label="Cancel rebalance" needs="node" run={cancel} />{/if}
  {/snippet}
  <div class="progress stack tight">
    <div class="row apart">
      <strong>{done} of {plural(moves.length, 'instance')} moved</strong>
      <span class="muted small">
        Started <Time at={status.StartedAt} />
        {status.By && `by ${status.By}`}
      </span>
    </div>
    <Meter value={done} total={moves.length} tone="ok" />
  </div>
  <table>
    <thead><tr><th>Instance</th><th>From</th><th>To</th><th>Status</th><th>Details</th></tr></thead>
    <tbody>
      {#each moves.slice(0, maxShown) as move (move.Allocation)}
        <tr>
          <th scope="row">{move.Name}</th>
          <td data-label="From">{move.From}</td>
          <td data-label="To">{move.To}</td>
          <td><Status status={move.Stage} tone={tones[move.Stage]} /></td>
          <td class="wide muted">{move.Text}</td>
        </tr>
      {/each}
      {#if moves.length > maxShown}
        <tr><td class="muted" colspan="5">And {plural(moves.length - maxShown, 'more move')}</td></tr>
      {/if}
    </tbody>
  </table>
</Card>

<style>
  .progress {
    padding: 0 var(--padding) var(--space-3);
  }
</style>
