<!-- Narrows a tab down to one task, and shows if a link has narrowed it down to one instance. -->
<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import type { JobOverview } from '../../lib/schema';
  import { selection, setFilter } from './paths';

  /** If `shown` is set, the tab can only show one task at a time. */
  let { job, shown }: { job: JobOverview; shown?: string } = $props();

  const { task, instance } = $derived(selection());
</script>

{#if instance}
  <button class="small" aria-pressed="true" onclick={() => setFilter({ task: undefined, instance: undefined })}>
    Only {task}[{instance}]<Icon name="close" size={12} />
  </button>
{:else if job.Tasks.length > 1 || task}
  <select aria-label="Task" value={task || (shown ?? '')} onchange={(e) => setFilter({ task: e.currentTarget.value })}>
    {#if shown === undefined}<option value="">All tasks</option>{/if}
    {#each job.Tasks.filter((t) => shown === undefined || !t.Removed) as { Name } (Name)}<option>{Name}</option>{/each}
  </select>
{/if}
