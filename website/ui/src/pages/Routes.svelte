<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Pager, { pageOffset } from '../components/Pager.svelte';
  import Tabs from '../components/Tabs.svelte';
  import { watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import type { RouteView, ServiceView } from '../lib/schema';
  import EdgeTable from './routes/EdgeTable.svelte';
  import RouteTable from './routes/RouteTable.svelte';
  import ServiceTable from './routes/ServiceTable.svelte';

  const pageSize = 50;

  const kind = $derived(router.param('tab') === 'services' ? 'service' : 'route');
  const search = $derived(router.param('search'));
  const routes = watch<RouteView[]>(() => (kind === 'route' ? '/v1/routes' : undefined));
  const services = watch<ServiceView[]>(() => (kind === 'service' ? '/v1/services' : undefined));

  const matches = (row: RouteView | ServiceView) => `${row.Name} ${row.Job}`.includes(search.trim().toLowerCase());
  const currentPage = <T,>(rows: T[]) => rows.slice(pageOffset(pageSize), pageOffset(pageSize) + pageSize);
</script>

{#snippet filter()}
  <div class="row">
    <input
      type="search"
      aria-label="Filter by name or job"
      placeholder="Filter by name or job"
      bind:value={() => search, (search) => router.set({ search, page: undefined })}
    />
  </div>
{/snippet}

{#snippet pager(total: number)}
  {#if total === 0}
    <Card><Empty title="No {kind}s match “{search}”" icon="search" /></Card>
  {:else}
    <Pager {total} size={pageSize} />
  {/if}
{/snippet}

<Page title="Routes" command="cube {kind}">
  {#snippet subtitle()}Routes bring in traffic from outside. Services let tasks reach each other by name.{/snippet}
  <Tabs
    label="Kinds of traffic"
    tabs={[
      { label: 'Routes', href: '/ui/routes', current: kind === 'route' },
      { label: 'Services', href: '/ui/routes?tab=services', current: kind === 'service' },
    ]}
  />
  {#if kind === 'route'}
    <Load of={routes}>
      {#snippet children(all)}
        {#if all.length === 0}
          <Card>
            <Empty title="No routes yet" icon="external">
              <p>To serve a task at a host name, add <code>route "example.com" {'{}'}</code> to its task file.</p>
              <a class="button" href="/docs/routes">Read about routes</a>
            </Empty>
          </Card>
        {:else}
          {const rows = $derived(all.filter(matches))}
          {@render filter()}
          {#if rows.length > 0}<Card flush><RouteTable routes={currentPage(rows)} /></Card>{/if}
          {@render pager(rows.length)}
          {#if all[0].Edges}<EdgeTable edges={all[0].Edges} />{/if}
        {/if}
      {/snippet}
    </Load>
  {:else}
    <Load of={services}>
      {#snippet children(all)}
        {#if all.length === 0}
          <Card>
            <Empty title="No services yet">
              <p>Other tasks can reach a task by name as soon as it has a <code>port</code> block.</p>
              <a class="button" href="/docs/networking">Read about networking</a>
            </Empty>
          </Card>
        {:else}
          {const rows = $derived(all.filter(matches))}
          {@render filter()}
          {#if rows.length > 0}<Card flush><ServiceTable services={currentPage(rows)} /></Card>{/if}
          {@render pager(rows.length)}
        {/if}
      {/snippet}
    </Load>
  {/if}
</Page>
