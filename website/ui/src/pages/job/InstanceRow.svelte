<script lang="ts">
  import Meter from '../../components/Meter.svelte';
  import Reason from '../../components/Reason.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { denial } from '../../lib/access.svelte';
  import { cores, isSet, mebibytes, plural, shortID } from '../../lib/format';
  import { nodeURL, terminalURL } from '../../lib/router.svelte';
  import type { Instance } from '../../lib/schema';
  import { toast } from '../../lib/toast.svelte';
  import { instanceURL, outputURL } from './paths';
  import type { measureVisibleRows } from './usage.svelte';

  interface Props {
    job: string;
    instance: Instance;
    measurer: ReturnType<typeof measureVisibleRows>;
  }
  let { job, instance, measurer }: Props = $props();

  const alive = $derived(['running', 'starting', 'unhealthy', 'failing', 'stopping'].includes(instance.State));
  const liveID = $derived(alive ? instance.ID : undefined);
  const measured = $derived(measurer.usage.get(liveID ?? ''));
  const usage = $derived(isSet(measured?.At) ? measured : undefined);
  const noTerminal = $derived(denial('exec', job));
  const link = (tab: string) => instanceURL(job, tab, instance.Task, instance.Slot);
</script>

{#snippet resource(label: string, used: number | undefined, reserved: number, format: (n: number) => string)}
  <td class="resource small" data-label={label}>
    {#if used === undefined}
      <span class="muted nowrap">{format(reserved)} reserved</span>
    {:else}
      <span class="nowrap">{format(used)} <span class="muted">of {format(reserved)}</span></span>
    {/if}
    <!-- Instances may use more CPU than they reserve, so only memory gets warning colors. -->
    <Meter value={used ?? 0} total={reserved} tone={label === 'CPU' ? 'accent' : undefined} />
  </td>
{/snippet}

<tr data-row {@attach liveID && measurer.row(liveID)}>
  <th scope="row">
    <span class="nowrap">{instance.Task}[{instance.Slot}]</span>
    {#if instance.ID}
      <div class="detail nowrap"><code>{shortID(instance.ID)}</code> · v{instance.Version}</div>
    {/if}
  </th>
  <td class="state">
    <div class="row">
      <Status status={instance.State} />
      {#if instance.Restarts}<span class="tag">{plural(instance.Restarts, 'restart')}</span>{/if}
    </div>
    {#if instance.Message}
      <div class="detail"><Reason text={instance.Message} /></div>
    {:else if instance.CreatedAt}
      <div class="detail">placed <Time at={instance.CreatedAt} /></div>
    {/if}
  </td>
  {#if instance.Node && instance.Reserved}
    <td class="wide">
      <a class="node" href={nodeURL(instance.Node)}>{instance.Node}</a>
      {#each instance.Addresses ?? [] as address}<div class="detail"><code>{address}</code></div>{/each}
    </td>
    {#if alive}
      {@render resource('CPU', usage?.CPU, instance.Reserved.CPU, cores)}
      {@render resource('Memory', usage?.Memory, instance.Reserved.Memory, mebibytes)}
    {:else}
      <td colspan="2"></td>
    {/if}
  {:else}
    <td class="muted" colspan="3">No node assigned</td>
  {/if}
  <td class="wide">
    <div class="links">
      {#if instance.ID}
        <!-- The logs of the slot would only show the instance that still runs beside a failed one. -->
        {const logs = $derived(
          instance.State === 'failed' ? outputURL({ Job: job, Allocation: instance.ID }) : link('logs'),
        )}
        <a class="button quiet small" href={logs} data-key="l">Logs</a>
      {/if}
      {#if liveID && noTerminal}
        <button
          class="quiet small"
          aria-disabled="true"
          title={noTerminal}
          data-key="x"
          onclick={() => toast(noTerminal)}
        >
          Terminal
        </button>
      {:else if liveID}
        <a class="button quiet small" href={terminalURL(liveID)} target="_blank" data-key="x">Terminal</a>
      {/if}
      <a class="button quiet small" href={link('why')} data-key="w">Why</a>
      <a class="button quiet small" href={link('timeline')} data-key="t">Timeline</a>
    </div>
  </td>
</tr>

<style>
  .detail {
    color: var(--muted);
    font-size: 0.8125rem;
    font-weight: 400;
  }
  .state {
    width: 26%;
    overflow-wrap: anywhere;
  }
  .node {
    display: inline-block;
    min-width: 24px;
    line-height: 24px;
  }
  .resource {
    width: 15%;
    line-height: 24px;
  }
  .links {
    display: flex;
    justify-content: end;
  }
  @media (max-width: 1100px) {
    .links {
      flex-wrap: wrap;
    }
  }
  @media (max-width: 720px) {
    .state {
      flex: 1 1 50%;
    }
    .resource {
      flex: 1 1 100%;
    }
    .links {
      justify-content: start;
      margin-left: calc(-1 * var(--space-2));
    }
  }
</style>
