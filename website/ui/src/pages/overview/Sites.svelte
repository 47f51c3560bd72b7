<!-- The sites that visitors reach. Those that fail come first. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { watch } from '../../lib/live.svelte';
  import type { RouteView } from '../../lib/schema';
  import Site from './Site.svelte';

  const size = 6; // Each row takes one of the socket's 16 subscriptions.
  const routes = watch<RouteView[]>(() => '/v1/routes');
  const rank = (r: RouteView) => (r.Failure ? 0 : r.Stopped ? 2 : 1);
  const sites = $derived(
    (routes.data ?? []).filter((r) => r.Job && r.Route && !r.Route.Redirect).sort((a, b) => rank(a) - rank(b)),
  );
</script>

{#if sites.length > 0}
  <Card title="Sites" flush>
    {#snippet actions()}<span class="small muted">Last 15 minutes</span>{/snippet}
    <table aria-label="Sites">
      <thead>
        <tr><th>Site</th><th>Job</th><th>Status</th><th>Requests</th><th>Errors</th><th>Last deployment</th></tr>
      </thead>
      <tbody>
        {#each sites.slice(pageOffset(size), pageOffset(size) + size) as route (`${route.Name} ${route.Job} ${route.Task}`)}<Site
            {route}
          />{/each}
      </tbody>
    </table>
    <Pager total={sites.length} {size} />
  </Card>
{:else if routes.error && routes.data === undefined}
  <Card title="Sites"><p class="muted">The sites can't be listed right now.</p></Card>
{/if}
