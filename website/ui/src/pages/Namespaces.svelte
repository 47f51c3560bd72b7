<!-- What each namespace has reserved, and how much it may. -->
<script lang="ts">
  import Command from '../components/Command.svelte';
  import Empty from '../components/Empty.svelte';
  import HowTo from '../components/HowTo.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Meter from '../components/Meter.svelte';
  import Page from '../components/Page.svelte';
  import Status from '../components/Status.svelte';
  import { withQuery } from '../lib/api';
  import { cores, mebibytes, number, plural } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import type { Namespace } from '../lib/schema';

  const resources = [
    ['CPU', cores],
    ['Memory', mebibytes],
    ['Instances', number],
  ] as const;
  const namespaces = watch<Namespace[]>(() => '/v1/namespaces');
</script>

<Page title="Namespaces" command="cube namespace list">
  {#snippet subtitle()}Namespaces keep apps and stages apart. Each can have a quota for what it reserves.{/snippet}
  {#snippet actions()}
    <HowTo label="Set a quota" command="cube namespace set staging -cpu 4 -memory 8GiB">
      Run this in a terminal, as an administrator:
    </HowTo>
  {/snippet}
  <Load of={namespaces}>
    {#snippet children(rows)}
      <List
        label="Namespaces"
        headers={['Namespace', 'Jobs', 'Reserved CPU', 'Reserved memory', 'Instances']}
        {rows}
        keyOf={(n) => n.Name}
      >
        {#snippet cells({ Name, Jobs, Quota, Used, Blocked })}
          <th scope="row">
            <a href={withQuery('/ui/jobs', { namespace: Name })}>{Name}</a>
            {#if Blocked}<Status pill tone="warning" status="{plural(Blocked.length, 'job')} waiting for quota" />{/if}
            {#if Quota.Hosts?.length}<div class="note">{Quota.Hosts.join(', ')}</div>{/if}
          </th>
          <td data-label="Jobs">{number(Jobs)}</td>
          {#each resources as [resource, format]}
            {const limit = $derived(Quota[resource])}
            <td data-label={resource}>
              {format(Used[resource])}
              {#if limit !== undefined}<span class="muted">of {format(limit)}</span><Meter
                  value={Used[resource]}
                  total={limit}
                />{/if}
            </td>
          {/each}
        {/snippet}
        {#snippet empty()}
          <Empty title="No namespaces yet">
            <p>A namespace exists as soon as you run a job in it:</p>
            <Command command="cube run -namespace staging" />
          </Empty>
        {/snippet}
      </List>
    {/snippet}
  </Load>
</Page>
