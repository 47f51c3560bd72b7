<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Meter from '../../components/Meter.svelte';
  import { cores, mebibytes, percent } from '../../lib/format';
  import type { ClusterStatus } from '../../lib/schema';

  let { status }: { status: ClusterStatus } = $props();

  const resources = [
    ['CPU', cores],
    ['Memory', mebibytes],
    ['Disk', mebibytes],
  ] as const;
</script>

{#snippet bar(label: string, value: number, total: number, tone?: 'neutral')}
  <div class="bar small">
    <span class="muted">{label}</span>
    <Meter {value} {total} {tone} />
    <span class="percent">{percent(value, total)}%</span>
  </div>
{/snippet}

<Card title="Capacity">
  {#if status.Nodes.Ready === 0}
    <p class="muted">{status.Leader ? 'No nodes are ready.' : 'Unknown without a leader.'}</p>
  {:else}
    <div class="stack">
      {#each resources as [name, format]}
        {const held = $derived(status.Capacity.Held[name])}
        {const total = $derived(status.Capacity.Total[name])}
        <div class="stack tight">
          <div class="row apart">
            <h3>{name}</h3>
            <span class="muted small">{format(held)} of {format(total)} reserved</span>
          </div>
          {@render bar('Reserved', held, total)}
          {#if status.Used && status.UsedOf}{@render bar(
              'In use',
              status.Used[name],
              status.UsedOf[name],
              'neutral',
            )}{/if}
        </div>
      {/each}
    </div>
  {/if}
</Card>

<style>
  .bar {
    display: grid;
    grid-template-columns: 8.5ch minmax(0, 1fr) 5ch;
    white-space: nowrap;
    align-items: center;
    gap: var(--space-2);
  }
  .percent {
    text-align: right;
  }
</style>
