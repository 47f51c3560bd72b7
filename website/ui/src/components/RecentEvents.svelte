<!-- The latest events of the cluster, or of one node and its instances. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import type { EventView } from '../lib/schema';
  import Card from './Card.svelte';
  import Load from './Load.svelte';
  import Reason from './Reason.svelte';
  import Time from './Time.svelte';
  import { withQuery } from '../lib/api';
  import { sentence } from '../lib/format';
  import { Live, stream } from '../lib/live.svelte';
  import { jobURL } from '../lib/router.svelte';

  let { node }: { node?: string } = $props();

  const shown = 8;
  const events = new Live<EventView[]>();

  onMount(() => {
    let received: EventView[] = [];
    return stream<EventView>({
      path() {
        received = []; // each connection starts with the latest events again
        const filter = node ? `topic=allocation&node=${encodeURIComponent(node)}` : 'topic=job&topic=deployment';
        return `/v1/events?follow&tail=${shown}&topic=node&${filter}`;
      },
      lines(lines) {
        received = [...received, ...lines.filter((line) => line.Text)].slice(-shown);
        events.data = received.toReversed();
      },
      end: (error) => (events.error = error),
    });
  });
</script>

<Card title="Recent events">
  {#snippet actions()}<a class="small" href={withQuery('/ui/events', { node })}>All events</a>{/snippet}
  <Load of={events}>
    {#snippet children(list)}
      {#if list.length === 0}
        <p class="muted">No events yet.</p>
      {:else}
        <ol class="plain-list">
          {#each list as event}
            <li>
              <p>
                {#if event.Job}
                  <a href={jobURL(event.Job, 'timeline')}>{event.Job}</a>: <Reason text={event.Text ?? ''} />
                {:else}
                  {sentence(event.Text ?? '')}
                {/if}
              </p>
              <span class="muted small"><Time at={event.At} /></span>
            </li>
          {/each}
        </ol>
      {/if}
    {/snippet}
  </Load>
</Card>

<style>
  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: baseline;
    gap: var(--space-4);
    padding: 10px 0;
  }
  li + li {
    border-top: 1px solid var(--border);
  }
</style>
