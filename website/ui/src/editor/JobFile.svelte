<!-- The editor for an existing job. Jobs without a task file are only shown. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import Card from '../components/Card.svelte';
  import Notice from '../components/Notice.svelte';
  import { namespaceOf } from '../lib/access.svelte';
  import type { Job } from '../lib/schema';
  import { baseOf, Draft } from './draft.svelte';
  import Editor from './Editor.svelte';

  let { job }: { job: Job } = $props();

  const draft = untrack(() => new Draft(job.Name, baseOf(job), namespaceOf(job.Name)));

  // A draft stays open even if somebody has since submitted the job as JSON.
  const editable = $derived(!!job.Source?.HCL || draft.edited);
</script>

{#if editable}
  <Editor {draft} {job} />
{:else}
  <div class="stack">
    <Notice>
      {#if job.Source}
        <p>This version is an earlier one with a newer database, so there is no task file to edit.</p>
      {:else}
        <p>This job was submitted as JSON or with other namespaces, so there is no task file to edit.</p>
      {/if}
    </Notice>
    <Card title="Version {job.Version}"><pre>{job.Source?.HCL || JSON.stringify(job, null, 2)}</pre></Card>
  </div>
{/if}

<style>
  pre {
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
</style>
