<!-- Buttons for the previous and next page of a table. The page number is the URL's "page" parameter. -->
<script lang="ts" module>
  import { router } from '../lib/router.svelte';

  /** Returns the number of rows before the current page. */
  export const pageOffset = (size: number) => (Math.max(1, parseInt(router.param('page')) || 1) - 1) * size;
</script>

<script lang="ts">
  import { number } from '../lib/format';
  import Icon from './Icon.svelte';

  let { total, size }: { total: number; size: number } = $props();

  const page = $derived(pageOffset(size) / size + 1);
  const last = $derived(Math.max(1, Math.ceil(total / size)));

  function go(to: number) {
    to = Math.max(1, Math.min(last, to));
    if (to !== page) router.go(router.with({ page: to > 1 ? to : undefined }));
  }
</script>

{#if last > 1 || page > 1}
  <nav class="row apart" aria-label="Pages">
    <span class="muted small">
      {number(Math.min(total, pageOffset(size) + 1))}–{number(Math.min(total, page * size))} of {number(total)}
    </span>
    <span class="row">
      <button class="small" aria-disabled={page <= 1} onclick={() => go(page - 1)}>
        <Icon name="previous" size={12} />Previous
      </button>
      <button class="small" aria-disabled={page >= last} onclick={() => go(page + 1)}>
        Next<Icon name="next" size={12} />
      </button>
    </span>
  </nav>
{/if}

<style>
  nav {
    padding: var(--space-3) var(--padding, 0);
    border-top: 1px solid var(--border);
  }
</style>
