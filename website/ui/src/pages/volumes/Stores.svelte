<!-- Shows what was read from the backup stores, or why some or all of them could not be read. -->
<script lang="ts" generics="T">
  import type { Snippet } from 'svelte';
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Notice from '../../components/Notice.svelte';
  import Prose from '../../components/Prose.svelte';
  import Result from '../../components/Result.svelte';
  import { ApiError } from '../../lib/api';
  import { now } from '../../lib/clock';
  import { duration, sentence } from '../../lib/format';
  import { unconfirmed } from '../../lib/live.svelte';
  import { socket } from '../../lib/socket.svelte';
  import type { StoreReader } from './store_reader.svelte';

  interface Props {
    of: StoreReader<T>;
    backups: Snippet<[T[] | null]>;
  }
  let { of: reader, backups }: Props = $props();

  const of = $derived(reader.listing);

  const patienceMs = 5000;
  const invalid = $derived(of.error instanceof ApiError && of.error.code === 'invalid');
  const waited = $derived(of.askedAt ? now() - of.askedAt : 0);
  // While the leader answers everything else, the wait is not its fault.
  const hangs = $derived(waited > patienceMs && socket.state === 'live' && unconfirmed.size === 0);
</script>

{#if hangs}
  <Notice tone="warning">
    Waiting for the backup store {reader.stores.map((store) => store.To).join(' or ')} to answer, for {duration(waited)} now.
  </Notice>
{/if}
{#if invalid}
  <Card>
    <Empty title="Backups are not set up" icon="warning">
      <p><Prose text={sentence(of.error!.message)} /></p>
      <a class="button" href="/docs/volume-backups">Set up backups</a>
    </Empty>
  </Card>
{:else if of.data || !hangs}
  <Result {of}>
    {#snippet children({ Backups, Errors })}
      {#each Errors ?? [] as { To, Message }}<Notice tone="error"><Prose text="{To}: {Message}" /></Notice>{/each}
      {#if Backups?.length || !Errors?.length}{@render backups(Backups)}{/if}
    {/snippet}
  </Result>
{/if}
