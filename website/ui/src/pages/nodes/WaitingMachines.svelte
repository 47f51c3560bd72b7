<script lang="ts">
  import Command from '../../components/Command.svelte';
  import Notice from '../../components/Notice.svelte';
  import { watch } from '../../lib/live.svelte';
  import { plural } from '../../lib/format';
  import type { WaitingMachine } from '../../lib/schema';

  // Anyone who can reach a server can add to this list.
  const maxShown = 3;
  const waiting = watch<WaitingMachine[]>(() => '/v1/trust/waiting');
  const machines = $derived(waiting.data ?? []);
</script>

{#each machines.slice(0, maxShown) as machine (machine.ID)}
  <Notice>
    <strong>{machine.Address}</strong> is waiting to join as {machine.Edge ? 'an edge' : 'a'}
    {machine.Role}. Accept it with the code that its agent shows.
    {#snippet actions()}<Command command="cube {machine.Role === 'client' ? 'node' : 'server'} accept CODE" />{/snippet}
  </Notice>
{/each}
{#if machines.length > maxShown}
  <p class="muted small">And {plural(machines.length - maxShown, 'more machine')}</p>
{/if}
