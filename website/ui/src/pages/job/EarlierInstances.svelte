<!-- The instances that have ended, with a way to their logs. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Reason from '../../components/Reason.svelte';
  import Time from '../../components/Time.svelte';
  import { sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import type { Instance, LanePage } from '../../lib/schema';
  import { jobPath, outputURL, selection } from './paths';

  /** `listed` are the instances that the page already shows. One that has ended stays there until it is replaced. */
  let { job, listed }: { job: string; listed: Instance[] } = $props();

  const shown = 10;
  const lanes = watch<LanePage>(() => jobPath(job, 'lanes', { ...selection(), limit: 25 }));
  const earlier = $derived(
    (lanes.data?.Lanes ?? [])
      .flatMap(({ Task, Slot, Instances }) =>
        Instances.filter((i) => i.Until && !listed.some(({ ID }) => ID === i.ID)).map((i) => ({
          ...i,
          name: `${Task}[${Slot}]`,
        })),
      )
      .sort((a, b) => Date.parse(b.Until!) - Date.parse(a.Until!))
      .slice(0, shown),
  );
</script>

{#if earlier.length > 0}
  <Card title="Earlier instances">
    <ul class="plain-list stack" aria-label="Earlier instances">
      {#each earlier as { ID, name, Version, Node, Until, Message, State } (ID)}
        <li>
          <div>
            <strong>{name}</strong> <span class="muted">v{Version} on {Node}, ended <Time at={Until} /></span>
            <p class="muted small"><Reason text={sentence(Message ?? State)} /></p>
          </div>
          <a class="button quiet small" href={outputURL({ Job: job, Allocation: ID })}>Logs</a>
        </li>
      {/each}
    </ul>
  </Card>
{/if}

<style>
  li {
    display: grid;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
  }
</style>
