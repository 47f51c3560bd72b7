<!-- Like Load, but Retry sends a computed request again. -->
<script lang="ts" generics="T">
  import type { Snippet } from 'svelte';
  import Failure from './Failure.svelte';
  import Load from './Load.svelte';
  import type { Computed } from '../lib/compute.svelte';

  let { of, children }: { of: Computed<T>; children: Snippet<[T]> } = $props();
</script>

{#if of.error}<Failure error={of.error} retry={of.refresh} />{:else}<Load {of} {children} />{/if}
