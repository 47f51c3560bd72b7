<!-- The backups of the servers' state. -->
<script lang="ts">
  import Command from '../../components/Command.svelte';
  import Empty from '../../components/Empty.svelte';
  import List from '../../components/List.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import { denial } from '../../lib/access.svelte';
  import { get } from '../../lib/api';
  import { compute } from '../../lib/compute.svelte';
  import { bytes, dateAndTime, duration, plural } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import type { BackupList, ClusterStatus } from '../../lib/schema';
  import Stores from './Stores.svelte';

  const status = watch<ClusterStatus>(() => '/v1/status');
  const stores = $derived(status.data?.Backups ?? []);
  const changed = $derived(stores.map((store) => store.LastVerified).join());
  const denied = $derived(denial('operator'));
  const list = compute<BackupList>((signal) => {
    void changed;
    return denied ? undefined : get('/v1/operator/backups', signal);
  });
</script>

{#each stores as { To, Every, Error }}
  <Notice tone={Error ? 'error' : 'info'}>
    Jobs, secrets and settings are backed up to {To} every {duration(Every / 1e6)}.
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
