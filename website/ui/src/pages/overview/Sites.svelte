<!-- The sites that visitors reach. Those that fail come first. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { get } from '../../lib/api';
  import { compute } from '../../lib/compute.svelte';
  import { watch } from '../../lib/live.svelte';
  import type { Charts, RouteView } from '../../lib/schema';
  import { jobPath } from '../job/paths';
  import Site from './Site.svelte';
  import { chartOf, hasManyErrors } from './traffic';

  const size = 6; // Each row takes one of the socket's 16 subscriptions.
  const routes = watch<RouteView[]>(() => '/v1/routes');
  const rank = (r: RouteView) => (r.Trouble ? 0 : r.Stopped ? 2 : 1);
  const sites = $derived(
    (routes.data ?? []).filter((r) => r.Job && r.Route && !r.Route.Redirect).sort((a, b) => rank(a) - rank(b)),
  );
  const shown = $derived(sites.slice(pageOffset(size), pageOffset(size) + size));

  const jobs = $derived([...new Set(shown.map((r) => r.Job))].join()); // A list would differ after each update.
  const charts = compute(
    async (signal) => {
      const read = (job: string) => get<Charts>(jobPath(job, 'charts', { last: '15m' }), signal).catch(() => null);
      const names = jobs.split(',').filter(Boolean);
      return new Map(await Promise.all(names.map(async (job) => [job, await read(job)] as const)));
    },
    { everyMs: 15_000 },
  );
  const hasErrors = (r: RouteView) => hasManyErrors(chartOf(r, charts.data?.get(r.Job)));
  const urgency = (r: RouteView) => (r.Trouble ? 0 : hasErrors(r) ? 1 : 2);

  /** Returns the names of the sites on the screen whose errors are shown in red. */
  export const withErrors = () => shown.filter(hasErrors).map((r) => r.Name);
</script>

{#if sites.length > 0}
  <Card title="Sites" flush>
    {#snippet actions()}<span class="small muted">Last 15 minutes</span>{/snippet}
    <table aria-label="Sites">
      <thead>
        <tr><th>Site</th><th>Job</th><th>Status</th><th>Requests</th><th>Errors</th><th>Last deployment</th></tr>
      </thead>
      <tbody>
        {#each shown.toSorted((a, b) => urgency(a) - urgency(b)) as route (`${route.Name} ${route.Job} ${route.Task}`)}<Site
            {route}
            charts={charts.data?.get(route.Job)}
          />{/each}
      </tbody>
    </table>
    <Pager total={sites.length} {size} />
  </Card>
{:else if routes.error && routes.data === undefined}
  <Card title="Sites"><p class="muted">The sites can't be listed right now.</p></Card>
{/if}
