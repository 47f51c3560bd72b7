<!-- The logs of all of a job's instances, in one list. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Failure from '../../components/Failure.svelte';
  import Load from '../../components/Load.svelte';
  import Notice from '../../components/Notice.svelte';
  import Status from '../../components/Status.svelte';
  import { number, plural } from '../../lib/format';
  import { jobURL, router } from '../../lib/router.svelte';
  import { socket } from '../../lib/socket.svelte';
  import { asText } from './logs/buffer';
  import { LogFeed } from './logs/feed.svelte';
  import LogLines from './logs/LogLines.svelte';
  import type { JobOverview } from './types';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const tails = ['200', '2000', '10000'];
  const maxNotices = 3;

  // Separate values keep a change of the filter from reopening the stream.
  const jobName = $derived(name);
  const task = $derived(router.param('task'));
  const instance = $derived(router.param('instance'));
  const stream = $derived(router.param('stream'));
  const tail = $derived(tails.includes(router.param('tail')) ? router.param('tail') : tails[0]);
  const filter = $derived(router.param('filter'));
  const wrap = $derived(router.param('wrap') === 'true');

  const feed = $derived(new LogFeed(jobName, { task, instance, stream, tail }));
  let following = $state(true);
  $effect(() => {
    following = true;
    feed.start();
    return feed.stop;
  });

  const tasks = $derived(job.Tasks.filter((t) => !t.Removed).map((t) => t.Name));
  // The stream ends with the job, so try again whenever the job changes.
  $effect(() => {
    void job;
    untrack(() => (feed.state === 'finished' || feed.state === 'failed') && feed.start());
  });

  const pattern = $derived(filter ? new RegExp(filter.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'i') : undefined);
  const all = $derived(feed.data?.lines ?? []);
  const lines = $derived(pattern ? matching(pattern) : all);
  const notices = $derived([...feed.notices.values()].filter((n) => n.Notice !== 'no_instances'));
  const connected = $derived(socket.state === 'live' && feed.state === 'streaming');

  function matching(pattern: RegExp) {
    return all.filter((line) => pattern.test(line.text));
  }

  function save() {
    const href = URL.createObjectURL(new Blob(asText(lines), { type: 'text/plain' }));
    Object.assign(document.createElement('a'), { href, download: `${name.replaceAll(':', '-')}.log` }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000); // the browser may first ask where to save it
  }

  const setParam = (key: string) => (event: { currentTarget: { value: string } }) =>
    router.set({ [key]: event.currentTarget.value });
</script>

<div class="stack">
  <div class="controls row">
    <input
      type="search"
      aria-label="Filter lines"
      placeholder="Filter lines"
      data-key="f"
      value={filter}
      oninput={setParam('filter')}
    />
    {#if tasks.length > 1 || (task && task !== tasks[0])}
      <select aria-label="Task" value={task} onchange={setParam('task')}>
        <option value="">All tasks</option>
        {#each new Set([...tasks, task || tasks[0]]) as option}<option>{option}</option>{/each}
      </select>
    {/if}
    <input
      type="number"
      min="0"
      aria-label="Instance number"
      placeholder="All instances"
      value={instance}
      oninput={setParam('instance')}
    />
    <select aria-label="Output" value={stream} onchange={setParam('stream')}>
      <option value="">stdout and stderr</option>
      <option value="stdout">stdout only</option>
      <option value="stderr">stderr only</option>
    </select>
    <select aria-label="Earlier lines to load" value={tail} onchange={setParam('tail')}>
      {#each tails as count}<option value={count}>Last {number(+count)} per instance</option>{/each}
    </select>
  </div>

  {#if feed.data && feed.error}<Failure error={feed.error} retry={feed.start} />{/if}
  {#each notices.slice(0, maxNotices) as { Notice: kind, Message }}
    <Notice tone={kind === 'latest_run' ? 'info' : 'warning'}>
      {Message}{kind === 'limit' ? '. Select a task or an instance to see the others.' : ''}
    </Notice>
  {/each}
  {#if notices.length > maxNotices}
    <p class="muted">There are problems with {plural(notices.length - maxNotices, 'more instance')}.</p>
  {/if}

  <Load of={feed}>
    {#snippet children({ overflowed, nameWidth })}
      <Card flush>
        <div class="bar row apart">
          <div class="row small">
            {#if feed.state === 'finished'}<Status status="job finished" tone="idle" />
            {:else if !connected}<Status status="disconnected" />
            {:else if following}<Status status="live" tone="ok" />
            {:else}<Status status="paused" tone="idle" />{/if}
            <span class="muted">
              {pattern ? `${number(lines.length)} of ` : ''}{plural(all.length, 'line')}{overflowed
                ? '. Older lines were dropped.'
                : ''}
            </span>
          </div>
          <div class="row">
            <button class="small" aria-pressed={following} onclick={() => (following = !following)}>Follow</button>
            <button class="small" aria-pressed={wrap} onclick={() => router.set({ wrap: wrap ? '' : 'true' })}>
              Wrap
            </button>
            <button class="small" disabled={lines.length === 0} onclick={save}>Save</button>
          </div>
        </div>
        <div class={['view', { empty: lines.length === 0 }]}>
          {#if lines.length > 0}
            <LogLines {lines} {nameWidth} {pattern} {wrap} bind:following />
          {:else if all.length > 0}
            <Empty title="No matching lines" icon="search">
              <p>The filter only searches the lines that have been loaded.</p>
              <button onclick={() => router.set({ filter: '' })}>Clear filter</button>
            </Empty>
          {:else if feed.notices.has('no_instances')}
            <Empty title="No instances have started" icon="busy">
              <p>Their output will appear here. <a href={jobURL(name, 'why')}>See why they aren't running</a>.</p>
            </Empty>
          {:else}
            <Empty title="No output" icon="idle">
              <p>Anything that the instances write to {stream || 'stdout or stderr'} appears here.</p>
            </Empty>
          {/if}
        </div>
      </Card>
    {/snippet}
  </Load>
</div>

<style>
  .controls > [type='search'] {
    flex: 1 1 240px;
  }
  @media (max-width: 720px) {
    .controls > * {
      flex-grow: 1;
    }
  }
  .controls > [type='number'] {
    width: 9.5em;
  }
  .bar {
    padding: var(--space-2) var(--space-4);
    border-bottom: 1px solid var(--border);
  }
  .view {
    height: max(340px, 100dvh - 440px);
    padding: var(--space-2) 0;
  }
  .view.empty {
    display: grid;
    align-content: center;
  }
</style>
