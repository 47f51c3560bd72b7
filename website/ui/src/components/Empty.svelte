<!-- Says that there is nothing to show, and what to do about it. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Icon, { type IconName } from './Icon.svelte';

  let { title, icon = 'cube', children }: { title: string; icon?: IconName; children?: Snippet } = $props();
</script>

<div class="empty">
  <span class="icon"><Icon name={icon} size={22} /></span>
  <h2>{title}</h2>
  {#if children}<div class="help muted">{@render children()}</div>{/if}
</div>

<style>
  .empty,
  .help {
    display: grid;
    grid-template-columns: minmax(0, 1fr);
    justify-items: center;
    gap: var(--space-2);
    text-align: center;
  }
  .empty {
    padding: var(--space-6) var(--space-4);
  }
  .help {
    gap: var(--space-4);
    max-width: min(100%, 480px);
  }
  .icon {
    display: grid;
    place-items: center;
    width: 48px;
    height: 48px;
    margin-bottom: var(--space-1);
    border-radius: var(--radius);
    background: var(--accent-soft);
    color: var(--accent);
  }
</style>
