<!-- Says who changed a job while the user was editing it. -->
<script lang="ts">
  import Notice from '../components/Notice.svelte';
  import Time from '../components/Time.svelte';
  import type { Job } from '../lib/schema';
  import type { Base } from './draft.svelte';

  let { theirs, base, merge, discard }: { theirs: Job; base: Base; merge(): void; discard(): void } = $props();

  const textDiffers = $derived(!!theirs.Source?.HCL && theirs.Source.HCL !== base.source);
</script>

<div role="alert">
  <Notice tone="warning">
    <p><strong>Job {theirs.Name} changed while you were editing</strong></p>
    <p>
      {theirs.SubmittedBy || 'Someone'} submitted version {theirs.Version}{theirs.Origin ? ` (${theirs.Origin})` : ''},
      <Time at={theirs.SubmittedAt} />.
      {#if theirs.Scaled}{theirs.Scaled.By || 'Someone'} scaled {theirs.Scaled.What}, <Time
          at={theirs.Scaled.At}
        />.{/if}
      {#if theirs.Stopped}{theirs.StoppedBy || 'Someone'} stopped the job.{/if}
      {#if !theirs.Source?.HCL}That version has no task file to merge with.{/if}
      Your draft has been kept.
    </p>
    {#snippet actions()}
      <button type="button" class="small" onclick={discard}>Discard my draft</button>
      <button type="button" class="small primary" onclick={merge}>{textDiffers ? 'Merge' : 'Continue'}</button>
    {/snippet}
  </Notice>
</div>
