<!-- A button for something that is done in a terminal. It explains the step and shows the command. -->
<script lang="ts">
  import Command from './Command.svelte';
  import type { Snippet } from 'svelte';

  interface Props {
    label: string;
    command: string;
    look?: string;
    children: Snippet;
  }
  let { label, command, look, children }: Props = $props();

  let open = $state(false);
</script>

<button type="button" class={look} onclick={() => (open = true)}>{label}</button>

{#if open}
  <dialog aria-label={label} onclose={() => (open = false)} {@attach (d) => d.showModal()}>
    <form class="stack" method="dialog">
      <h2>{label}</h2>
      <p>{@render children()}</p>
      <div><Command {command} /></div>
      <button>Close</button>
    </form>
  </dialog>
{/if}

<style>
  dialog {
    text-align: left;
    white-space: normal;
  }
  button {
    justify-self: end;
  }
</style>
