<!-- A highlighted message with optional buttons. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Icon from './Icon.svelte';

  let {
    tone = 'info',
    children,
    actions,
  }: { tone?: 'ok' | 'warning' | 'error' | 'info'; children: Snippet; actions?: Snippet } = $props();
</script>

<div class={['notice', tone]}>
  <span class="icon"><Icon name={tone} /></span>
  <div class="text">{@render children()}</div>
  {#if actions}<div class="row">{@render actions()}</div>{/if}
</div>

<style>
  .notice {
    --color: var(--accent);
    --soft: var(--accent-soft);
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    gap: var(--space-2) var(--space-3);
    padding: var(--space-3) var(--space-4);
    border: 1px solid color-mix(in srgb, var(--color) 22%, transparent);
    border-radius: var(--radius);
    background: var(--soft);
  }
  .icon {
    color: var(--color);
  }
  .text {
    flex: 1 1 200px;
    min-width: 0;
  }
  .ok {
    --color: var(--ok);
    --soft: var(--ok-soft);
  }
  .warning {
    --color: var(--warning);
    --soft: var(--warning-soft);
  }
  .error {
    --color: var(--error);
    --soft: var(--error-soft);
  }
</style>
