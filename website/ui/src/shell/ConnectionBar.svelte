<!-- Warns that the data on screen may be out of date, and says how old it is. -->
<script lang="ts">
  import Notice from '../components/Notice.svelte';
  import { now } from '../lib/clock';
  import { duration, sentence, timeOfDay } from '../lib/format';
  import { unconfirmed, watch } from '../lib/live.svelte';
  import type { ClusterStatus } from '../lib/schema';
  import { socket } from '../lib/socket.svelte';

  const disconnected = $derived(socket.state === 'disconnected');
  const outdated = $derived([...unconfirmed.values()]);
  const asOf = $derived(Math.min(socket.heardAt, ...outdated.map((data) => data.asOf)));

  const status = watch<ClusterStatus>(() => (unconfirmed.size > 0 ? '/v1/status' : undefined));
  const cause = $derived(status.data?.Problems.find((p) => p.Kind === 'no-leader')?.Reason);
</script>

<div class="bar">
  {#if disconnected}
    <Notice tone="error">
      <strong role="alert">Disconnected.</strong>
      {#if socket.error}{sentence(socket.error.message)}.{/if}
      {#if asOf}Showing data as of {timeOfDay(asOf)} ({duration(now() - asOf)} ago).{/if}
      {socket.retryAt > now() ? `Retrying in ${duration(socket.retryAt - now())}.` : 'Retrying.'}
      {#snippet actions()}<button class="small" onclick={() => socket.connect()}>Retry now</button>{/snippet}
    </Notice>
  {:else if outdated.length > 0}
    <Notice tone="warning">
      <strong role="alert">{sentence(outdated[0].why)}.</strong>
      Showing data as of {timeOfDay(asOf)} ({duration(now() - asOf)} ago). {cause}
    </Notice>
  {/if}
</div>

<style>
  .bar:has(:global(*)) {
    position: sticky;
    top: var(--space-2);
    z-index: 2;
    margin-bottom: var(--space-5);
  }
</style>
