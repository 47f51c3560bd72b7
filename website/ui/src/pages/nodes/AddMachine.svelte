<!-- Explains how to add a machine. A browser can't accept one, because the machine's access would outlast its token. -->
<script lang="ts">
  import Command from '../../components/Command.svelte';
  import JoinCommand from './JoinCommand.svelte';

  let { role, look }: { role: 'client' | 'server'; look?: string } = $props();

  const noun = $derived(role === 'client' ? 'node' : 'server');
  let open = $state(false);
  let dialog = $state<HTMLDialogElement>();
  $effect(() => dialog?.showModal());
</script>

<button class={look} onclick={() => (open = true)}>Add a {noun}</button>

{#if open}
  <dialog bind:this={dialog} aria-label="Add a {noun}" onclose={() => (open = false)}>
    <form method="dialog" class="stack">
      <h2>Add a {noun}</h2>
      <p>Run this on the new machine:</p>
      <JoinCommand {role} />
      <p>Then accept the new machine from the Cube CLI, using the code shown on that machine:</p>
      <div><Command command="cube {noun} accept CODE" /></div>
      <p class="muted small">
        {#if role === 'server'}
          A server can read all secrets. Anyone with root access to it is an administrator of the cluster.
        {:else}
          A node that was started with <code>-edge</code> also receives the private keys for HTTPS.
        {/if}
      </p>
      <div class="row"><button>Close</button></div>
    </form>
  </dialog>
{/if}
