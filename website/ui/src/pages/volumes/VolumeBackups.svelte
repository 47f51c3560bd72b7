<!-- The backups of one volume, or of all. -->
<script lang="ts">
  import Empty from '../../components/Empty.svelte';
  import HowTo from '../../components/HowTo.svelte';
  import List from '../../components/List.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { namespaceOf, qualified } from '../../lib/access.svelte';
  import { withQuery } from '../../lib/api';
  import { bytes, dateAndTime, shortID } from '../../lib/format';
  import { volumeURL } from '../../lib/router.svelte';
  import type { VolumeBackup } from '../../lib/schema';
  import { readStores } from './store_reader.svelte';
  import Stores from './Stores.svelte';
  import { argumentsFor } from './volume';

  /** The list is read again when `changed` does. */
  let { volume, changed = '' }: { volume?: string; changed?: string } = $props();

  const list = readStores<VolumeBackup>(
    () => withQuery('/v1/volume-backups', { volume }),
    () => changed,
  );

  /** Reports whether all stores have answered, and none has a backup. */
  export function isEmpty(): boolean {
    const { data } = list.listing;
    return !!data && !data.Backups?.length && !data.Errors?.length;
  }
</script>

<Stores of={list}>
  {#snippet backups(rows)}
    <List
      label="Backups"
      headers={['Time', 'Of', 'Size', 'Store', '']}
      {rows}
      keyOf={(b) => `${b.Volume} ${b.Instance} ${b.To} ${b.ID}`}
    >
      {#snippet cells(backup)}
        {const name = $derived(qualified(namespaceOf(backup.Instance), backup.Volume))}
        {const which = $derived(`${argumentsFor(name)} ${shortID(backup.ID)}`)}
        <th scope="row">
          {dateAndTime(backup.Time)}
          {#if backup.Damaged}<Status pill tone="error" status="may be damaged" />{/if}
          {#if backup.AfterStop}<span class="tag">after a stop</span>{/if}
          {#if backup.Foreign}<span class="tag">another cluster</span>{/if}
          {#if backup.Earlier}<span class="tag">earlier data</span>{/if}
          <div class="note"><code>{shortID(backup.ID)}</code> · <Time at={backup.Time} /></div>
        </th>
        <td class="wide">
          {#if !volume}<a href={volumeURL(name)}>{backup.Volume}</a>{/if}
          <div class={{ note: !volume }}>{backup.Instance} on {backup.NodeName}</div>
        </td>
        <td class="nowrap">{bytes(backup.Size)}{backup.Dump ? ' dump' : ''}</td>
        <td>
          <span class="note">{backup.To}</span>
          <div class="note">Protected until {dateAndTime(backup.Expires)}</div>
        </td>
        <td class="number wide">
          {#if backup.Dump}
            <HowTo label="Restore" look="small" command="cube volume backup get {which} > dump">
              Download the dump in a terminal, then load it with your database's own tool:
            </HowTo>
          {:else if backup.LogUntil}
            <HowTo label="Restore" look="small" command="cube volume restore -at {backup.LogUntil} {which}">
              Run this in a terminal. The time is the end of the database's log. You can change it to any moment since
              {dateAndTime(backup.LogSince!)}.
            </HowTo>
          {:else}
            <HowTo label="Restore" look="small" command="cube volume restore {which}">
              Run this in a terminal. If the volume has data, the command says what would be lost, and how to accept
              that.
            </HowTo>
          {/if}
        </td>
      {/snippet}
      {#snippet empty()}
        <Empty title="No backups yet">
          <p>Cube backs up each volume that has <code>{'backup {}'}</code> in its block of the task file.</p>
          <a class="button" href="/docs/volume-backups">Read about backups</a>
        </Empty>
      {/snippet}
    </List>
  {/snippet}
</Stores>
