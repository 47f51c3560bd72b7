<!-- The instances that have been replaced, with a way to their logs. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Reason from '../../components/Reason.svelte';
  import Time from '../../components/Time.svelte';
  import { withQuery } from '../../lib/api';
  import { sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { jobURL } from '../../lib/router.svelte';
  import type { LanePage } from '../../lib/schema';
  import { jobPath, selection } from './paths';

  let { job }: { job: string } = $props();

  const shown = 10;
  const lanes = watch<LanePage>(() => jobPath(job, 'lanes', { ...selection(), limit: 25 }));
  const earlier = $derived(
    (lanes.data?.Lanes ?? [])
      .flatMap(({ Task, Slot, Instances }) =>
        Instances.slice(0, -1)
          .filter((i) => i.Until)
          .map((i) => ({ ...i, name: `${Task}[${Slot}]` })),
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
          <a class="button quiet small" href={withQuery(jobURL(job, 'logs'), { allocation: ID })}>Logs</a>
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
