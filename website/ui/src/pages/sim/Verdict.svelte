<!-- Says whether everything would fit and, if not, why. -->
<script lang="ts">
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import { plural } from '../../lib/format';
  import type { Simulation } from '../../lib/schema';
  import { tasksOf } from './simulation';

  /** `calm` is for a simulation that the user didn't ask for, which must not look like an alarm. */
  let { simulation, maxReasons, calm }: { simulation: Simulation; maxReasons: number; calm?: boolean } = $props();

  const reasons = $derived([
    ...(simulation.Jobs ?? []).flatMap((job) => (job.Message ? [`${job.Name}: ${job.Message}`] : [])),
    ...tasksOf(simulation).flatMap((task) => task.Reasons ?? []),
  ]);
  const data = $derived(simulation.Data ?? []);
  const tone = $derived(simulation.Missing > 0 || simulation.Servers ? 'error' : data.length > 0 ? 'warning' : 'ok');
</script>

<Notice tone={calm && tone !== 'ok' ? 'info' : tone}>
  <div class="stack tight">
    <strong>{simulation.Summary}</strong>
    {#each simulation.Notes ?? [] as note}<p><Prose text={note} /></p>{/each}
    {#each reasons.slice(0, maxReasons) as reason}<p><Prose text={reason} /></p>{/each}
    {#if reasons.length > maxReasons}<p class="muted">And {plural(reasons.length - maxReasons, 'more reason')}</p>{/if}
    {#if data.length > 0}<strong>Data, if the disk is lost too</strong>{/if}
    {#each data.slice(0, maxReasons) as volume}<p>{volume.NodeName}: {volume.Summary}</p>{/each}
    {#if data.length > maxReasons}<p class="muted">And {plural(data.length - maxReasons, 'more volume')}</p>{/if}
  </div>
</Notice>
