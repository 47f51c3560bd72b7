<!-- What would happen to a node's instances if it failed or were drained. -->
<script lang="ts">
  import Result from '../../components/Result.svelte';
  import { denial } from '../../lib/access.svelte';
  import { compute } from '../../lib/compute.svelte';
  import type { NodeView } from '../../lib/schema';
  import { simulate } from '../sim/simulation';
  import Verdict from '../sim/Verdict.svelte';

  let { change, node }: { change: 'down' | 'drain'; node: NodeView } = $props();

  const id = $derived(node.ID);
  const denied = $derived(denial('read'));
  const simulation = compute((signal) => (denied ? undefined : simulate([{ kind: change, target: id }], signal)));
</script>

{#if denied}
  <p class="muted">{denied} to simulate this.</p>
{:else}
  <Result of={simulation}>
    {#snippet children(data)}<Verdict simulation={data} maxReasons={2} calm={change === 'down'} />{/snippet}
  </Result>
{/if}
