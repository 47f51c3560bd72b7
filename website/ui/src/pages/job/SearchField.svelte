<!-- A text filter in the URL. It waits for a pause in typing, because each change is a new query. -->
<script lang="ts">
  import { onDestroy } from 'svelte';
  import { router } from '../../lib/router.svelte';
  import { setFilter } from './paths';

  let { label, param }: { label: string; param: string } = $props();

  let timer = 0;
  onDestroy(() => clearTimeout(timer));

  function type(field: HTMLInputElement) {
    clearTimeout(timer);
    timer = window.setTimeout(() => setFilter({ [param]: field.value }), 150);
  }
</script>

<input
  type="search"
  aria-label={label}
  placeholder={label}
  autocapitalize="off"
  spellcheck="false"
  value={router.param(param)}
  oninput={(event) => type(event.currentTarget)}
/>
