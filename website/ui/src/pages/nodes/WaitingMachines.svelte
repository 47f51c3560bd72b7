<script lang="ts">
  import Notice from '../../components/Notice.svelte';
  import { watch } from '../../lib/live.svelte';
  import { plural } from '../../lib/format';
  import AddMachine, { type WaitingMachine } from './AddMachine.svelte';

  // Anyone who can reach a server can add to this list.
  const maxShown = 3;
  const waiting = watch<WaitingMachine[]>(() => '/v1/trust/waiting');
  const machines = $derived(waiting.data ?? []);
</script>

{#each machines.slice(0, maxShown) as machine (machine.ID)}
  <Notice>
    <strong>{machine.Name}</strong> is waiting to join as {machine.Edge ? 'an edge' : 'a'}
    {machine.Role}, from {machine.Address}
    {#snippet actions()}<AddMachine role={machine.Role} waiting={machine} look="small" />{/snippet}
  </Notice>
{/each}
{#if machines.length > maxShown}
  <p class="muted small">And {plural(machines.length - maxShown, 'more machine')}</p>
{/if}
