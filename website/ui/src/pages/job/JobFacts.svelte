<!-- A job's tasks with the state of each instance, its schedule, and where to reach it. -->
<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { withQuery } from '../../lib/api';
  import { number } from '../../lib/format';
  import { jobURL } from '../../lib/router.svelte';
  import type { JobOverview } from '../../lib/schema';
  import { toneOf } from '../../lib/tone';
  import StateBar from './StateBar.svelte';
  import { fillOf, present } from './states';

  let { job }: { job: JobOverview } = $props();

  // Only web addresses become links. A wildcard host is not an address that a browser can open.
  const isLink = (url?: string) => /^https?:\/\/[^*]+$/.test(url ?? '');
</script>

<dl>
  {#if job.Periodic}
    <div>
      <dt>Schedule</dt>
      <dd class="row">
        {#each job.Periodic.Crons as cron}<code class="cron">{cron}</code>{/each}
        <span class="muted">{job.Periodic.TimeZone ?? 'UTC'}</span>
        {#if job.NextRun}<span>Next run <Time at={job.NextRun} /></span>{/if}
      </dd>
    </div>
  {/if}
  {#each job.Tasks as task (task.Name)}
    <div>
      <dt>
        {task.Name}
        <span class="runs muted small" title={task.Runs}>
          {task.Removed ? 'removed from the job' : task.Label}
        </span>
      </dt>
      {#if job.Periodic || job.Parameterized}
        <dd class="muted">{task.Count ? `${number(task.Count)} per run` : 'Each run starts one instance per node'}</dd>
      {:else}
        <dd class={['strip', { short: task.Slots }]}>
          {#if task.Slots}
            <span class="slots" aria-hidden="true">
              {#each task.Slots as { Slot, State } (Slot)}
                <i class={State} style:--fill={fillOf(State)} title="{task.Name}[{Slot}]: {State}"></i>
              {/each}
            </span>
          {:else}
            <StateBar states={task.States} />
          {/if}
          <span class="states">
            {#each present(task.States) as { state, count } (state)}
              <a href={withQuery(jobURL(job.Name), { task: job.Tasks.length > 1 && task.Name, state })}>
                <Status status="{number(count)} {state}" tone={toneOf(state)} />
              </a>
            {:else}
              <span class="muted">No instances</span>
            {/each}
          </span>
        </dd>
      {/if}
    </div>
  {/each}
  {#each job.Standbys ?? [] as { Volume, Text } (Volume)}
    <div>
      <dt>Standby <span class="runs muted small">{Volume}</span></dt>
      <dd>{Text}</dd>
    </div>
  {/each}
  {#if job.Addresses}
    <div>
      <dt>{job.Addresses.length > 1 ? 'Addresses' : 'Address'}</dt>
      <dd class="stack tight">
        {#each job.Addresses as { Name, URL, Problem }}
          <span class="row">
            {#if isLink(URL)}
              <a href={URL} target="_blank" rel="noopener noreferrer">{URL} <Icon name="external" size={13} /></a>
            {:else}
              <code>{URL ?? Name}</code>
            {/if}
            {#if Problem}<span class="muted small">{Problem}</span>{/if}
          </span>
        {/each}
      </dd>
    </div>
  {/if}
</dl>

<style>
  dl > div {
    display: grid;
    grid-template-columns: minmax(0, 2fr) minmax(0, 3fr);
    align-items: center;
    gap: var(--space-2) var(--space-5);
    padding: var(--space-3) var(--padding);
  }
  dl > div + div {
    border-top: 1px solid var(--border);
  }
  dt {
    font-weight: 600;
  }
  dt,
  dd {
    overflow-wrap: anywhere;
  }
  a {
    display: inline-flex;
    align-items: center;
    gap: var(--space-1);
    min-height: 24px;
  }
  .runs {
    margin-left: var(--space-2);
    font-weight: 400;
  }
  .cron {
    padding: 2px var(--space-2);
    border-radius: 5px;
    background: var(--sunken);
  }
  .strip {
    display: grid;
    grid-template-columns: minmax(0, 1fr) fit-content(50%);
    align-items: center;
    gap: var(--space-2) var(--space-5);
  }
  .short {
    display: flex;
    flex-wrap: wrap;
    column-gap: var(--space-4);
  }
  .slots,
  .states {
    display: flex;
    flex-wrap: wrap;
    gap: 3px;
  }
  .states {
    gap: 0 var(--space-4);
  }
  i {
    width: 12px;
    height: 20px;
    border: 2px solid var(--fill);
    border-radius: 3px;
    background: var(--fill);
  }
  /* The shapes differ too, for people who can't tell the colors apart. */
  i:is(.unplaced, .queued) {
    background: none;
  }
  i:is(.failed, .lost, .failing, .unhealthy) {
    background: repeating-linear-gradient(135deg, var(--fill) 0 3px, var(--surface) 3px 5px);
  }
  @media (max-width: 720px) {
    dl > div,
    .strip {
      grid-template-columns: minmax(0, 1fr);
    }
  }
</style>
