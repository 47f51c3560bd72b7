<!-- The environment that the task file gives each container. The servers leave out secrets and sensitive values. -->
<script lang="ts">
  import Empty from '../../components/Empty.svelte';
  import List from '../../components/List.svelte';
  import Load from '../../components/Load.svelte';
  import { currentVersionPath } from '../../editor/current_version';
  import { watch } from '../../lib/live.svelte';
  import { jobURL } from '../../lib/router.svelte';
  import type { Job } from '../../lib/schema';

  let { name }: { name: string } = $props();

  const versions = watch<Job[]>(() => currentVersionPath(name));

  const rowsOf = (owner: string, env: Record<string, string> = {}) =>
    Object.entries(env).map(([key, value]) => ({ owner, key, value }));
  const variablesOf = (job: Job) =>
    job.Tasks.flatMap((task) => [
      ...rowsOf(task.Name, task.Env),
      ...(task.Parts ?? []).flatMap((part) => rowsOf(`${task.Name}, ${part.Name}`, part.Env)),
    ]);
</script>

<Load of={versions}>
  {#snippet children([job])}
    <List
      label="Variables"
      headers={['Name', 'Value', 'Task']}
      rows={variablesOf(job)}
      keyOf={(v) => `${v.owner} ${v.key}`}
    >
      {#snippet cells({ owner, key, value })}
        <th scope="row" class="mono">{key}</th>
        <td class="wide mono">{value}</td>
        <td data-label="Task">{owner}</td>
      {/snippet}
      {#snippet empty()}<Empty title="The task file sets no variables" icon="idle" />{/snippet}
    </List>
    <p class="muted small">
      To change one, <a href={jobURL(name, 'file')}>edit the file</a> or <a href="/ui/secrets">set its secret</a>.
      Variables from the image, from templates and from Cube itself are not listed.
    </p>
  {/snippet}
</Load>

<style>
  .wide {
    overflow-wrap: anywhere;
  }
</style>
