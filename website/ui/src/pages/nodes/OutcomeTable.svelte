<!-- How full some nodes are before and after a change. -->
<script lang="ts">
  import Status from '../../components/Status.svelte';
  import { number } from '../../lib/format';
  import { nodeURL } from '../../lib/router.svelte';
  import type { NodeOutcome } from '../../lib/schema';
  import { reserved, type Resource } from './fill';

  let { nodes, total }: { nodes: NodeOutcome[]; total?: Pick<NodeOutcome, 'Before' | 'After'> } = $props();

  const resources = ['CPU', 'Memory', 'Disk'] as const;
</script>

{#snippet change(of: Pick<NodeOutcome, 'Before' | 'After' | 'Gone'>, resource: Resource)}
  {const before = $derived(reserved(of.Before, resource))}
  {const after = $derived(reserved(of.After, resource))}
  <td class="nowrap" data-label={resource}>
    {#if of.Gone || before === after}
      <span class="muted">{before}%</span>
    {:else}
      <span class="muted">{before}% →</span> <strong class={{ full: after > 90 }}>{after}%</strong>
    {/if}
  </td>
{/snippet}

<table>
  <thead>
    <tr>
      <th>Node</th>
      {#each resources as resource}<th>{resource} reserved</th>{/each}
      <th class="number">Leaving</th>
      <th class="number">Arriving</th>
    </tr>
  </thead>
  <tbody>
    {#each nodes as node (node.ID)}
      <tr data-row>
        <th scope="row">
          <span class="row">
            <a href={nodeURL(node.ID)}>{node.Name}</a>{#if node.Gone}<Status status={node.Gone} />{/if}
          </span>
        </th>
        {#each resources as resource}{@render change(node, resource)}{/each}
        <td class="number" data-label="Leaving">{number(node.Leave)}</td>
        <td class="number" data-label="Arriving">{number(node.Arrive)}</td>
      </tr>
    {/each}
    {#if total}
      <tr>
        <th scope="row">Whole cluster</th>
        {#each resources as resource}{@render change(total, resource)}{/each}
        <td colspan="2"></td>
      </tr>
    {/if}
  </tbody>
</table>

<style>
  .full {
    color: var(--warning);
  }
</style>
