<script lang="ts" module>
  /** See api.VolumeView. */
  export interface VolumeView {
    Name: string;
    Path: string;
    ReadOnly?: boolean;
    Shared?: boolean;
    SingleWriter?: boolean;
    NodeID: string;
    NodeName: string;
    NodeStatus: string;
    Gone?: boolean;
    Empty?: boolean;
    Size?: number;
    Backups?: { LastGood?: string; Damage?: string }[];
    BackupFault?: string;
    Claims?: { Allocation: string; Name: string; Job: string }[];
    Move?: { FromName: string; ToName: string; Copied: number; Total: number; Backup?: object };
    Replaced?: boolean;
  }
</script>

<script lang="ts">
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { mebibytes, percent } from '../../lib/format';
  import { jobURL, nodeURL } from '../../lib/router.svelte';

  let { volumes }: { volumes: VolumeView[] } = $props();

  const maxUsers = 3;

  function sizeOf({ Size, Empty, NodeStatus }: VolumeView): string {
    if (!Size) return Empty && NodeStatus !== 'down' ? 'empty' : 'unknown';
    return Size < 2 ** 20 ? `${Math.ceil(Size / 1024)} KiB` : mebibytes(Math.round(Size / 2 ** 20));
  }

  const lastGoodBackup = ({ Backups = [] }: VolumeView) =>
    Backups.flatMap((store) => (store.LastGood && !store.Damage ? [store.LastGood] : [])).sort(
      (a, b) => Date.parse(b) - Date.parse(a),
    )[0];
</script>

<table>
  <thead>
    <tr><th>Volume</th><th>Node</th><th>Status</th><th>Used by</th><th>Size</th><th>Backup</th><th>Path</th></tr>
  </thead>
  <tbody>
    {#each volumes as { Claims = [], Move, ...volume } (`${volume.NodeID}/${volume.Name}`)}
      <tr data-row>
        <th scope="row">
          {volume.Name}
          {#if volume.ReadOnly}<span class="tag">read-only</span>{/if}
          {#if volume.SingleWriter}<span class="tag">single writer</span>{/if}
          {#if volume.Shared}<span class="tag">shared</span>{/if}
        </th>
        <td data-label="Node">
          {#if volume.NodeStatus}<a href={nodeURL(volume.NodeID)}>{volume.NodeName}</a>{:else}{volume.NodeName}{/if}
        </td>
        <td>
          {#if Move}
            {const verb = $derived(Move.Backup ? 'restoring' : 'moving')}
            <Status tone="busy" status="{verb} to {Move.ToName}, {percent(Move.Copied, Move.Total)}%" />
          {:else if volume.Replaced}
            <Status tone="idle" status="replaced by a restore" />
          {:else if !volume.NodeStatus || volume.NodeStatus === 'down'}
            <Status tone="error" status="node {volume.NodeStatus || 'removed'}" />
          {:else if volume.Gone}
            <Status tone="error" status="missing" />
          {:else}
            <Status tone={Claims.length > 0 ? 'ok' : 'idle'} status={Claims.length > 0 ? 'in use' : 'unused'} />
          {/if}
        </td>
        <td>
          {#each Claims.slice(0, maxUsers) as claim (claim.Allocation)}<a class="user" href={jobURL(claim.Job)}>
              {claim.Name}
            </a>{/each}{#if Claims.length > maxUsers}and {Claims.length - maxUsers} more{/if}
        </td>
        <td class="short" data-label="Size">{sizeOf(volume)}</td>
        <td class="short" data-label="Backup">
          {#if lastGoodBackup(volume)}<Time at={lastGoodBackup(volume)} />{:else}<span class="muted">none</span>{/if}
          {#if volume.BackupFault}
            <Status pill tone="error" status={volume.BackupFault === 'failed' ? 'failing' : volume.BackupFault} />
          {/if}
        </td>
        <td class="path wide mono muted">{volume.Path}</td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  .user {
    display: inline-block;
    min-height: 24px;
    margin-right: var(--space-2);
  }
  .short {
    white-space: nowrap;
  }
  .path {
    overflow-wrap: anywhere;
  }
</style>
