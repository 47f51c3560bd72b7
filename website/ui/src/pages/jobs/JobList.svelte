<!-- A filtered and paged list of jobs: either all of them, or those that one job has launched. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { withQuery } from '../../lib/api';
  import { sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { router } from '../../lib/router.svelte';
  import type { JobPage } from '../../lib/schema';
  import Choices from '../job/Choices.svelte';
  import { setFilter } from '../job/paths';
  import SearchField from '../job/SearchField.svelte';
  import { total } from '../job/states';
  import JobListRow from './JobListRow.svelte';

  let { parent, empty }: { parent?: string; empty: Snippet } = $props();

  const size = 50;
  const defaultSort = $derived(parent ? 'submitted' : 'status');
  const sort = $derived(router.param('sort') || defaultSort);
  const filter = $derived({
    namespace: router.param('namespace'),
    status: router.param('status'),
    search: router.param('search').trim(),
  });
  const jobs = watch<JobPage>(() =>
    withQuery('/v1/job-summaries', { ...filter, parent, sort, limit: size, offset: pageOffset(size) }),
  );

  function choices({ Statuses, Problems }: JobPage) {
    const statuses = Object.keys({ ...Statuses, ...(filter.status && { [filter.status]: 0 }) });
    return [
      { value: '', label: 'All', count: total(Statuses) },
      { value: 'problems', label: 'Need attention', count: Problems },
      ...statuses
        .filter((status) => status !== 'problems')
        .map((value) => ({ value, label: sentence(value.replaceAll('-', ' ')), count: Statuses[value] ?? 0 })),
    ];
  }

  // When a search without results is cleared, the empty result stays for a moment. The field must not disappear then.
  let searched = $state(false);
  $effect(() => {
    if (filter.search || filter.status || filter.namespace) searched = true;
  });
</script>

<Load of={jobs}>
  {#snippet children(page)}
    {#if total(page.Statuses) === 0 && !searched}
      <Card>{@render empty()}</Card>
    {:else}
      <div class="row apart">
        <Choices label="Status" param="status" choices={choices(page)} />
        <div class="row">
          <SearchField label="Search by name" param="search" />
          {#if filter.namespace || (page.Namespaces?.length ?? 0) > 1}
            <select aria-label="Namespace" bind:value={() => filter.namespace, (namespace) => setFilter({ namespace })}>
              <option value="">All namespaces</option>
              {#each new Set((page.Namespaces ?? []).concat(filter.namespace || [])) as name (name)}<option>
                  {name}
                </option>{/each}
            </select>
          {/if}
          <select
            aria-label="Order"
            value={sort}
            onchange={({ currentTarget: { value } }) => setFilter({ sort: value === defaultSort ? '' : value })}
          >
            <option value="status">Worst first</option>
            <option value="name">By name</option>
            <option value="submitted">Newest first</option>
          </select>
        </div>
      </div>
      <Card flush>
        {#if page.Jobs.length > 0}
          <table>
            <thead>
              <tr>
                <th>{parent ? 'Run' : 'Job'}</th>
                <th>Status</th>
                <th>Instances</th>
                <th>{parent ? 'Took' : 'Type'}</th>
                <th>Submitted</th>
                <th><span class="visually-hidden">Links</span></th>
              </tr>
            </thead>
            <tbody>
              {#each page.Jobs as job (job.Name)}<JobListRow {job} />{/each}
            </tbody>
          </table>
        {:else}
          <Empty title="No matching jobs" icon="search"><a class="button" href={router.path}>Clear filters</a></Empty>
        {/if}
        <Pager total={page.Total} {size} />
      </Card>
    {/if}
  {/snippet}
</Load>
