<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Failure from '../components/Failure.svelte';
  import Load from '../components/Load.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import { shellQuote } from '../lib/format';
  import { Live } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import EventList from './events/EventList.svelte';
  import { maxEvents, readEvents, type NumberedEvent } from './events/eventLog';

  const topics = {
    '': 'All topics',
    job: 'Jobs',
    deployment: 'Deployments',
    allocation: 'Instances',
    node: 'Nodes',
    evaluation: 'Evaluations',
  };

  const topic = $derived(router.param('topic'));
  const job = $derived(router.param('job'));
  const node = $derived(router.param('node'));
  const index = $derived(parseInt(router.param('index')) || undefined);
  const filtered = $derived(!!(topic || job || node));

  const events = new Live<NumberedEvent[]>();
  /** The events on screen while the page is paused. */
  let paused = $state.raw<NumberedEvent[]>();
  let attempt = $state(0);

  $effect(() => {
    void attempt;
    paused = undefined;
    return readEvents({ topic, job, node, index }, events);
  });

  const command = $derived(
    Object.entries({ topic, job, node })
      .filter(([, value]) => value)
      .reduce(
        (line, [flag, value]) => `${line} -${flag} ${shellQuote(value)}`,
        index ? `cube events -since ${index - 1}` : 'cube events -f',
      ),
  );

  function filter({ currentTarget }: { currentTarget: HTMLInputElement | HTMLSelectElement }) {
    router.set({ [currentTarget.name]: currentTarget.value.trim() });
  }
</script>

<Page title="Events" {command}>
  {#snippet subtitle()}Everything that happens in the cluster, as it happens.{/snippet}
  {#snippet actions()}
    {#if index}
      <a class="button" href={router.with({ index: undefined })}>Show the latest events</a>
    {:else}
      <button onclick={() => (paused = paused ? undefined : events.data)}>{paused ? 'Resume' : 'Pause'}</button>
    {/if}
  {/snippet}

  <div class="filters row" role="search" aria-label="Filter events">
    <select name="topic" aria-label="Topic" value={topic} onchange={filter}>
      {#each Object.entries(topics) as [value, label]}<option {value}>{label}</option>{/each}
    </select>
    <input name="job" aria-label="Job" placeholder="Job name" autocapitalize="off" value={job} onchange={filter} />
    <input name="node" aria-label="Node" placeholder="Node name" autocapitalize="off" value={node} onchange={filter} />
    {#if filtered}<a class="button quiet" href={router.with({ topic: '', job: '', node: '' })}>Clear filters</a>{/if}
  </div>

  {#if paused}
    <div role="status">
      <Notice>
        Paused. {events.data?.at(-1) === paused.at(-1) ? 'No new events.' : 'Resume to see new events.'}
      </Notice>
    </div>
  {/if}

  {#if events.error?.code === 'too_old'}
    <Card>
      <Empty title="These events are no longer available" icon="busy">
        <p>Servers only keep recent events. For older events, see each job's timeline.</p>
      </Empty>
    </Card>
  {:else if events.error}
    <Failure error={events.error} retry={() => attempt++} />
  {:else}
    <Load of={events}>
      {#snippet children(latest)}
        {const list = $derived(paused ?? latest)}
        {#if list.length === 0}
          <Card>
            <Empty title={filtered ? 'No events match these filters' : 'No events yet'} icon="busy">
              {#if !index}<p>New events appear here as they happen.</p>{/if}
            </Empty>
          </Card>
        {:else}
          <Card flush><EventList events={index ? list : list.toReversed()} marked={index} /></Card>
          <p class="muted small">
            {#if index}
              Showing up to {maxEvents} events starting at the highlighted event, oldest first.
            {:else if list.length < maxEvents}
              For older events, see each job's timeline.
            {:else}
              Showing the latest {maxEvents} events. To find older ones, filter by job or node.
            {/if}
          </p>
        {/if}
      {/snippet}
    </Load>
  {/if}
</Page>

<style>
  @media (max-width: 720px) {
    .filters > * {
      flex: 1 1 140px;
      min-width: 0;
    }
    .filters > select {
      flex-basis: 100%;
    }
  }
</style>
