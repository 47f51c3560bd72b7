<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Command from '../../components/Command.svelte';
  import Empty from '../../components/Empty.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { shellQuote } from '../../lib/format';
  import { watch } from '../../lib/live.svelte';
  import VolumeTable, { type VolumeView } from './VolumeTable.svelte';

  let { exampleNode = '<node>' }: { exampleNode?: string } = $props();

  const size = 50;
  const volumes = watch<VolumeView[]>(() => '/v1/volumes');
</script>

<Load of={volumes}>
  {#snippet children(all)}
    <Card flush>
      {#if all.length === 0}
        <Empty title="No volumes">
          <p>A volume is a directory on a node. It keeps a task's data when its instances are replaced.</p>
          <Command command="cube volume create -node {shellQuote(exampleNode)} data" />
        </Empty>
      {:else}
        <VolumeTable volumes={all.slice(pageOffset(size), pageOffset(size) + size)} />
        <Pager total={all.length} {size} />
      {/if}
    </Card>
  {/snippet}
</Load>
