<!-- What running a file would do to one of its jobs. -->
<script lang="ts">
  import Notice from '../components/Notice.svelte';
  import Prose from '../components/Prose.svelte';
  import { sentence } from '../lib/format';
  import type { JobForecast } from '../lib/schema';
  import SpecDiff from '../pages/job/SpecDiff.svelte';

  let { job }: { job: JobForecast } = $props();
</script>

<div class="job stack">
  <div class="row">
    <h3>Job {job.Name}</h3>
    <span class="muted">{job.Summary}</span>
  </div>
  {#each new Set(job.Losses?.map((loss) => loss.Message)) as message}
    <Notice tone="error"><Prose text={sentence(message)} /></Notice>
  {/each}
  {#each job.Tasks ?? [] as task (task.Task)}
    <div>
      <p><strong>{job.Tasks?.length === 1 ? 'Instances' : task.Task}:</strong> {task.Summary}</p>
      {#if task.RollOut}<p class="muted">{sentence(task.RollOut)}</p>{/if}
    </div>
    {#each [...(task.Obstacles ?? []), task.GapWarning ?? ''].filter(Boolean) as warning}
      <Notice tone="warning"><Prose text={warning} /></Notice>
    {/each}
  {/each}
  {#if job.Message}<p><Prose text={sentence(job.Message)} /></p>{/if}
  {#if job.Changed && job.Diff.Kind !== 'none'}
    <SpecDiff diff={job.Diff} />
  {/if}
</div>

<style>
  .job {
    gap: var(--space-3);
    padding-top: var(--space-4);
    border-top: 1px solid var(--border);
  }
  h3 {
    font-size: 1rem;
    overflow-wrap: anywhere;
  }
</style>
