<!-- Links to the first few of the jobs that use something. -->
<script lang="ts">
  import { jobURL } from '../lib/router.svelte';

  let { jobs = [] }: { jobs?: string[] } = $props();

  const shown = 3;
  const names = $derived([...new Set(jobs)]);
</script>

{#each names.slice(0, shown) as job (job)}<a href={jobURL(job)}>{job}</a>{:else}<span class="muted">no job</span>{/each}
{#if names.length > shown}and {names.length - shown} more{/if}

<style>
  a {
    display: inline-block;
    min-width: 24px;
    margin-right: var(--space-2);
    line-height: 24px;
  }
</style>
