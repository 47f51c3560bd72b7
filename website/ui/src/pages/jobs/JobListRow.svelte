<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { duration, number, sentence } from '../../lib/format';
  import { jobURL } from '../../lib/router.svelte';
  import type { JobRow } from '../../lib/schema';
  import { outputURL } from '../job/paths';
  import StateBar from '../job/StateBar.svelte';
  import { jobTone, repeatsFailedUpdate, runsToCompletion, statesOf } from '../job/states';

  let { job }: { job: JobRow } = $props();

  const launches = $derived(['waiting', 'last-run-failed', 'blocked'].includes(job.Status));
  const done = $derived(runsToCompletion(job) ? job.Counts.Complete : job.Healthy);
  const wanted = $derived(job.Desired - (runsToCompletion(job) ? 0 : job.Counts.Complete));
  const url = $derived(job.Addresses?.[0].URL ?? '');
  const took = $derived(Date.parse(job.Run?.FinishedAt ?? '') - Date.parse(job.Run?.StartedAt ?? ''));
</script>

<tr data-row>
  <th scope="row">
    <a href={jobURL(job.Name)}>{job.Name}</a>
    {#if job.Maintenance}<Status pill tone="warning" status="in maintenance" />{/if}
    {#if /^https?:\/\/[^*]+$/.test(url)}
      <div>
        <a class="note" href={url} target="_blank" rel="noopener noreferrer">
          {url}
          <Icon name="external" size={12} />
        </a>
      </div>
    {/if}
    {#if job.FailedUpdate}
      {const { Summary, Reason, RolledBackTo, Output } = $derived(job.FailedUpdate)}
      <p class="problem muted small" title={Reason}>
        <span class={RolledBackTo ? 'warning' : 'error'}>{Summary}.</span>
        {Reason}
      </p>
      {#if Output}<a class="output small" href={outputURL(Output)}>Show the output</a>{/if}
    {/if}
    {#if job.Run?.Status === 'failed' && job.Run.Message}
      <p class="problem error small" title={job.Run.Message}>{sentence(job.Run.Message)}</p>
    {:else if job.Problem && !repeatsFailedUpdate(job, job.Problem)}
      <p class="problem muted small" title={job.Problem.Reason}>
        <span class={job.Problem.Severity}>
          {job.Problem.Object === 'job' ? '' : `${job.Problem.Name}: `}{job.Problem.Summary}.
          {job.Problem.Impact}
        </span>
        {job.Problem.Reason}
      </p>
    {/if}
  </th>
  <td><Status status={job.Status} tone={jobTone(job)} /></td>
  <td class="wide small">
    {#if launches}
      <div>
        {#if job.NextRun}Next run <Time at={job.NextRun} />{:else}Runs on request{/if}
      </div>
      {#if job.LastRun}<div class="row muted">Last run <Status status={job.LastRun.Status} /></div>{/if}
    {:else if job.Desired > 0}
      <div class="instances">
        <StateBar states={statesOf(job)} />
        <span class="nowrap">
          {job.Status === 'unknown' ? '?' : number(done)}/{number(wanted)}
          <span class="muted">{runsToCompletion(job) ? 'complete' : 'healthy'}</span>
        </span>
      </div>
    {/if}
  </td>
  {#if job.Run}
    <td class="muted" data-label={took >= 0 ? 'Took' : undefined}>{took >= 0 ? duration(took) : ''}</td>
    <td class="muted nowrap"><Time at={job.SubmittedAt} /></td>
  {:else}
    <td class="muted">{job.NextRun ? 'periodic' : job.Type}</td>
    <td class="muted nowrap">v{job.Version} · <Time at={job.SubmittedAt} /></td>
  {/if}
  <td class="number nowrap">
    {#if !launches}
      <a class="button quiet small" href={jobURL(job.Name, 'logs')} data-key="l">Logs</a>
      <a class="button quiet small" href={jobURL(job.Name, 'why')} data-key="w">Why</a>
    {/if}
    <a class="button quiet small" href={jobURL(job.Name, 'timeline')} data-key="t">Timeline</a>
  </td>
</tr>

<style>
  th {
    width: 34%;
    overflow-wrap: anywhere;
  }
  th a {
    display: inline-block;
    min-height: 24px;
    line-height: 24px;
  }
  .problem {
    display: -webkit-box;
    overflow: hidden;
    font-weight: 400;
    -webkit-box-orient: vertical;
    -webkit-line-clamp: 2;
    line-clamp: 2;
  }
  .output {
    font-weight: 400;
    text-decoration: underline;
  }
  .error {
    color: var(--error);
  }
  .warning {
    color: var(--warning);
  }
  .instances {
    display: grid;
    grid-template-columns: 96px auto;
    align-items: center;
    justify-content: start;
    gap: var(--space-3);
  }
  @media (max-width: 1000px) {
    td:last-child {
      display: none;
    }
  }
  @media (max-width: 720px) {
    th {
      flex: 1 1 60%;
    }
    tr {
      align-items: baseline;
    }
  }
</style>
