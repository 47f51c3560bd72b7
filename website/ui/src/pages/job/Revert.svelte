<!-- A button that reverts a job. Its dialog first shows every job that goes back, and what changes in each. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import Failure from '../../components/Failure.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import { post } from '../../lib/api';
  import { sentence } from '../../lib/format';
  import type { RevertPlan, RevertRequest } from '../../lib/schema';
  import { changeJob } from './change';
  import { jobPath } from './paths';
  import SpecDiff from './SpecDiff.svelte';

  interface Props {
    name: string;
    version?: number;
    label: string;
    look?: string;
    disabled?: string;
  }
  let { name, version, ...button }: Props = $props();

  let request = $state.raw<RevertRequest>({});
  let plan = $state.raw<RevertPlan>();
  let error = $state<Error>();
  let loading = $state(false);

  const downgrades = $derived(plan?.Jobs.some((job) => job.Losses?.some((loss) => loss.CanStay)));

  async function ask(next: RevertRequest) {
    request = next;
    loading = true;
    const answer = await post<RevertPlan, RevertRequest>(jobPath(name, 'revert/plan'), next).catch((e: Error) => e);
    if (request !== next) return;
    plan = answer instanceof Error ? undefined : answer;
    error = answer instanceof Error ? answer : undefined;
    loading = false;
  }

  function onopen() {
    plan = undefined;
    error = undefined;
    ask({ To: `${version}` });
  }

  const run = () =>
    changeJob(
      name,
      'revert',
      { ...request, CheckIndex: plan!.CheckIndex },
      `Reverting to version ${request.To}`,
      plan!.Warnings,
    );
</script>

{#snippet choice(key: 'Alone' | 'KeepDatabases', text: string)}
  <label>
    <input type="checkbox" bind:checked={() => !!request[key], (on) => ask({ ...request, [key]: on })} />
    {text}
  </label>
{/snippet}

<Action
  {...button}
  title="Revert {name} to version {request.To}?"
  confirm="Revert"
  needs="run"
  job={name}
  ready={!!plan && !loading}
  {onopen}
  {run}
>
  {#if error}
    <Failure {error} />
  {:else if !plan}
    <p class="muted">Checking what would change…</p>
  {/if}
  {#each plan?.Jobs ?? [] as job (job.Name)}
    <div class="stack tight">
      {#if job.Diff.Kind === 'none'}
        <p><strong>{job.Name}</strong> keeps the specification of version {job.From}.</p>
      {:else}
        <p><strong>{job.Name}</strong> goes from version {job.From} back to {job.To}.</p>
        {#if job.Commit}<p class="muted small"><code>{job.Commit.Hash.slice(0, 7)}</code> {job.Commit.Subject}</p>{/if}
        <SpecDiff diff={job.Diff} />
      {/if}
      {#if job.Starts}<p>It is stopped now, and starts again.</p>{/if}
    </div>
    {#each new Set(job.Losses?.map((loss) => loss.Message)) as message}
      <Notice tone="error"><Prose text={sentence(message)} /></Notice>
    {/each}
  {/each}
  {#if plan?.Downtime}<Notice tone="warning"><Prose text={sentence(plan.Downtime)} /></Notice>{/if}
  {#each plan?.Warnings ?? [] as warning}
    <Notice tone="warning">
      <Prose text={[sentence(warning.Summary), warning.Hint].filter(Boolean).join('. ')} />
    </Notice>
  {/each}
  {#if request.Alone || error || (plan?.Jobs.length ?? 0) > 1}{@render choice('Alone', `Revert ${name} alone`)}{/if}
  {#if request.KeepDatabases || downgrades}{@render choice('KeepDatabases', 'Keep the databases as they are')}{/if}
</Action>
