<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Failure from '../components/Failure.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Status from '../components/Status.svelte';
  import Tabs from '../components/Tabs.svelte';
  import { withQuery } from '../lib/api';
  import { number, plural } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import type { NodeMap } from '../lib/schema';
  import { toneOf } from '../lib/tone';
  import AddMachine from './nodes/AddMachine.svelte';
  import Browser from './nodes/Browser.svelte';
  import JoinCommand from './nodes/JoinCommand.svelte';
  import Rebalance from './nodes/Rebalance.svelte';
  import { groupRows, rowsOf } from './nodes/rows';
  import Servers from './nodes/Servers.svelte';
  import WaitingMachines from './nodes/WaitingMachines.svelte';

  const tabs = [
    { id: '', label: 'Map', command: 'cube node status' },
    { id: 'table', label: 'Table', command: 'cube node status' },
    { id: 'servers', label: 'Servers', command: 'cube server members' },
    { id: 'rebalance', label: 'Rebalance', command: 'cube rebalance -plan' },
  ];
  const tab = $derived(tabs.find(({ id }) => id === router.param('tab')) ?? tabs[0]);

  // A mistyped job name must not take the map away, so the map is then read without the job.
  let rejected = $state<{ job: string; error: Error }>();
  const job = $derived(router.param('job'));
  const map = watch<NodeMap>(() => withQuery('/v1/map', { job: job === rejected?.job ? '' : job }));
  $effect(() => {
    const error = map.error;
    if (job && error && ['not_found', 'forbidden', 'invalid'].includes(error.code)) rejected = { job, error };
    else if (job !== rejected?.job) rejected = undefined;
  });

  let last: NodeMap | undefined;
  const data = $derived((last = map.data ?? (job ? last : undefined)));
  const rows = $derived(data && rowsOf(data));
</script>

<Page title="Nodes" command={tab.command}>
  {#snippet subtitle()}
    {#if rows?.length}
      <div class="counts row">
        {plural(rows.length, 'node')}
        {#each groupRows(rows, 'state').sort((a, b) => b.rows.length - a.rows.length) as group (group.name)}
          <Status status="{number(group.rows.length)} {group.name}" tone={toneOf(group.name)} />
        {/each}
      </div>
    {/if}
  {/snippet}
  {#snippet actions()}<AddMachine role={tab.id === 'servers' ? 'server' : 'client'} />{/snippet}

  <WaitingMachines />
  <Tabs
    label="Views"
    tabs={tabs.map((t) => ({ label: t.label, href: router.with({ tab: t.id, page: '' }), current: t === tab }))}
  />
  {#if tab.id === 'servers'}
    <Servers />
  {:else if tab.id === 'rebalance'}
    <Rebalance />
  {:else}
    <Load of={{ data: rows, error: map.error }}>
      {#snippet children(all)}
        {#if all.length === 0}
          <Card>
            <Empty title="No nodes yet">
              <p>Nodes are the machines that run your tasks. Run this command on the machine you want to add:</p>
              <JoinCommand role="client" />
              <p>When the machine appears here, accept it with the code that the command prints.</p>
            </Empty>
          </Card>
        {:else}
          <Browser rows={all} table={tab.id === 'table'}>
            {#if rejected}<Failure error={rejected.error} retry={() => (rejected = undefined)} />{/if}
          </Browser>
        {/if}
      {/snippet}
    </Load>
  {/if}
</Page>

<style>
  .counts {
    column-gap: var(--space-4);
    font-size: 0.8125rem;
  }
</style>
