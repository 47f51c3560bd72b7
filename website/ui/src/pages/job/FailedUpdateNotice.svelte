<!-- An update that did not go live, and the way to the output that shows why. -->
<script lang="ts">
  import Notice from '../../components/Notice.svelte';
  import Reason from '../../components/Reason.svelte';
  import Time from '../../components/Time.svelte';
  import { router } from '../../lib/router.svelte';
  import type { FailedUpdate, JobOverview } from '../../lib/schema';
  import { outputURL } from './paths';
  import Revert from './Revert.svelte';

  let { job, update }: { job: JobOverview; update: FailedUpdate } = $props();
</script>

<Notice tone={update.RolledBackTo ? 'warning' : 'error'}>
  <p><strong>{update.Summary}</strong> <span class="muted nowrap"><Time at={update.At} /></span></p>
  <p><Reason text={update.Reason} /></p>
  {#snippet actions()}
    {#if update.Output && update.Output.Allocation !== router.param('allocation')}
      <a class="button small" href={outputURL(update.Output)}>Show the output</a>
    {/if}
    {#if !update.RolledBackTo && job.RevertTo}
      <Revert name={job.Name} version={job.RevertTo} label="Revert to version {job.RevertTo}" look="small" />
    {/if}
  {/snippet}
</Notice>
