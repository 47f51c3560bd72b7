<!-- Downloads a component when it is first shown, and passes all other props to it. -->
<script lang="ts">
  import type { Component } from 'svelte';
  import Failure from './Failure.svelte';

  let { load, ...props }: { load: () => Promise<{ default: Component<any> }>; [prop: string]: unknown } = $props();

  // With spread props, reading load depends on all of them. Without this step, any change would recreate the component.
  const loader = $derived(load);
  const loading = $derived(loader());
</script>

{#await loading}
  <span class="visually-hidden" data-loading>Loading</span>
{:then { default: Loaded }}
  <Loaded {...props} />
{:catch}
  <Failure error={new Error('failed to download this page from the agent')} retry={() => location.reload()} />
{/await}
