<!-- What the node's instances have reserved, next to what the whole machine uses. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Meter from '../../components/Meter.svelte';
  import { cores, mebibytes, percent } from '../../lib/format';
  import type { NodeView } from '../../lib/schema';
  import { reserved } from '../nodes/fill';

  let { node }: { node: NodeView } = $props();

  const resources = [
    ['CPU', cores],
    ['Memory', mebibytes],
    ['Disk', mebibytes],
  ] as const;
  const load = $derived(node.Status === 'down' ? undefined : node.Load);
</script>

<div class="resources">
  {#each resources as [resource, format]}
    {const machine = $derived(load?.[`${resource}Total`] ?? 0)}
    <Card title={resource}>
      <div class="stack">
        <div class="stack tight">
          <div class="row apart">
            <span><strong>{reserved({ Held: node.Held, Total: node.Resources }, resource)}%</strong> reserved</span>
            <span class="muted small">{format(node.Held[resource])} of {format(node.Resources[resource])}</span>
          </div>
          <Meter value={node.Held[resource]} total={node.Resources[resource]} />
        </div>
        <div class="stack tight">
          <div class="row apart">
            {#if load && machine > 0}
              <span><strong>{percent(load[resource], machine)}%</strong> used</span>
              <span class="muted small">{format(load[resource])} of {format(machine)}</span>
            {:else}
              <span class="muted">Usage is unknown</span>
            {/if}
          </div>
          <Meter value={load?.[resource] ?? 0} total={machine} />
        </div>
      </div>
    </Card>
  {/each}
</div>

<style>
  .resources {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 260px), 1fr));
    gap: var(--space-4);
  }
</style>
