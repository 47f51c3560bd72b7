<!-- The images that the cluster stores itself. -->
<script lang="ts">
  import Command from '../components/Command.svelte';
  import Empty from '../components/Empty.svelte';
  import JobLinks from '../components/JobLinks.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Status from '../components/Status.svelte';
  import Time from '../components/Time.svelte';
  import { bytes } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import type { ImageView } from '../lib/schema';

  const images = watch<ImageView[]>(() => '/v1/images');
</script>

<Page title="Images" command="cube image list">
  {#snippet subtitle()}Images that were built for this cluster or pushed to it. They need no registry.{/snippet}
  <Load of={images}>
    {#snippet children(rows)}
      <List
        label="Images"
        headers={['Image', 'Namespace', 'Size', 'Pushed', 'Used by']}
        {rows}
        keyOf={(i) => `${i.Namespace} ${i.Tags ?? i.Name} ${i.Config.Digest}`}
      >
        {#snippet cells(image)}
          <th scope="row">
            {image.Tags?.join(', ') ?? image.Name}
            {#if image.Incomplete}<Status pill tone="error" status="incomplete" />{/if}
            <div class="note">
              <code>{image.Config.Digest.replace('sha256:', '').slice(0, 12)}</code> · {image.Architecture}
            </div>
          </th>
          <td data-label="Namespace">{image.Namespace}</td>
          <td class="nowrap">{bytes((image.Layers ?? []).reduce((sum, { Size }) => sum + Size, image.Config.Size))}</td>
          <td data-label="Pushed"><Time at={image.PushedAt} /> <span class="muted">by {image.PushedBy}</span></td>
          <td data-label="Used by"><JobLinks jobs={image.UsedBy} /></td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No images yet">
            <p>Run a task with a <code>{'build {}'}</code> block, or upload an image from your computer:</p>
            <Command command="cube image push web:1" />
          </Empty>
        {/snippet}
      </List>
    {/snippet}
  </Load>
</Page>
