<!-- Starts or ends maintenance for one of a job's hosts. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { post } from '../../lib/api';
  import type { MaintenanceRequest } from '../../lib/schema';
  import { jobPath } from '../job/paths';

  let { job, host, on }: { job: string; host: string; on: boolean } = $props();

  async function set(On: boolean) {
    await post<unknown, MaintenanceRequest>(jobPath(job, 'maintenance'), { Host: host, On });
    return `Maintenance of ${host} has ${On ? 'started' : 'ended'}`;
  }
</script>

{#if on}
  <Action label="End maintenance" look="small" needs="run" {job} run={() => set(false)} />
{:else}
  <Action
    label="Maintenance"
    title="Put {host} into maintenance?"
    confirm="Start maintenance"
    look="small"
    needs="run"
    {job}
    run={() => set(true)}
  >
    <p>Visitors get a maintenance page instead of {job}. Its instances keep running.</p>
  </Action>
{/if}
