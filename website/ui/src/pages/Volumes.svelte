<!-- Where the data is, and whether it is backed up. -->
<script lang="ts">
  import Empty from '../components/Empty.svelte';
  import JobLinks from '../components/JobLinks.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Status from '../components/Status.svelte';
  import { watch } from '../lib/live.svelte';
  import { nodeURL, volumeURL } from '../lib/router.svelte';
  import type { VolumeView } from '../lib/schema';
  import LastBackup from './volumes/LastBackup.svelte';
  import { fullName, ownerOf, sizeOf, statusOf } from './volumes/volume';

  const volumes = watch<VolumeView[]>(() => '/v1/volumes');
</script>

<Page title="Volumes" command="cube volume list">
  {#snippet subtitle()}A volume is a directory on a node. It keeps a task's data when its instances are replaced.{/snippet}
  {#snippet actions()}<a class="button" href="/ui/backups">All backups</a>{/snippet}
  <Load of={volumes}>
    {#snippet children(rows)}
      <List
        label="Volumes"
        headers={['Volume', 'Node', 'Status', 'Owner', 'Size', 'Last backup']}
        {rows}
        keyOf={(v) => `${v.Name} ${v.NodeName} ${v.NodeID}`}
      >
        {#snippet cells(volume)}
          <th scope="row">
            <a href={volumeURL(fullName(volume))}>{volume.Name}</a>
            {#if volume.ReadOnly}<span class="tag">read-only</span>{/if}
          </th>
          <td data-label="Node">
            {#if volume.NodeStatus}<a href={nodeURL(volume.NodeID)}>{volume.NodeName}</a>{:else}{volume.NodeName}{/if}
          </td>
          <td><Status {...statusOf(volume)} /></td>
          <td data-label="Owner"><JobLinks jobs={ownerOf(volume)} /></td>
          <td class="nowrap" data-label="Size">{sizeOf(volume)}</td>
          <td data-label="Last backup">
            {#if volume.LastBackup}<LastBackup of={volume.LastBackup} />{/if}
            {#if volume.BackupFault}<Status pill tone="error" status={volume.BackupFault} />{/if}
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No volumes yet">
            <p>Add <code>{'volume "data" { destination = "/data" }'}</code> to a task, and Cube creates the volume.</p>
            <a class="button" href="/docs/volumes">Read about volumes</a>
          </Empty>
        {/snippet}
      </List>
    {/snippet}
  </Load>
</Page>
