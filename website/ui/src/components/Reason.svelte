<!-- Why something has failed. A long chain of errors becomes one line, with the full text a click away. -->
<script lang="ts">
  import { shortError } from '../lib/format';
  import Prose from './Prose.svelte';

  let { text }: { text: string } = $props();

  const short = $derived(shortError(text));
  let expanded = $state(false);
</script>

<Prose text={short} />
{#if short !== text}
  <button type="button" class="quiet" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>
    Full error
  </button>
  {#if expanded}<code>{text}</code>{/if}
{/if}

<style>
  button {
    min-height: 24px;
    padding: 0 2px;
    font: inherit;
    text-decoration: underline;
    text-underline-offset: 3px;
  }
  code {
    display: block;
    margin: var(--space-2) 0;
    padding: var(--space-2);
    border-radius: var(--radius-small);
    background: color-mix(in srgb, var(--text) 7%, transparent);
    color: var(--text);
    overflow-wrap: anywhere;
  }
</style>
