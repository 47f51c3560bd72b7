<!-- A task file with its variables, and next to it, what running the file would change. -->
<script lang="ts">
  import { onDestroy, tick, untrack } from 'svelte';
  import { MediaQuery } from 'svelte/reactivity';
  import Action from '../components/Action.svelte';
  import Card from '../components/Card.svelte';
  import Notice from '../components/Notice.svelte';
  import { access } from '../lib/access.svelte';
  import { get, post, type ApiError } from '../lib/api';
  import { plural, sentence } from '../lib/format';
  import { jobURL, router } from '../lib/router.svelte';
  import type { Job, Registered, TaskFile, TaskFileInput } from '../lib/schema';
  import { socket } from '../lib/socket.svelte';
  import { toast } from '../lib/toast.svelte';
  import Conflict from './Conflict.svelte';
  import { currentVersionPath } from './current_version';
  import { baseOf, type Draft } from './draft.svelte';
  import { mergeLines } from './merge';
  import Plan from './Plan.svelte';
  import { Review } from './review.svelte';
  import Settings from './Settings.svelte';
  import { TextView } from './text_view';

  /** The job is the current version of the one being edited, if any. The draft must not be replaced. */
  let { draft, job }: { draft: Draft; job?: Job } = $props();

  // svelte-ignore state_referenced_locally
  const review = new Review(draft);
  const phone = new MediaQuery('(max-width: 720px) and (pointer: coarse)');
  let view = $state.raw<TextView>();
  let runButton: HTMLElement;
  let submitting = $state(false);
  /** A job whose change made the last submission fail. */
  let overtaken = $state.raw<Job>();
  let merging = $state.raw<{ theirs: Job; collisions: number }>();

  const conflict = $derived(job && job.ModifyIndex > draft.base.index && draft.edited ? job : overtaken);
  const changed = $derived(review.result.forecast?.Jobs.filter((j) => j.Changed) ?? []);
  const obstacle = $derived.by(() => {
    const { error, missing, problems, forecast } = review.result;
    if (conflict) return 'Resolve the conflict first';
    if (problems.length > 0) return 'Fix the problems in the file first';
    if (missing.length > 0) return 'Enter the missing values first';
    if (error || !forecast) return 'There is no plan to run';
    // The plan can be ahead of the live data. Running it would overwrite a change that isn't on the screen yet.
    if (forecast.Jobs.some((j) => j.Name === job?.Name && j.ModifyIndex > draft.base.index))
      return 'The job has changed';
    return changed.length > 0 ? '' : 'There are no changes to run';
  });
  const label = $derived.by(() => {
    if (changed.length > 1) return `Run ${changed.length} jobs`;
    return changed[0]?.ModifyIndex ? `Run version ${changed[0].Version}` : 'Run';
  });

  $effect(() => draft.save());
  $effect(() => {
    if (job && job.ModifyIndex > draft.base.index && !draft.edited) draft.reset(baseOf(job));
  });

  const connected = $derived(socket.state !== 'disconnected');
  const signedIn = $derived(!!access.caller);
  $effect(() => {
    void [draft.source, draft.values, draft.secrets, draft.namespace, draft.fileName, draft.base, connected];
    if (signedIn) untrack(() => review.schedule());
  });
  onDestroy(() => review.cancel());

  $effect(() => view?.setText(draft.source));
  $effect(() => view?.setReadOnly(phone.current));
  $effect(() => view?.mark(review.result.problems));
  $effect(() => view?.compareWith(merging?.theirs.Source?.HCL));
  $effect(() => {
    const line = parseInt(router.param('line'));
    if (line) view?.reveal(line);
  });

  function mount(host: HTMLElement) {
    const created = untrack(() => new TextView(host, draft.source, (text) => (draft.source = text)));
    view = created;
    return () => created.destroy();
  }

  async function format() {
    const Source = draft.source;
    try {
      const formatted = await post<TaskFile, TaskFileInput>('/v1/fmt', { Source });
      if (formatted.Source === Source) toast('The file is already formatted');
      if (draft.source === Source) draft.source = formatted.Source;
    } catch (e) {
      const error = e as ApiError;
      toast(error.details.length > 0 ? 'Fix the syntax errors first' : sentence(error.message));
    }
  }

  function discard() {
    draft.reset(job ? baseOf(job) : draft.base);
    overtaken = merging = undefined;
    view?.focus();
    toast('Draft discarded. To restore it, use Undo in the editor.');
  }

  function merge(theirs: Job) {
    const next = baseOf(theirs);
    // Without a common base, the two files can only be compared.
    const related = theirs.Name === job?.Name;
    const { text, collisions } =
      related && theirs.Source?.HCL
        ? mergeLines(draft.base.source, draft.source, next.source)
        : { text: draft.source, collisions: 0 };
    merging = theirs.Source?.HCL && next.source !== draft.base.source ? { theirs, collisions } : undefined;
    if (theirs.Name === job?.Name) draft.rebase(next, text);
    overtaken = undefined;
    view?.focus();
  }

  function finishMerge() {
    merging = undefined;
    view?.focus();
  }

  const unseen = 'Nothing was submitted. Review the new plan first.';

  async function run(): Promise<string> {
    if (!(await review.settle())) return unseen;
    if (obstacle) return obstacle;
    submitting = true;
    try {
      return leave(await review.submit());
    } catch (e) {
      const error = e as ApiError;
      await explainRefusal(error);
      if (error.temporary) return `${sentence(error.message)}. The new plan will show whether the file was submitted.`;
      return conflict ? 'Nothing was submitted because the job has changed' : 'The file was rejected';
    } finally {
      submitting = false;
    }
  }

  function leave({ Jobs }: Registered): string {
    draft.reset(draft.base);
    draft.save();
    const submitted = Jobs.filter((j) => j.Changed);
    const next = submitted.find((j) => j.Name === job?.Name) ?? submitted[0] ?? Jobs[0];
    document.querySelector('main')?.focus(); // the focused element is about to be removed
    router.go(jobURL(next.Name));
    const what = submitted.length > 1 ? plural(submitted.length, 'job') : `version ${next.Version} of ${next.Name}`;
    return `Submitted ${what}`;
  }

  /** Other problems have the code conflict too, so this plans again to see whether a job has changed. */
  async function explainRefusal(error: ApiError) {
    if (error.code !== 'conflict') return review.report(error);
    const planned = new Map(review.result.forecast?.Jobs.map((j) => [j.Name, j.ModifyIndex]));
    await review.check();
    const other = review.result.forecast?.Jobs.find((j) => j.ModifyIndex > (planned.get(j.Name) ?? Infinity));
    if (!other) return review.report(error);
    [overtaken] = await get<Job[]>(currentVersionPath(other.Name));
  }

  async function onkeydown(event: KeyboardEvent) {
    if (event.key !== 'Enter' || !(event.ctrlKey || event.metaKey) || event.repeat) return;
    if (document.querySelector('dialog[open]') || (event.target as Element).closest('a')) return;
    event.preventDefault();
    if (!(await review.settle())) return toast(unseen);
    await tick();
    runButton?.querySelector('button')?.click();
  }
