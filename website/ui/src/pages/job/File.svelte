<!-- The task file that a job was submitted with. A run has the file of the job that launched it. -->
<script lang="ts">
  import Load from '../../components/Load.svelte';
  import Notice from '../../components/Notice.svelte';
  import { currentVersionPath } from '../../editor/current_version';
  import JobFile from '../../editor/JobFile.svelte';
  import { watch } from '../../lib/live.svelte';
  import { jobURL } from '../../lib/router.svelte';
  import type { Job, JobOverview } from '../../lib/schema';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const versions = watch<Job[]>(() => currentVersionPath(job.Parent ?? name));
</script>

{#if job.Parent}
  <Notice>
    This is the current file of <a href={jobURL(job.Parent)}>{job.Parent}</a>. Changes apply to later runs.
  </Notice>
{/if}
<Load of={versions}>
  {#snippet children([current])}
    {#key current.Name}<JobFile job={current} />{/key}
  {/snippet}
</Load>

<style>
  a {
    text-decoration: underline;
  }
</style>
