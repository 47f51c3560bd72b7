<!-- The result of a review: the problems in the file, or what running it would do. -->
<script lang="ts">
  import Failure from '../components/Failure.svelte';
  import Notice from '../components/Notice.svelte';
  import Prose from '../components/Prose.svelte';
  import Status from '../components/Status.svelte';
  import { denial } from '../lib/access.svelte';
  import { plural, sentence } from '../lib/format';
  import type { Forecast } from '../lib/schema';
  import type { Tone } from '../lib/tone';
  import type { Draft } from './draft.svelte';
  import JobPlan from './JobPlan.svelte';
  import type { Review } from './review.svelte';

  interface Props {
    review: Review;
    draft: Draft;
    reveal(line: number, column: number): void;
  }
  let { review, draft, reveal }: Props = $props();

  const { error, missing, problems, jobs, forecast, warnings } = $derived(review.result);
  const compose = $derived(problems.length > 0 && /^services:/m.test(draft.source));

  const [tone, headline]: [Tone, string] = $derived.by(() => {
    if (compose) return ['error', 'Not a task file'];
    if (problems.length > 0) return ['error', plural(problems.length, 'problem')];
    if (missing.length > 0) return ['warning', plural(missing.length, 'missing value')];
    if (error) return ['error', 'No plan'];
    if (forecast) return verdict(forecast);
    if (jobs.length > 0) return ['ok', 'The file is valid'];
    return review.pending ? ['busy', 'Checking'] : ['idle', 'The file is empty'];
  });

  function verdict({ Jobs }: Forecast): [Tone, string] {
    if (!Jobs.some((job) => job.Changed)) return ['idle', 'No changes'];
    const tasks = Jobs.flatMap((job) => job.Tasks ?? []);
    if (tasks.some((task) => task.Stuck)) return ['warning', 'The update would get stuck'];
    if (tasks.some(({ Explanation: e }) => e && e.Placed < e.Wanted))
      return ['warning', 'Some instances cannot be placed'];
    const text = tasks.length > 0 ? 'Everything fits' : 'Ready to run';
    return warnings?.length ? ['warning', `${text}, with ${plural(warnings.length, 'warning')}`] : ['ok', text];
  }
</script>

<section class="stack" aria-label="Plan" aria-busy={review.pending}>
  <div class="row apart">
    <div role="status"><Status status={headline} {tone} pill /></div>
    {#if review.pending && tone !== 'busy'}<span class="checking muted small">Checking</span>{/if}
  </div>

  {#if compose}
    <p>This looks like a Compose file. To deploy it, run <code>cube run</code> in its directory.</p>
  {:else if problems.length > 0}
    <ul class="plain-list stack tight">
      {#each problems as problem}
        <li>
          <button type="button" class="quiet" onclick={() => reveal(problem.Line, problem.Column)}>
            <span class="line mono">Line {problem.Line}</span>
            <span class="message"><Prose text={problem.Message} /></span>
          </button>
        </li>
      {/each}
    </ul>
  {/if}

  {#each warnings ?? [] as { Summary, Reason, Hint = '' }}
    <Notice tone="warning"><Prose text="{sentence(Summary)}. {Reason} {Hint}" /></Notice>
  {/each}

  {#if missing.length > 0}
    <p>To see the plan, enter a value for <strong>{missing.map((v) => v.Name).join(', ')}</strong> under Variables.</p>
  {:else if error && problems.length === 0}
    <Failure {error} retry={() => review.check()} />
  {:else if forecast}
    {#if forecast.Downtime}<Notice tone="warning"><Prose text={sentence(forecast.Downtime)} /></Notice>{/if}
    {#each forecast.Jobs as job (job.Name)}<JobPlan {job} />{/each}
    {#if forecast.Jobs.some((job) => job.Changed)}
      <p class="muted small">New images are only looked up in their registries when you run the file.</p>
    {:else}
      <p class="muted">
        {draft.edited
          ? "Changes to comments and formatting alone don't create a new version."
          : 'Edit the file to see what would change. Nothing happens until you run it.'}
      </p>
    {/if}
  {:else if jobs.length > 0}
    <p class="muted">{sentence(jobs.map((job) => denial('run', job)).find(Boolean) ?? '')} to see a plan.</p>
  {/if}
</section>

<style>
  section {
    padding: 20px var(--space-5) var(--space-5);
  }
  /* Most checks finish before this becomes visible. */
  .checking {
    animation: appear 0s 1s backwards;
  }
  @keyframes appear {
    from {
      visibility: hidden;
    }
  }
  ul {
    margin-inline: calc(-1 * var(--space-2));
  }
  li button {
    align-items: baseline;
    justify-content: start;
    gap: var(--space-3);
    width: 100%;
    padding: 6px var(--space-2);
    font-weight: 400;
    text-align: left;
    white-space: normal;
  }
  .line {
    flex: none;
    color: var(--error);
  }
  .message {
    min-width: 0;
    color: var(--text);
  }
  @media (max-width: 900px) {
    section {
      padding-inline: var(--space-4);
    }
  }
</style>
