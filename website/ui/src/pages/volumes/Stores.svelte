<!-- Shows what was read from the backup stores, or why some or all of them could not be read. -->
<script lang="ts" generics="T">
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import Result from '../../components/Result.svelte';
  import { sentence } from '../../lib/format';
  import type { Snippet } from 'svelte';
  import type { Computed } from '../../lib/compute.svelte';
  import { ApiError } from '../../lib/api';
  import type { BackupError } from '../../lib/schema';

  interface Props {
    of: Computed<{ Backups: T[] | null; Errors: BackupError[] | null }>;
    backups: Snippet<[T[] | null]>;
  }
  let { of, backups }: Props = $props();

  const invalid = $derived(of.error instanceof ApiError && of.error.code === 'invalid');
</script>

{#if invalid}
  <Card>
    <Empty title="Backups are not set up" icon="warning">
      <p><Prose text={sentence(of.error!.message)} /></p>
      <a class="button" href="/docs/volume-backups">Set up backups</a>
    </Empty>
  </Card>
{:else}
  <Result {of}>
    {#snippet children({ Backups, Errors })}
      {#each Errors ?? [] as { To, Message }}<Notice tone="error"><Prose text="{To}: {Message}" /></Notice>{/each}
      {#if Backups?.length || !Errors?.length}{@render backups(Backups)}{/if}
    {/snippet}
  </Result>
{/if}
