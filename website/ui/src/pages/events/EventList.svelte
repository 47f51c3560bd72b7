<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import { sentence, timeOfDay } from '../../lib/format';
  import { jobURL, nodeURL, router } from '../../lib/router.svelte';
  import { toneOfEvent } from '../job/event_kinds';
  import type { NumberedEvent } from './eventLog';

  let { events, marked }: { events: NumberedEvent[]; marked?: number } = $props();

  const dayFormat = new Intl.DateTimeFormat('en', { dateStyle: 'full' });
  const day = (event?: NumberedEvent) => event?.At && dayFormat.format(new Date(event.At));
</script>

<ol class="plain-list" aria-label="Events">
  {#each events as event, i (event.serial)}
    {const tone = $derived(toneOfEvent(event))}
    {#if day(event) !== day(events[i - 1])}<li class="day">{day(event)}</li>{/if}
    <li data-row class={{ marked: event.Index === marked }}>
      {#if event.Job}
        <a class="subject" href={jobURL(event.Job, 'timeline')}>{event.Job}</a>
      {:else if event.Nodes}
        <a class="subject" href={nodeURL(event.Nodes[0])}>{event.Nodes[0]}</a>
      {:else}
        <span class="subject">Cluster</span>
      {/if}
      <p style:color={tone && tone !== 'ok' ? `var(--${tone})` : undefined}>
        <span class="mark" style:color={tone && `var(--${tone})`}>
          {#if tone}<Icon name={tone} />{/if}
        </span>
        {sentence(event.Text ?? '')}
      </p>
      <a class="time muted small" href={router.with({ index: event.Index })} title="Link to this event">
        {timeOfDay(event.At!)}
      </a>
    </li>
  {/each}
</ol>

<style>
  li {
    display: grid;
    grid-template-columns: auto 160px minmax(0, 1fr);
    align-items: baseline;
    gap: 0 var(--space-5);
    padding: var(--space-2) var(--space-5);
  }
  li + li {
    border-top: 1px solid var(--border);
  }
  a {
    min-height: 24px;
  }
  p {
    position: relative;
    padding-left: var(--space-5);
  }
  .mark {
    position: absolute;
    left: 0;
  }
  .day {
    display: block;
    padding-block: var(--space-3);
    color: var(--muted);
    font-size: 0.75rem;
    font-weight: 500;
  }
  .subject {
    min-width: 0;
    font-weight: 600;
  }
  .time {
    order: -1;
  }
  .marked {
    background: var(--accent-soft);
  }
  @media (max-width: 720px) {
    li {
      grid-template-columns: minmax(0, 1fr) auto;
      padding-inline: var(--space-4);
    }
    .time {
      order: 0;
    }
    p {
      grid-area: 2 / 1 / 3 / 3;
    }
  }
</style>
