<!-- The backups of the servers' state. -->
<script lang="ts">
  import Command from '../../components/Command.svelte';
  import Empty from '../../components/Empty.svelte';
  import List from '../../components/List.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import { denial } from '../../lib/access.svelte';
  import { bytes, dateAndTime, interval, plural } from '../../lib/format';
  import type { Backup } from '../../lib/schema';
  import Stores from './Stores.svelte';
  import { readStores } from './store_reader.svelte';

  const denied = $derived(denial('operator'));
  const list = readStores<Backup>(
    () => (denied ? undefined : '/v1/operator/backups'),
    (stores) => stores.map((store) => store.LastVerified).join(),
  );
</script>

{#each list.stores as { To, Every, Error }}
  <Notice tone={Error ? 'error' : 'info'}>
    Jobs, secrets and settings are backed up to {To} every {interval(Every)}.
    {#if Error}The latest attempt failed: <Prose text={Error} />{/if}
  </Notice>
{/each}
{#if denied}
  <p class="muted">{denied} to list these backups.</p>
{:else}
  <Stores of={list}>
    {#snippet backups(rows)}
      <List
        label="Backups"
        headers={['Verified', 'Contents', 'Size', 'Store']}
        {rows}
        keyOf={(b) => `${b.Name} ${b.To}`}
      >
        {#snippet cells(backup)}
          <th scope="row">
            {dateAndTime(backup.Verified)}
            {#if backup.Foreign}<span class="tag">another cluster</span>{/if}
            <div class="note">{backup.Name}</div>
          </th>
          <td>{plural(backup.Jobs, 'job')}, {plural(backup.Nodes, 'node')}</td>
          <td class="nowrap">{bytes(backup.Size)}</td>
          <td><span class="note">{backup.To}</span></td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No backups yet"><Command command="cube operator backup now" /></Empty>
        {/snippet}
      </List>
    {/snippet}
  </Stores>
{/if}