</script>

<svelte:window {onkeydown} />

<div class="stack">
  {#if conflict && !submitting}
    <Conflict theirs={conflict} base={draft.base} merge={() => merge(conflict)} {discard} />
  {:else if merging}
    <Notice tone={merging.collisions > 0 ? 'warning' : 'info'}>
      <p><strong>Comparing your draft with version {merging.theirs.Version} of {merging.theirs.Name}</strong></p>
      <p>
        Where the two differ, their lines are shown above yours.
        {#if merging.collisions > 0}
          You both changed the same lines in {plural(merging.collisions, 'place')}. Your changes are kept unless you
          choose theirs.
        {/if}
      </p>
      {#snippet actions()}<button type="button" class="small" onclick={finishMerge}>Done</button>{/snippet}
    </Notice>
  {/if}

  <div class="sides">
    <div class="stack">
      <Card flush>
        <div class="bar row apart">
          <div class="row">
            <h2 class="mono">{draft.fileName || 'Task file'}</h2>
            {#if draft.edited}<span class="tag">{draft.unsaved ? 'Draft could not be saved' : 'Draft'}</span>{/if}
          </div>
          {#if phone.current}
            <span class="muted small">Read-only on a phone</span>
          {:else}
            <div class="row">
              {#if draft.edited}<button type="button" class="quiet small" onclick={discard}>Discard draft</button>{/if}
              <button type="button" class="small" onclick={format}>Format</button>
            </div>
          {/if}
        </div>
        <div class="text" {@attach mount}></div>
      </Card>
      <Settings {draft} variables={review.variables} missing={review.result.missing} />
    </div>

    <div class="plan">
      <Card flush>
        <div class="bar row apart">
          <h2>Plan</h2>
          <div class="row" bind:this={runButton}>
            {#if !phone.current}<kbd>{navigator.platform.startsWith('Mac') ? '⌘' : 'Ctrl'} Enter</kbd>{/if}
            <Action
              {label}
              {run}
              look="primary"
              needs="run"
              job={review.result.jobs[0] ?? job?.Name ?? `${draft.namespace || 'default'}:`}
              disabled={obstacle}
            />
          </div>
        </div>
        <Plan {review} {draft} reveal={(line, column) => view?.reveal(line, column)} />
      </Card>
    </div>
  </div>
</div>

<style>
  .sides {
    display: grid;
    grid-template-columns: minmax(0, 7fr) minmax(0, 5fr);
    align-items: start;
    gap: var(--space-4);
  }
  .bar {
    min-height: 56px;
    padding: var(--space-2) var(--space-3) var(--space-2) var(--space-5);
    border-bottom: 1px solid var(--border);
  }
  h2.mono {
    font-size: 0.875rem;
    overflow-wrap: anywhere;
  }
  .text {
    --editor-height: 400px;
    padding: 3px;
  }
  @media (max-width: 900px) {
    .sides {
      grid-template-columns: minmax(0, 1fr);
    }
    .bar {
      padding-left: var(--space-4);
    }
    .text {
      --editor-height: 120px;
    }
  }
</style>
