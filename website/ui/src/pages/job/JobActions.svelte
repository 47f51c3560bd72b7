<!-- The buttons that change a job. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { post } from '../../lib/api';
  import { plural } from '../../lib/format';
  import { jobURL } from '../../lib/router.svelte';
  import type { JobOverview } from '../../lib/schema';
  import { changeJob, type Changes } from './change';
  import { jobPath } from './paths';
  import Revert from './Revert.svelte';
  import RunNow from './RunNow.svelte';

  let { job }: { job: JobOverview } = $props();

  // A dialog refers to the job as it was when the dialog opened. If somebody else changes the job in the meantime, the
  // servers refuse the request.
  let seen = $state.raw<JobOverview>();
  let task = $state('');
  let count = $state(0);
  const allTasks = '*';

  const tasks = $derived(job.Tasks.filter((t) => !t.Removed));
  const launches = $derived(!!(job.Periodic || job.Parameterized));
  // A run is a record of what happened. It can be stopped, but changes belong to the job that has launched it.
  const changeable = $derived(!job.Stopped && !job.Parent);
  const endedRun = $derived(!!job.Parent && ['complete', 'failed', 'stopping', 'stopped'].includes(job.Status));
  const everyNode = $derived(job.Type === 'system' || job.Type === 'sysbatch');
  const deploying = $derived(['running', 'paused'].includes(job.Deployment?.Status ?? ''));
  const countOf = (name: string) => seen?.Tasks.find((t) => t.Name === name)?.Count ?? 0;

  function onopen() {
    seen = job;
    task = '';
  }
  const common = $derived({ needs: 'run', job: job.Name, onopen } as const);

  function scaleTask(name: string) {
    task = name;
    count = countOf(name);
  }

  function openScale() {
    onopen();
    scaleTask(tasks[0].Name);
  }

  function change<Route extends keyof Changes>(route: Route, body: Changes[Route], done: string) {
    body.CheckIndex = seen!.ModifyIndex;
    return changeJob(job.Name, route, body, done);
  }

  function restart() {
    const Task = task === allTasks ? '' : task;
    return change('restart', { Task }, `Restarting ${Task || job.Name}`);
  }

  async function stop() {
    await post(jobPath(job.Name, 'stop'));
    return `Stopping ${job.Name}`;
  }
</script>

{#if launches && !job.Stopped}<RunNow {job} />{/if}
<a class="button" href={jobURL(job.Parent ?? job.Name, 'file')}>Edit {job.Parent}</a>

{#if changeable && !everyNode}
  <Action
    {...common}
    label="Scale"
    title="Scale {job.Name}"
    onopen={openScale}
    run={() => change('scale', { Task: task, Count: count }, `Scaled ${task} to ${plural(count, 'instance')}`)}
  >
    {#if tasks.length > 1}
      <label class="field">
        Task
        <select value={task} onchange={(event) => scaleTask(event.currentTarget.value)}>
          {#each tasks as { Name } (Name)}<option>{Name}</option>{/each}
        </select>
      </label>
    {/if}
    <label class="field">Instances<input type="number" min="0" max="100000" required bind:value={count} /></label>
    <p class="muted">
      The current count is {countOf(task)}. Submitting the task file again resets it to the count in the file.
    </p>
  </Action>
{/if}

{#if changeable && !launches}
  <Action
    {...common}
    label="Restart"
    title="Restart {job.Name}?"
    disabled={deploying ? 'A deployment is already replacing the instances' : ''}
    run={restart}
  >
    <p>
      Cube replaces the instances with new ones, as in an update. An instance that must stop first, such as a database,
      is down until the new one is ready.
    </p>
    {#if tasks.length > 1}
      <label class="field">
        Task
        <select required bind:value={task}>
          <option value="" disabled>Choose what to restart</option>
          <option value={allTasks}>All tasks</option>
          {#each tasks as { Name } (Name)}<option>{Name}</option>{/each}
        </select>
      </label>
    {/if}
  </Action>
{/if}

{#if changeable}
  <Revert
    name={job.Name}
    version={job.RevertTo}
    label="Revert"
    disabled={job.RevertTo ? '' : 'There is no earlier stable version. Choose one under Versions.'}
  />
{/if}

<!-- Stop and Start are one button, so that it keeps the focus. -->
{#if !endedRun}
  <Action
    {...common}
    label={job.Stopped ? 'Start' : 'Stop'}
    look={job.Stopped ? 'primary' : 'danger'}
    title="{seen?.Stopped ? 'Start' : 'Stop'} {job.Name}?"
    confirm={seen?.Stopped ? 'Start' : 'Stop'}
    run={() => (seen!.Stopped ? change('revert', { To: 'current' }, `Starting ${job.Name}`) : stop())}
  >
    {#if seen?.Stopped}
      <p>Cube starts the job again with the same specification.</p>
      {#if job.Type === 'batch' && !launches}<p>It starts over: instances that had completed run again.</p>{/if}
    {:else if launches}
      <p>No more runs will start. You can start the job again later.</p>
    {:else}
      <p>
        This stops {plural(job.Desired, 'instance')}. Volumes and versions are kept, so you can start the job again.
      </p>
    {/if}
  </Action>
{/if}
