<!-- Which instances have yet to leave a draining node, and what each is waiting for. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Load from '../../components/Load.svelte';
  import Meter from '../../components/Meter.svelte';
  import Prose from '../../components/Prose.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { percent, plural, sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import type { Drain, DrainStatus } from '../../lib/schema';

  let { id, drain }: { id: string; drain: Drain } = $props();

  const maxShown = 20;
  const status = watch<DrainStatus>(() => `/v1/nodes/${id}/drain`);

  const stages = ['stuck', 'moving', 'stopping', 'waiting'];
  const tones = ['warning', 'busy', 'busy', 'idle'] as const;
  const stageOf = (i: DrainStatus['Left'][0]) => (i.Stuck ? 0 : i.Desired === 'stop' ? 2 : i.Successor ? 1 : 3);
</script>

<Card title="Drain in progress" flush>
  {#snippet actions()}
    <span class="muted small">
      {#if drain.Stage === 'forced'}The deadline has passed{:else}Remaining instances stop <Time
          at={drain.Deadline}
        />{/if}
    </span>
  {/snippet}
  <Load of={status}>
    {#snippet children({ Left, Stopped = [], Volumes = [] })}
      {const total = $derived(Math.max(drain.Instances, Left.length + Stopped.length))}
      <div class="progress stack tight">
        <div class="row apart">
          <strong>{total - Left.length - Stopped.length} of {plural(total, 'instance')} moved</strong>
          <span class="muted small">
            Started <Time at={drain.StartedAt} />{drain.By && ` by ${drain.By}`}{drain.Message && `: ${drain.Message}`}
          </span>
        </div>
        <Meter value={total - Left.length} {total} tone="ok" />
        {#if Stopped.length}<p>Stopped, because the data is on this node: {Stopped.join(', ')}</p>{/if}
      </div>
      <table aria-label="Instances that have not moved yet">
        <tbody>
          {#each Left.toSorted((a, b) => stageOf(a) - stageOf(b)).slice(0, maxShown) as instance}
            <tr>
              <th scope="row" class="nowrap">{instance.Name}</th>
              <td><Status status={stages[stageOf(instance)]} tone={tones[stageOf(instance)]} /></td>
              <td class="wide waits"><Prose text={sentence(instance.Waits)} /></td>
            </tr>
          {/each}
          {#each Volumes as move (move.ID)}
            <tr>
              <th scope="row" class="nowrap">Volume {move.Volume.Name}</th>
              <td><Status status="moving" tone="busy" /></td>
              <td class="wide waits">{percent(move.Copied, move.Total)}% copied to {move.ToName}</td>
            </tr>
          {/each}
          {#if Left.length > maxShown}
            <tr><td class="muted" colspan="3">And {plural(Left.length - maxShown, 'more instance')}</td></tr>
          {/if}
        </tbody>
      </table>
    {/snippet}
  </Load>
</Card>

<style>
  .progress {
    padding: 0 var(--padding) 20px;
  }
  .waits {
    width: 100%;
  }
</style>
