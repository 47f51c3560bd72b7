<!-- An error from the API, in the API's own words. -->
<script lang="ts">
  import { ApiError } from '../lib/api';
  import { sentence } from '../lib/format';
  import Notice from './Notice.svelte';
  import Prose from './Prose.svelte';

  let { error, retry }: { error: Error; retry?: () => void } = $props();

  // An election passes by itself, and its message says so.
  const electing = $derived(error instanceof ApiError && error.code === 'not_leader');
</script>

<div role="alert">
  <Notice tone={electing ? 'warning' : 'error'}>
    <Prose text={sentence(error.message)} />
    {#if error instanceof ApiError && !electing}<code class="muted">({error.code})</code>{/if}
    {#snippet actions()}
      {#if retry}<button type="button" class="small" onclick={retry}>Retry</button>{/if}
    {/snippet}
  </Notice>
</div>
