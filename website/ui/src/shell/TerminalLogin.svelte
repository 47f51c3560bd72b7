<!-- Where a provider sends the browser after 'cube login -sso'. -->
<script lang="ts">
  import Command from '../components/Command.svelte';
  import Notice from '../components/Notice.svelte';

  let { callback }: { callback: string } = $props();
</script>

<svelte:head><title>Finish in your terminal · Cube</title></svelte:head>

<main class="stack">
  <h1>Finish in your terminal</h1>
  <p>Paste this code into the terminal in which you ran <code>cube login</code>.</p>
  <Command command={callback} />
  <Notice tone="warning">
    If somebody sent you the link, close this tab. With this code, they could sign in as you.
  </Notice>
</main>

<style>
  main {
    max-width: 36rem;
    margin: 4rem auto;
    padding: 0 1rem;
  }
  main.stack :global(span code::before) {
    content: none;
  }
</style>
