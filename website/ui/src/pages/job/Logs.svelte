<!-- The logs of all of a job's instances, in one list. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { MediaQuery } from 'svelte/reactivity';
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Failure from '../../components/Failure.svelte';
  import Load from '../../components/Load.svelte';
  import Notice from '../../components/Notice.svelte';
  import Status from '../../components/Status.svelte';
  import { dateAndTime, number, plural, sentence, shortID } from '../../lib/format';
  import { jobURL, router } from '../../lib/router.svelte';
  import type { JobOverview } from '../../lib/schema';
  import { socket } from '../../lib/socket.svelte';
  import { asText } from './logs/buffer';
  import { LogFeed } from './logs/feed.svelte';
  import LogLines from './logs/LogLines.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const tails = ['200', '2000', '10000'];
  const periods = new Map([
    ['5m', { label: '5 minutes', minutes: 5 }],
    ['1h', { label: 'hour', minutes: 60 }],
    ['24h', { label: '24 hours', minutes: 24 * 60 }],
    ['7d', { label: '7 days', minutes: 7 * 24 * 60 }],
  ]);
  const maxFound = 10_000;
  const phone = new MediaQuery('max-width: 720px');
  const maxNotices = 3;

  // Separate values keep a change of the filter from reopening the stream.
  const jobName = $derived(name);
  const task = $derived(router.param('task'));
  const instance = $derived(router.param('instance'));
  const stream = $derived(router.param('stream'));
  const allocation = $derived(router.param('allocation'));
  const part = $derived(router.param('part'));
  const until = $derived(Date.parse(router.param('until')) ? router.param('until') : '');
  const search = $derived(router.param('search'));
  const launches = $derived(!!(job.Periodic || job.Parameterized));
  // A count follows the current instances. A period searches all that the nodes have kept.
  const counts = $derived(until || search || launches ? [] : tails);
  const last = $derived(
    [...counts, ...periods.keys()].find((value) => value === router.param('last')) ??
      counts[0] ??
      (until ? '1h' : '7d'),
  );
  const period = $derived(periods.get(last));
  const filter = $derived(router.param('filter'));
  const wrap = $derived((router.param('wrap') || `${phone.current}`) === 'true');

  const literal = (text: string) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&');

  function range() {
    if (!period) return { tail: last };
    const since = new Date((Date.parse(until) || Date.now()) - period.minutes * 60_000).toISOString();
    return { since, until, tail: `${maxFound}`, grep: search && `(?i)${literal(search)}` };
  }

  const setFilter = (filter: string) => router.set({ filter, search: filter && search });

  function searchHistory() {
    if (period && search === filter) feed.start();
    else router.set({ search: filter, last: period ? last : '7d' });
  }

  /** Converts a time to the format of a datetime-local field. */
  const localTime = (at: Date) => new Date(+at - at.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

  const feed = $derived(new LogFeed(jobName, { task, instance, allocation, part, stream, ...range() }));
  let expanded = $state(false);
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
    untrack(() => !period && (feed.state === 'finished' || feed.state === 'failed') && feed.start());
  });

  const pattern = $derived(filter ? new RegExp(literal(filter), 'i') : undefined);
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
  <div class={['controls row', { expanded }]}>
    <input
      type="search"
      aria-label="Filter lines"
      placeholder="Filter lines"
      data-key="f"
      value={filter}
      oninput={({ currentTarget: { value } }) => setFilter(value)}
      onkeydown={({ key }) => key === 'Enter' && searchHistory()}
    />
    <button onclick={searchHistory}>Search history</button>
    <button class="options" aria-expanded={expanded} onclick={() => (expanded = !expanded)}>Options</button>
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
    <select aria-label="Earlier lines to load" value={last} onchange={setParam('last')}>
      {#each counts as count}<option value={count}>Live, last {number(+count)} per instance</option>{/each}
      {#each periods as [value, { label }]}<option {value}>Last {label}</option>{/each}
    </select>
    <label class="muted">
      Until <input
        type="datetime-local"
        step="1"
        value={until && localTime(new Date(until))}
        onchange={({ currentTarget: { value } }) => router.set({ until: value && new Date(value).toISOString() })}
      />
    </label>
  </div>

  {#if allocation || period}
    <p class="muted">
      Output of {part && `${part} of `}{allocation
        ? `instance ${shortID(allocation)}`
        : 'running and past instances'}{search && ` that contains “${search}”`}{until &&
        ` until ${dateAndTime(until)}`}.
      {#if !launches}<a href={jobURL(name, 'logs')}>Show the live logs</a>{/if}
    </p>
  {/if}
  {#if period && all.length >= maxFound}<Notice>
      Only the latest {number(maxFound)} matches are shown. For earlier ones, search for some text or set Until.
    </Notice>{/if}

  {#if feed.hasGaps}<Notice>Some lines are missing here. Choose Search history to look for them.</Notice>{/if}
  {#if feed.data && feed.error}<Failure error={feed.error} retry={feed.start} />{/if}
  {#each notices.slice(0, maxNotices) as { Notice: kind, Message }}
    <Notice tone={kind === 'latest_run' ? 'info' : 'warning'}>
      {period ? sentence(Message ?? '') : Message}{kind === 'limit'
        ? '. Select a task or an instance to see the others.'
        : ''}
    </Notice>
  {/each}
  {#if notices.length > maxNotices}
    <details class="muted">
      <summary>
        {plural(notices.length - maxNotices, 'more warning')}
      </summary>{#each notices.slice(maxNotices) as { Message }}<p>{Message}</p>{/each}
    </details>
  {/if}

  <Load of={feed}>
    {#snippet children({ overflowed, nameWidth })}
      <Card flush>
        <div class="bar row apart">
          <div class="row small">
            {#if period}<Status status={feed.state === 'streaming' ? 'loading' : 'past'} tone="idle" />
            {:else if feed.state === 'finished'}<Status status="job finished" tone="idle" />
            {:else if !connected}<Status status="disconnected" />
            {:else if allocation}<Status status="one instance" tone="idle" />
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
            <button class="small" aria-pressed={wrap} onclick={() => router.set({ wrap: `${!wrap}` })}> Wrap </button>
            <button class="small" disabled={lines.length === 0} onclick={save}>Save</button>
          </div>
        </div>
        <div class={['view', { empty: lines.length === 0 }]}>
          {#if lines.length > 0}
            <LogLines {lines} {nameWidth} {pattern} {wrap} dated={!!period} bind:following />
          {:else if all.length > 0}
            <Empty title="No matching lines" icon="search">
              <p>
                The filter only searches the lines that have been loaded. Choose Search history to look further back.
              </p>
              <button onclick={() => setFilter('')}>Clear filter</button>
            </Empty>
          {:else if feed.notices.has('no_instances')}
            <Empty title="No instances have started" icon="busy">
              <p>Their output will appear here. <a href={jobURL(name, 'why')}>See why they aren't running</a>.</p>
            </Empty>
          {:else if period && feed.error}<Empty title="The search has failed" icon="idle" />
          {:else if period && feed.state === 'streaming'}<Empty title="Searching" icon="busy" />
          {:else if period || allocation}
            <Empty title="No {search ? 'matches' : 'output'} in this period" icon="idle">
              <p>Try a longer period. Nodes keep logs for a week by default.</p>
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
    flex: 1 1 140px;
    min-width: 0;
  }
  @media (min-width: 721px) {
    .options {
      display: none;
    }
  }
  @media (max-width: 720px) {
    .controls > * {
      flex-grow: 1;
    }
    .controls > [type='search'] {
      flex-basis: 100%;
    }
    .controls:not(.expanded) > .options ~ * {
      display: none;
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
