<!-- The map or the table of nodes, with their filters. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import { plural } from '../../lib/format';
  import { router } from '../../lib/router.svelte';
  import Choice from './Choice.svelte';
  import { fullest, reserved } from './fill';
  import HeatMap from './HeatMap.svelte';
  import Legend from './Legend.svelte';
  import NameInput from './NameInput.svelte';
  import NodeTable from './NodeTable.svelte';
  import { filterRows, groupRows, type NodeRow } from './rows';
  import { colorings, scaleFor } from './shades';

  /** The content is shown below the filters. */
  let { rows, table, children }: { rows: NodeRow[]; table: boolean; children: Snippet } = $props();

  const states = [
    ['', 'All nodes'],
    ['problem', 'With a problem'],
    ['ready', 'Ready'],
    ['down', 'Down'],
    ['unhealthy', 'Unhealthy'],
    ['draining', 'Draining'],
    ['drained', 'Drained'],
    ['ineligible', 'Ineligible'],
    ['initializing', 'Initializing'],
    ['unknown', 'Unknown'],
  ];
  const groupings = [
    ['', 'Datacenter'],
    ['state', 'Status'],
    ['version', 'Version'],
    ['none', 'Nothing'],
  ];
  const orders = [
    ['', 'Name'],
    ['fullest', 'Fullest first'],
    ['instances', 'Most instances'],
  ];

  const job = $derived(rows[0].jobInstances === undefined ? '' : router.param('job'));
  const shown = $derived(sort(filterRows(rows, router.param('search'), router.param('state'))));
  const scale = $derived(scaleFor(router.param('color'), rows));
  const withJob = $derived(shown.filter((row) => row.jobInstances).length);

  function sort(rows: NodeRow[]): NodeRow[] {
    const by = router.param('sort');
    const weight = (row: NodeRow) => (by === 'fullest' ? reserved(row, fullest(row)) : row.instances);
    return by ? rows.sort((a, b) => weight(b) - weight(a)) : rows;
  }
</script>

<div class="filters">
  <label class="field">
    <span class="muted small">Search</span>
    <input
      type="search"
      placeholder="Node name"
      bind:value={() => router.param('search'), (search) => router.set({ search, page: '' })}
    />
  </label>
  <Choice label="Show" param="state" options={states} />
  <Choice label="Sort by" param="sort" options={orders} />
  {#if !table}
    <Choice label="Color by" param="color" options={colorings} />
    <Choice label="Group by" param="group" options={groupings} />
  {/if}
  <NameInput
    label={table ? 'Count instances of' : 'Outline job'}
    of="job"
    placeholder="Job name"
    value={router.param('job')}
    onchange={(event) => router.set({ job: event.currentTarget.value.trim() })}
  />
</div>
{@render children()}

{#if shown.length === 0}
  <Card>
    <Empty title="No nodes match" icon="search">
      <a class="button" href={router.with({ search: '', state: '', page: '' })}>Clear filters</a>
    </Empty>
  </Card>
{:else if table}
  <Card flush><NodeTable rows={shown} {job} /></Card>
{:else}
  <Card>
    <div class="picture stack">
      <HeatMap groups={groupRows(shown, router.param('group') || 'datacenter')} {scale} {job} />
      <div class="row apart">
        <Legend shades={scale.shades} problems={shown.some((row) => row.problem && row.state !== 'down')} />
        {#if job}<span class="small"><strong>{job}</strong> is on {plural(withJob, 'node')}</span>{/if}
      </div>
    </div>
  </Card>
{/if}

<style>
  .filters {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(140px, 1fr));
    gap: var(--space-3);
  }
  @media (min-width: 1040px) {
    .filters {
      grid-template-columns: repeat(6, minmax(0, 1fr));
    }
  }
  .filters :global(:is(input, select)) {
    width: 100%;
    min-width: 0;
  }
  .picture {
    gap: var(--space-5);
  }
</style>
