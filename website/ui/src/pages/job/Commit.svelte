<!-- The commit that a version was submitted from. -->
<script lang="ts">
  import type { Commit } from '../../lib/schema';

  let { commit }: { commit: Commit } = $props();
</script>

<span class="commit">
  <code title={commit.Hash}>{commit.Hash.slice(0, 7)}</code>
  {commit.Subject}
  {#if commit.Dirty}<span class="tag">uncommitted changes</span>{/if}
</span>

<style>
  .commit {
    overflow-wrap: anywhere;
  }
</style>
