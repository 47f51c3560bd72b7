<!-- Shows the messages from toast(). Each document has one. -->
<script lang="ts">
  import { toasts } from '../lib/toast.svelte';
</script>

<div class="toasts" role="status">
  {#if toasts.text}<p>{toasts.text}</p>{/if}
</div>

<style>
  .toasts {
    position: fixed;
    inset: auto var(--space-4) var(--space-5);
    z-index: 3;
    display: grid;
    justify-items: center;
    pointer-events: none;
  }
  p {
    max-width: 560px;
    padding: 10px var(--space-4);
    border-radius: var(--radius-small);
    background: var(--text);
    box-shadow: var(--shadow-raised);
    color: var(--bg);
  }
</style>
