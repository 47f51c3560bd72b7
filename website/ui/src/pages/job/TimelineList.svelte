<!-- The events of a job, newest first and grouped by day. -->
<script lang="ts">
  import Empty from '../../components/Empty.svelte';
  import Icon from '../../components/Icon.svelte';
  import Reason from '../../components/Reason.svelte';
  import { withQuery } from '../../lib/api';
  import { sentence, timeOfDay } from '../../lib/format';
  import { jobURL, nodeURL } from '../../lib/router.svelte';
  import type { EventView } from '../../lib/schema';
  import { changeLabel, toneOfEvent } from './event_kinds';
  import { logsUntilURL } from './paths';

  let { job, events, pointed = $bindable() }: { job: string; events: EventView[]; pointed?: EventView } = $props();

  const dayOf = (event: EventView) =>
    new Date(event.At!).toLocaleDateString('en', { weekday: 'long', month: 'long', day: 'numeric' });

  const days = $derived.by(() => {
    const days = new Map<string, EventView[]>();
    for (const event of events.toReversed()) days.set(dayOf(event), [...(days.get(dayOf(event)) ?? []), event]);
    return days;
  });
</script>

{#each days as [day, events] (day)}
  <h3 class="muted small">{day}</h3>
  <ol class="plain-list">
    {#each events as event}
      {const tone = $derived(toneOfEvent(event))}
      {const change = $derived(changeLabel(event))}
      <li onpointerenter={() => (pointed = event)} onpointerleave={() => (pointed = undefined)}>
        <time class="muted small" datetime={event.At}>{timeOfDay(event.At!)}</time>
        <span class={['mark', tone, { change }]}>
          {#if tone}<Icon name={tone} />{:else}<i></i>{/if}
        </span>
        <div class="text">
          <span class={{ change }}><Reason text={sentence(event.Text ?? '')} /></span>
          {#if event.Type === 'submitted'}
            <a href={jobURL(job, 'versions')}>Changes</a>
          {:else if event.Type === 'unplaced'}
            <a href={withQuery(jobURL(job, 'why'), { task: event.Task })}>Why</a>
          {:else if event.Type === 'lost' && event.Nodes?.length === 1}
            <a href={nodeURL(event.Nodes[0])}>Node {event.Nodes[0]}</a>
          {:else if (tone === 'error' && event.Type !== 'lost') || event.Type === 'killed'}
            <a href={logsUntilURL(event.Job ?? job, event.Allocation, event.At!)}>Logs</a>
          {/if}
        </div>
      </li>
    {/each}
  </ol>
{:else}
  <Empty title="No matching events" icon="search" />
{/each}

<style>
  h3 {
    padding: var(--space-2) var(--padding);
    border-top: 1px solid var(--border);
    font-weight: 500;
  }
  ol {
    padding-bottom: var(--space-4);
  }
  li {
    display: grid;
    grid-template-columns: max-content 16px minmax(0, 1fr);
    gap: var(--space-3);
    padding: 0 var(--padding);
    line-height: 24px;
  }
  li:hover {
    background: color-mix(in srgb, var(--sunken) 60%, transparent);
  }
  time,
  .text {
    padding: var(--space-1) 0;
  }
  .text {
    overflow-wrap: anywhere;
  }
  .text .change {
    font-weight: 600;
  }
  a {
    display: inline-block;
    margin-left: var(--space-2);
    font-size: 0.8125rem;
    font-weight: 500;
    text-decoration: underline;
  }
  .mark {
    display: grid;
    grid-template-rows: 32px;
    place-items: center;
    background: linear-gradient(var(--border), var(--border)) center / 1px 100% no-repeat;
  }
  .mark :global(svg) {
    border-radius: 50%;
    background: var(--surface);
  }
  i {
    width: 7px;
    height: 7px;
    border-radius: 50%;
    background: var(--border-strong);
  }
  .change i {
    width: 12px;
    height: 12px;
    border-radius: 3px;
    background: var(--accent-fill);
  }
  .ok {
    color: var(--ok);
  }
  .warning {
    color: var(--warning);
  }
  .error {
    color: var(--error);
  }
</style>
