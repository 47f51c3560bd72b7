<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Load from '../../components/Load.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import Status from '../../components/Status.svelte';
  import { plural, sentence } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import type { ClusterStatus } from '../../lib/schema';

  const status = watch<ClusterStatus>(() => '/v1/status');
</script>

<Load of={status}>
  {#snippet children({ Leader, Servers, Voters, Healthy, Spare })}
    {#if !Leader}
      <Notice tone="error">There is no leader. Cube can't tell what runs, and you can't make changes.</Notice>
    {:else if Voters === 1}
      <Notice>
        If this server fails, instances keep running, but you can't make changes. Use three servers for high
        availability.
      </Notice>
    {:else}
      <Notice tone={Spare > 0 ? 'ok' : 'warning'}>
        {Healthy} of {Voters} voting servers are healthy.
        {Spare > 0 ? `${plural(Spare, 'server')} can fail` : 'No other server can fail'} without an outage.
      </Notice>
    {/if}
    <Card flush>
      <table>
        <thead>
          <tr><th>Server</th><th>Status</th><th>Role</th><th>Address</th><th>Raft log</th><th>Version</th></tr>
        </thead>
        <tbody>
          {#each Servers as server (server.ID)}
            <tr>
              <th scope="row">{server.Name}</th>
              <td>
                <Status status={server.Healthy ? 'healthy' : 'unhealthy'} />
                {#if server.Trouble}<div class="muted small"><Prose text={sentence(server.Trouble)} /></div>{/if}
              </td>
              <td>{server.Leader ? 'Leader' : server.Voter ? 'Voter' : 'Non-voter'}</td>
              <td class="mono">{server.Address}</td>
              <td data-label="Raft log">
                {#if server.Behind}{plural(server.Behind, 'entry', 'entries')} behind
                {:else}{server.Healthy ? 'Up to date' : 'Unknown'}{/if}
              </td>
              <td class="muted" data-label="Version">{server.Version}</td>
            </tr>
          {/each}
        </tbody>
      </table>
    </Card>
  {/snippet}
</Load>
