<!-- The task file that a job was submitted with. -->
<script lang="ts">
  import Load from '../../components/Load.svelte';
  import { currentVersionPath } from '../../editor/current_version';
  import JobFile from '../../editor/JobFile.svelte';
  import { watch } from '../../lib/live.svelte';
  import type { Job } from '../../lib/schema';

  let { name }: { name: string } = $props();

  const versions = watch<Job[]>(() => currentVersionPath(name));
</script>

<Load of={versions}>
  {#snippet children([job])}
    {#key job.Name}<JobFile {job} />{/key}
  {/snippet}
</Load>
