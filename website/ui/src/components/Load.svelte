<!-- Shows its content once there is data. Until then, it shows a placeholder or explains why there is no data. -->
<script lang="ts" generics="T">
  import type { Snippet } from 'svelte';
  import { ApiError } from '../lib/api';
  import { socket } from '../lib/socket.svelte';
  import Failure from './Failure.svelte';

  let { of, children }: { of: { data?: T; error?: Error }; children: Snippet<[T]> } = $props();

  const patienceMs = 15_000;
  let overdue = $state(false);

  $effect(() => {
    overdue = false;
    if (of.data !== undefined) return;
    const timer = setTimeout(() => (overdue = true), patienceMs);
    return () => clearTimeout(timer);
  });

  const retry = () => socket.connect();
</script>

{#if of.data !== undefined}
  {@render children(of.data)}
{:else if of.error}
  <Failure error={of.error} {retry} />
{:else if overdue || socket.state === 'disconnected'}
  <Failure error={socket.error ?? new ApiError('unreachable', 'the agent has not sent this data yet')} {retry} />
{:else}
  <div class="skeleton" data-loading>
    <span class="visually-hidden">Loading</span>
    <i></i><i></i><i></i>
  </div>
{/if}

<style>
  /* Most data arrives before the placeholder becomes visible. */
  .skeleton {
    display: grid;
    gap: var(--space-3);
    padding: var(--space-5);
    animation: appear 0.2s 0.3s backwards;
  }
  i {
    height: 14px;
    border-radius: 7px;
    background: var(--border);
  }
  i:first-of-type {
    width: 40%;
  }
  i:last-of-type {
    width: 70%;
  }
  @keyframes appear {
    from {
      opacity: 0;
    }
  }
</style>
