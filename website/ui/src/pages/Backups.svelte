<!-- Everything in the backup stores, including the backups of volumes that are gone. -->
<script lang="ts">
  import HowTo from '../components/HowTo.svelte';
  import Page from '../components/Page.svelte';
  import Tabs from '../components/Tabs.svelte';
  import { router } from '../lib/router.svelte';
  import ClusterBackups from './volumes/ClusterBackups.svelte';
  import VolumeBackups from './volumes/VolumeBackups.svelte';

  const cluster = $derived(router.param('tab') === 'cluster');
</script>

<Page title="Backups" command="cube {cluster ? 'operator' : 'volume'} backup list">
  {#snippet subtitle()}To restore them in a new cluster, you need this cluster's recovery key.{/snippet}
  {#snippet actions()}
    <HowTo label="Save the recovery key" command="cube operator recovery-key">
      Run this in a terminal, and keep the key in a password manager:
    </HowTo>
  {/snippet}
  <Tabs
    label="Kinds of backups"
    tabs={[
      { label: 'Volumes', href: '/ui/backups', current: !cluster },
      { label: 'Cluster', href: '/ui/backups?tab=cluster', current: cluster },
    ]}
  />
  {#if cluster}<ClusterBackups />{:else}<VolumeBackups />{/if}
</Page>
