<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import { router } from '../../lib/router.svelte';
  import type { InstancePage, JobOverview } from '../../lib/schema';
  import Choices from './Choices.svelte';
  import EarlierInstances from './EarlierInstances.svelte';
  import InstanceRow from './InstanceRow.svelte';
  import { jobPath, selection, setFilter } from './paths';
  import SearchField from './SearchField.svelte';
  import Selection from './Selection.svelte';
  import { instanceStates, total } from './states';
  import { measureVisibleRows } from './usage.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const size = 25;
  const sort = $derived(router.param('sort'));
  const filter = $derived({ ...selection(), state: router.param('state'), node: router.param('node').trim() });
  const instances = watch<InstancePage>(() =>
    jobPath(name, 'instances', { ...filter, sort, limit: size, offset: pageOffset(size) }),
  );
  const measurer = measureVisibleRows();

  const choices = (states: Record<string, number>) => [
    { value: '', label: 'All', count: total(states) },
    ...instanceStates.map((value) => ({ value, label: sentence(value), count: states[value] ?? 0 })),
  ];
</script>

<Load of={instances}>
  {#snippet children(page)}
    <div class="row apart">
      <Choices label="State" param="state" choices={choices(page.States)} />
      <div class="row">
        <Selection {job} />
        <SearchField label="Filter by node" param="node" />
        <select aria-label="Order" value={sort} onchange={(event) => setFilter({ sort: event.currentTarget.value })}>
          <option value="">Worst first</option>
          <option value="name">By name</option>
        </select>
      </div>
    </div>
    <Card flush>
      {#if page.Instances.length > 0}
        <table>
          <thead>
            <tr>
              <th>Instance</th>
              <th>State</th>
              <th>Node</th>
              <th>CPU</th>
              <th>Memory</th>
              <th><span class="visually-hidden">Links</span></th>
            </tr>
          </thead>
          <tbody>
            {#each page.Instances as instance (instance.ID ?? instance.Name)}
              <InstanceRow job={name} {instance} {measurer} />
            {/each}
          </tbody>
        </table>
      {:else if router.params().length > 0}
        <Empty title="No matching instances" icon="search">
          <a class="button" href={router.path}>Clear filters</a>
        </Empty>
      {:else}
        <Empty title="No instances">
          {#if job.Stopped}
            <p>The job is stopped. To run it again, choose Start.</p>
          {:else if job.Type.startsWith('sys')}
            <p>No node can run this job. See the Why tab for details.</p>
          {:else}
            <p>The job's count is 0. To add instances, choose Scale.</p>
          {/if}
        </Empty>
      {/if}
      <Pager total={page.Total} {size} />
    </Card>
    <EarlierInstances job={name} listed={page.Instances} />
  {/snippet}
</Load>
