<script lang="ts">
  import type { Snippet } from 'svelte';

  interface Props {
    title?: string;
    /** Removes the padding, for tables and lists that reach the card's edges. */
    flush?: boolean;
    actions?: Snippet;
    children: Snippet;
  }
  let { title, flush = false, actions, children }: Props = $props();
</script>

<section>
  {#if title || actions}
    <div class="heading row apart">
      {#if title}<h2>{title}</h2>{/if}
      {#if actions}<div class="row">{@render actions()}</div>{/if}
    </div>
  {/if}
  <div class={['body', { flush }]}>{@render children()}</div>
</section>

<style>
  section {
    --padding: var(--space-5);
    min-width: 0;
    overflow: clip;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: var(--shadow);
  }
  .heading {
    padding: 20px var(--padding) var(--space-3);
  }
  .body:not(.flush) {
    padding: 20px var(--padding) var(--padding);
  }
  .heading + .body:not(.flush) {
    padding-top: 0;
  }
  @media (max-width: 720px) {
    section {
      --padding: var(--space-4);
    }
  }
</style>
