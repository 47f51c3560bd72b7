<!-- Launches a periodic or parameterized job, and asks for its parameters if it has any. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { post } from '../../lib/api';
  import type { DispatchRequest, JobOverview, Registered } from '../../lib/schema';
  import { jobPath } from './paths';

  let { job }: { job: JobOverview } = $props();

  let meta = $state<Record<string, string>>({});
  let payload = $state('');

  const parameters = $derived(job.Parameterized);
  const required = $derived(parameters?.MetaRequired ?? []);
  const keys = $derived([...required, ...(parameters?.MetaOptional ?? [])]);

  async function run() {
    const Meta = Object.fromEntries(keys.filter((key) => meta[key]).map((key) => [key, meta[key]]));
    const Payload = btoa(Array.from(new TextEncoder().encode(payload), (byte) => String.fromCharCode(byte)).join(''));
    const { Jobs } = await post<Registered, DispatchRequest>(jobPath(job.Name, 'dispatch'), { Meta, Payload });
    return `Started ${Jobs[0].Name}`;
  }
</script>

<Action label="Run now" look="primary" title="Run {job.Name} now?" confirm="Run" needs="run" job={job.Name} {run}>
  {#if job.Periodic}<p>This starts an extra run. The schedule doesn't change.</p>{/if}
  {#each keys as key (key)}
    <label class="field">
      {key}{required.includes(key) ? '' : ' (optional)'}
      <input required={required.includes(key)} bind:value={meta[key]} />
    </label>
  {/each}
  {#if parameters && parameters.Payload !== 'forbidden'}
    <label class="field">
      Payload{parameters.Payload === 'required' ? '' : ' (optional)'}
      <textarea class="mono" rows="4" required={parameters.Payload === 'required'} bind:value={payload}></textarea>
    </label>
  {/if}
</Action>
