<!-- The jobs that a periodic or parameterized job has launched. -->
<script lang="ts">
  import Empty from '../../components/Empty.svelte';
  import Time from '../../components/Time.svelte';
  import type { JobOverview } from '../../lib/schema';
  import JobList from '../jobs/JobList.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();
</script>

<JobList parent={name}>
  {#snippet empty()}
    <Empty title="No runs yet" icon="busy">
      <p>
        {#if job.NextRun}The next run starts <Time at={job.NextRun} />.{/if}
        {#if !job.Stopped}To start one immediately, choose Run now.{/if}
      </p>
    </Empty>
  {/snippet}
</JobList>
