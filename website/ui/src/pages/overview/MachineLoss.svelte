<!-- What would happen if a machine died. The servers word it, so that 'cube cluster status' says the same. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Prose from '../../components/Prose.svelte';
  import Status from '../../components/Status.svelte';
  import { denial } from '../../lib/access.svelte';
  import { withQuery } from '../../lib/api';
  import type { LossForecast, MachineLoss } from '../../lib/schema';
  import type { Tone } from '../../lib/tone';

  let { forecast }: { forecast: LossForecast | null } = $props();

  const outcomes: Record<MachineLoss['Outcome'], { status: string; tone: Tone }> = {
    harmless: { status: 'No outage', tone: 'ok' },
    restarts: { status: 'Back by itself', tone: 'ok' },
    unchecked: { status: 'Needs room', tone: 'warning' },
    failover: { status: 'Back by itself', tone: 'ok' },
    command: { status: 'Needs you', tone: 'warning' },
    stuck: { status: 'Stays down', tone: 'error' },
  };
</script>

<Card title="If a machine dies" flush>
  {#if forecast}
    <ul class="plain-list">
      {#each forecast.Machines as machine}
        <li>
          <div class="name"><strong>{machine.Name}</strong><Status {...outcomes[machine.Outcome]} /></div>
          <div>
            {#each machine.Lines as text}<p><Prose {text} /></p>{/each}
          </div>
          {#if machine.Alone}
            <a class="button small" href="/docs/nodes#add-a-machine">Add a machine</a>
          {:else if machine.NodeID && !denial('read')}
            <a
              class="button small"
              href={withQuery('/ui/sim', { down: machine.Name })}
              aria-label="Simulate losing {machine.Name}"
            >
              Simulate
            </a>
          {/if}
        </li>
      {/each}
    </ul>
    {#if forecast.Summary}<p class="note muted">{forecast.Summary.join(' ')}</p>{/if}
  {:else}
    <p class="note muted">Unknown without a leader.</p>
  {/if}
</Card>

<style>
  li {
    display: grid;
    grid-template-columns: 9rem minmax(0, 1fr) auto;
    align-items: start;
    gap: var(--space-2) var(--space-4);
    overflow-wrap: anywhere;
  }
  li,
  .note {
    padding: var(--space-4) var(--padding);
    border-top: 1px solid var(--border);
  }
  .name {
    display: grid;
  }
  @media (max-width: 720px) {
    li {
      grid-template-columns: minmax(0, 1fr);
      justify-items: start;
    }
  }
</style>
