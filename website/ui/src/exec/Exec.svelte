<!-- The terminal document: signs in, looks up the instance and shows its terminal. -->
<script lang="ts">
  import Failure from '../components/Failure.svelte';
  import Toasts from '../components/Toasts.svelte';
  import { access } from '../lib/access.svelte';
  import { get, segment } from '../lib/api';
  import { router } from '../lib/router.svelte';
  import type { Allocation, CallerInfo } from '../lib/schema';
  import { session } from '../lib/session.svelte';
  import SignIn from '../shell/SignIn.svelte';
  import Terminal from './Terminal.svelte';

  async function load(): Promise<Allocation> {
    const [instance, caller] = await Promise.all([
      get<Allocation>(`/v1/allocations/${segment(router.segments[1] ?? '')}`),
      get<CallerInfo>('/v1/access/whoami'),
    ]);
    access.caller = caller;
    return instance;
  }
</script>

{#if session.token}
  {#await load()}
    <span class="visually-hidden" data-loading>Loading</span>
  {:then instance}
    <Terminal {instance} />
  {:catch error}
    <main class="stack">
      <h1>Can't open a terminal</h1>
      <Failure {error} retry={() => location.reload()} />
      <a href="/ui/jobs">Go to the list of jobs</a>
    </main>
  {/await}
{:else}
  <SignIn />
{/if}
<Toasts />

<style>
  main {
    max-width: 640px;
    margin: 15vh auto 0;
    padding: var(--space-4);
  }
</style>
