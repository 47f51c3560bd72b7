<!-- Everything around the current page, for a user who is signed in. -->
<script lang="ts">
  import { onDestroy, onMount } from 'svelte';
  import Lazy from '../components/Lazy.svelte';
  import { access } from '../lib/access.svelte';
  import { forgetResponses, watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import type { CallerInfo } from '../lib/schema';
  import { socket } from '../lib/socket.svelte';
  import ConnectionBar from './ConnectionBar.svelte';
  import Header from './Header.svelte';
  import { pageAt } from './pages';
  import Palette from './Palette.svelte'; // Not lazy: keys that were typed during its download would be shortcuts.
  import { shortcutHandler } from './shortcuts';

  const loadShortcuts = () => import('./ShortcutList.svelte');

  let main: HTMLElement;
  let overlay = $state<'palette' | 'shortcuts'>();
  const search = () => (overlay = 'palette');
  const help = () => (overlay = 'shortcuts');
  const onclose = () => (overlay = undefined);

  onMount(() => socket.start());
  onDestroy(forgetResponses);

  const caller = watch<CallerInfo>(() => '/v1/access/whoami');
  $effect(() => {
    access.caller = caller.data;
  });

  const page = $derived(pageAt(router.segments));
  const load = $derived(page.load);
  // Switching between the tabs of a job keeps the page and the focus.
  const pageKey = $derived(router.segments.slice(0, 2).join('/'));

  let navigated = false;
  $effect(() => {
    void pageKey;
    if (navigated) main.focus({ preventScroll: true });
    navigated = true;
  });
</script>

<svelte:window onkeydown={shortcutHandler({ search, help })} />

<Header {search} {help} skip={() => main.focus()} />
<main bind:this={main} tabindex="-1">
  <ConnectionBar />
  {#key pageKey}<Lazy {load} {...page.props} />{/key}
</main>

{#if overlay === 'palette'}<Palette {onclose} />{:else if overlay}<Lazy load={loadShortcuts} {onclose} />{/if}

<style>
  main {
    max-width: 1248px;
    margin: 0 auto;
    padding: 32px var(--space-5) 64px;
    outline: 0;
  }
  @media (max-width: 720px) {
    main {
      padding: var(--space-5) var(--space-4) var(--space-6);
    }
  }
</style>
