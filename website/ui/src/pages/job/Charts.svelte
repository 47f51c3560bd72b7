<script lang="ts">
  import ChartPanel from '../../charts/ChartPanel.svelte';
  import Notice from '../../components/Notice.svelte';
  import type { JobOverview } from '../../lib/schema';
  import { jobPath } from './paths';

  let { name, job }: { name: string; job: JobOverview } = $props();
</script>

{#if job.Parent}<Notice>These are the charts of {job.Parent}, which launched this run.</Notice>{/if}
<ChartPanel path={jobPath(job.Parent || name, 'charts')} />
