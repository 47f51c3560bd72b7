<script lang="ts">
  import Icon from '../components/Icon.svelte';
  import { access } from '../lib/access.svelte';
  import { unconfirmed } from '../lib/live.svelte';
  import { preferences, type Theme } from '../lib/preferences.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { socket } from '../lib/socket.svelte';
  import { moreSections, sections, type Section } from './pages';

  let { search, help, skip }: { search(): void; help(): void; skip(): void } = $props();

  const themes: [Theme, string][] = [
    ['', 'System'],
    ['light', 'Light'],
    ['dark', 'Dark'],
  ];
  const current = $derived(router.segments[0] === 'run' ? 'jobs' : (router.segments[0] ?? ''));
  const freshness = $derived(socket.state === 'live' && unconfirmed.size > 0 ? 'stale' : socket.state);

  let menuButton: HTMLElement;
  let menu: HTMLElement;
  let menuAt = $state({ top: 0, left: 0 });
  function placeMenu() {
    const { bottom, left } = menuButton.getBoundingClientRect();
    menuAt = { top: bottom + scrollY + 6, left };
  }
</script>

{#snippet link({ path, label, spare }: Section)}
  <a
    href="/ui/{path}"
    class={{ spare }}
    aria-current={path === current ? 'page' : undefined}
    onclick={() => menu.togglePopover(false)}
  >
    {label}
  </a>
{/snippet}

<svelte:window onresize={placeMenu} />

<header>
  <button class="skip" onclick={skip}>Skip to content</button>
  <div class="inner">
    <a class="brand" href="/ui/"><img src="/ui/icon.svg" alt="" width="24" height="24" />Cube</a>
    <nav aria-label="Main">
      {#each sections as section}{@render link(section)}{/each}
      <button
        class={{ current: moreSections.some(({ path }) => path === current) }}
        popovertarget="more"
        bind:this={menuButton}
        onclick={placeMenu}
      >
        More<Icon name="down" size={12} />
      </button>
      <div id="more" popover bind:this={menu} style:top="{menuAt.top}px" style:--left="{menuAt.left}px">
        {#each [...sections.filter((s) => s.spare), ...moreSections] as section}{@render link(section)}{/each}
      </div>
    </nav>
    <div class="tools">
      <span class={['freshness', freshness]}>{freshness}</span>
      <button class="search" aria-label="Search" aria-keyshortcuts="/ Control+K" onclick={search}>
        <Icon name="search" size={14} /><span>Search</span><kbd aria-hidden="true">/</kbd>
      </button>
      <a class="button quiet" href="/docs">Docs</a>
      <button class="quiet" aria-label="Account and settings" popovertarget="account"><Icon name="user" /></button>
    </div>
  </div>
  <div id="account" popover>
    <div class="stack">
      {#if access.caller}<p><span class="muted">Signed in as</span> <strong>{access.caller.Name}</strong></p>{/if}
      <div class="row" role="group" aria-label="Theme">
        {#each themes as [theme, label]}
          <button class="small" aria-pressed={preferences.theme === theme} onclick={() => preferences.setTheme(theme)}>
            {label}
          </button>
        {/each}
      </div>
      <button onclick={help}>Keyboard shortcuts</button>
      <button onclick={() => session.signOut()}>Sign out</button>
    </div>
  </div>
</header>

<style>
  header {
    border-bottom: 1px solid var(--border);
    background: var(--surface);
  }
  .inner {
    display: flex;
    align-items: center;
    gap: 0 var(--space-5);
    max-width: 1248px;
    min-height: 56px;
    margin: 0 auto;
    padding: 0 var(--space-5);
  }
  .skip {
    position: absolute;
    top: var(--space-2);
    left: var(--space-2);
  }
  .skip:not(:focus) {
    top: -100px;
  }
  .brand,
  nav,
  .tools {
    display: flex;
    align-items: center;
    gap: var(--space-1);
  }
  .brand {
    gap: var(--space-2);
    color: var(--text);
    font-size: 1.0625rem;
    font-weight: 700;
    letter-spacing: -0.02em;
    text-decoration: none;
  }
  nav a,
  nav button {
    gap: 2px;
    border: 0;
    background: none;
    box-shadow: none;
    padding: 6px var(--space-3);
    border-radius: var(--radius-small);
    color: var(--muted);
    font-weight: 500;
    text-decoration: none;
    white-space: nowrap;
  }
  nav :is(a, button):hover,
  nav .current,
  nav a[aria-current] {
    background: var(--sunken);
    color: var(--text);
  }
  .tools {
    margin-left: auto;
  }
  .search {
    padding-right: 6px;
    box-shadow: none;
    color: var(--muted);
    font-weight: 400;
  }
  .search span {
    width: 90px;
    text-align: left;
  }
  .freshness {
    margin-right: var(--space-3);
    color: var(--muted);
    font-size: 0.8125rem;
    text-transform: capitalize;
    white-space: nowrap;
  }
  .freshness::before {
    content: '';
    display: inline-block;
    width: 7px;
    height: 7px;
    margin: 0 6px 1px 0;
    border-radius: 50%;
    background: var(--idle-fill);
  }
  .live::before {
    background: var(--ok-fill);
  }
  .stale::before {
    background: var(--warning-fill);
  }
  .disconnected::before {
    background: var(--error-fill);
  }
  [popover] {
    position: absolute;
    inset: 52px max(var(--space-4), (100vw - 1216px) / 2) auto auto;
    max-width: 300px;
    margin: 0;
    padding: var(--space-4);
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: var(--shadow-raised);
    color: var(--text);
  }
  #more {
    right: auto;
    left: min(var(--left), 100vw - 196px);
    width: 180px;
    padding: var(--space-2);
  }
  #more a {
    display: block;
    padding: var(--space-2) var(--space-3);
    color: var(--text);
    font-size: inherit;
  }
  #more .spare {
    display: none;
  }
  @media (max-width: 1200px) {
    .inner {
      flex-wrap: wrap;
      column-gap: 0;
      padding: var(--space-2) var(--space-4);
    }
    nav {
      order: 1;
      flex: 1 0 100%;
      flex-wrap: wrap;
      margin-top: var(--space-2);
    }
    .search {
      border-color: transparent;
    }
    .search :is(span, kbd) {
      display: none;
    }
  }
  @media (max-width: 720px) {
    nav {
      justify-content: space-between;
      gap: 0;
    }
    /* The last sections make room for the menu, and move into it. */
    nav > .spare {
      display: none;
    }
    #more .spare {
      display: block;
    }
    nav a,
    nav button {
      padding: 6px 5px;
      font-size: 0.8125rem;
    }
    .tools > :not(span) {
      padding: 0 var(--space-2);
    }
    .freshness {
      margin-right: 0;
    }
  }
</style>
