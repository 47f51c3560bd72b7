<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { watch } from '../../lib/live.svelte';
  import { jobURL } from '../../lib/router.svelte';
  import type { Charts, JobOverview, RouteView } from '../../lib/schema';
  import { jobPath } from '../job/paths';
  import Backend from '../routes/Backend.svelte';
  import { chartOf, hasManyErrors } from './traffic';

  /** `charts` are those of the route's job. They are null if they can't be read. */
  let { route, charts }: { route: RouteView; charts?: Charts | null } = $props();

  const rounded = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 }).format;

  const name = $derived(route.Job);
  const job = watch<JobOverview>(() => jobPath(name, 'overview'));

  const missing = $derived(charts === undefined ? '…' : 'unknown');
  const chart = $derived(chartOf(route, charts));
  const points = $derived(chart?.Points ?? []);
  const rate = $derived(points.reduce((sum, p) => sum + p.Requests, 0));
  const peak = $derived(Math.max(...points.map((p) => p.Requests)));
  const curve = $derived(points.map((p, i) => `${(64 * i) / (points.length - 1)},${17 - (16 * p.Requests) / peak}`));
</script>

<tr data-row>
  <th scope="row">
    {#if /^https?:\/\/[^*]+$/.test(route.URL ?? '')}
      <a href={route.URL} target="_blank" rel="noopener noreferrer">{route.URL} <Icon name="external" size={12} /></a>
    {:else}{route.Name}{/if}
  </th>
  <Backend of={route} />
  <td data-label="Requests">
    {#if points.length === 0}<span class="muted">{missing}</span>
    {:else}
      <span class="nowrap">{rounded((60 * rate) / points.length)}/min</span>
      {#if peak > 0 && points.length > 1}<svg width="64" height="18" aria-hidden="true">
          <polyline points={curve.join(' ')} />
        </svg>{/if}
      {#if charts?.Notes}<a class="tag" href={jobURL(name, 'charts')}>incomplete</a>{/if}
    {/if}
  </td>
  <td data-label="Errors">
    {#if chart?.Errors}
      <a href={jobURL(name, 'requests')}>
        <Status
          status="{rounded((100 * chart.Errors) / chart.Requests)}%"
          tone={hasManyErrors(chart) ? 'error' : 'warning'}
        />
      </a>
    {:else}<span class="muted">{points.length > 0 ? 'none' : missing}</span>{/if}
  </td>
  <td class="wide">
    {#if job.data}
      {const status = $derived(job.data.Deployment?.Status ?? 'successful')}
      <a href={jobURL(name, 'versions')}>Version {job.data.Version}</a>
      <span class="muted">· <Time at={job.data.SubmittedAt} /></span>
      {#if status === 'running'}<Status status="in progress" tone="busy" />{:else if status !== 'successful'}<Status
          {status}
        />{/if}
    {/if}
  </td>
</tr>

<style>
  th {
    flex-basis: 100%;
    overflow-wrap: anywhere;
  }
  svg {
    margin-left: var(--space-2);
    vertical-align: middle;
    fill: none;
    stroke: var(--accent-fill);
    stroke-width: 1.5;
  }
</style>
