<!-- Search for everything. The focus stays in the text field, as in the ARIA combobox pattern. -->
<script lang="ts">
  import Failure from '../components/Failure.svelte';
  import Icon from '../components/Icon.svelte';
  import Status from '../components/Status.svelte';
  import { get, withQuery } from '../lib/api';
  import { plural } from '../lib/format';
  import { router } from '../lib/router.svelte';
  import type { SearchResult } from '../lib/schema';
  import { paletteItems, type DocsResult, type Item } from './paletteItems';

  let { onclose }: { onclose: () => void } = $props();

  const typingMs = 80;
  const docsTimeoutMs = 3000;

  let dialog: HTMLDialogElement;
  let typed = $state('');
  let shown = $state.raw({ text: '', items: paletteItems('', [], []), error: undefined as Error | undefined });
  let active = $state(0);
  // A fast typist presses Enter before the results arrive, and means the first of those results.
  let chooseWhenShown = false;

  const text = $derived(typed.trim());
  const groups = $derived([...new Set(shown.items.map((item) => item.group))]);

  async function searchDocs(q: string, signal: AbortSignal): Promise<DocsResult[]> {
    const response = await fetch(withQuery('/docs/search', { q }), {
      headers: { Accept: 'application/json' },
      signal: AbortSignal.any([signal, AbortSignal.timeout(docsTimeoutMs)]),
    });
    return (await response.json()) ?? [];
  }

  async function search(q: string, signal: AbortSignal) {
    let error: Error | undefined;
    const [found, docs] = await Promise.all([
      // Stale reads make the search work without a leader.
      q ? get<SearchResult[]>(withQuery('/v1/search', { q, stale: true }), signal).catch((e) => void (error = e)) : [],
      q ? searchDocs(q, signal).catch(() => []) : [],
    ]);
    if (signal.aborted) return;
    shown = { text: q, items: paletteItems(q, found ?? [], docs), error };
    active = 0;
    if (chooseWhenShown) choose(shown.items[0]);
  }

  $effect(() => {
    if (text === shown.text) return;
    const superseded = new AbortController();
    const timer = setTimeout(search, typingMs, text, superseded.signal);
    return () => {
      clearTimeout(timer);
      superseded.abort();
    };
  });

  function choose(item?: Item) {
    chooseWhenShown = false;
    if (!item) return;
    dialog.close();
    if (typeof item.target === 'function') item.target();
    else if (/^\/ui\/(?!exec\/)/.test(item.target)) router.go(item.target);
    else location.assign(item.target);
  }

  function onkeydown(event: KeyboardEvent) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (event.isComposing || (!step && event.key !== 'Enter')) return;
    event.preventDefault();
    if (step) {
      active = (active + step + shown.items.length) % Math.max(1, shown.items.length);
      document.getElementById(`palette-${active}`)?.scrollIntoView({ block: 'nearest' });
    } else if (text === shown.text) choose(shown.items[active]);
    else chooseWhenShown = true;
  }
</script>

<dialog
  bind:this={dialog}
  aria-label="Search"
  {onclose}
  onclick={(event) => event.target === dialog && dialog.close()}
  {@attach (d) => d.showModal()}
>
  <div class="field">
    <Icon name="search" size={18} />
    <input
      role="combobox"
      aria-label="Search"
      aria-autocomplete="list"
      aria-controls="palette-results"
      aria-expanded={shown.items.length > 0}
      aria-activedescendant={shown.items.length > 0 ? `palette-${active}` : undefined}
      placeholder="Search jobs, nodes, routes and docs"
      autocomplete="off"
      autocapitalize="off"
      spellcheck="false"
      maxlength="80"
      bind:value={typed}
      oninput={() => (chooseWhenShown = false)}
      {onkeydown}
    />
    <button class="quiet small" aria-label="Close" onclick={() => dialog.close()}><Icon name="close" /></button>
  </div>
  {#if shown.error}<div class="failure"><Failure error={shown.error} /></div>{/if}
  <div id="palette-results" role="listbox" aria-label="Results" tabindex="-1" hidden={shown.items.length === 0}>
    {#each groups as group (group)}
      <div role="group" aria-label={group}>
        <div class="heading" aria-hidden="true">{group}</div>
        {#each shown.items as item, i}
          {#if item.group === group}
            <!-- svelte-ignore a11y_click_events_have_key_events, a11y_interactive_supports_focus -->
            <div
              id="palette-{i}"
              role="option"
              aria-selected={i === active}
              onpointermove={() => (active = i)}
              onclick={() => choose(item)}
            >
              <span class="label">{item.label} <span class="muted small">{item.detail}</span></span>
              {#if item.status}<span class="small"><Status status={item.status} /></span>{/if}
            </div>
          {/if}
        {/each}
      </div>
    {/each}
  </div>
  <p role="status" class={shown.items.length > 0 ? 'visually-hidden' : 'nothing muted'}>
    {#if shown.items.length > 0}
      {plural(shown.items.length, 'result')}
    {:else}
      Nothing matches “{shown.text}”. Try part of a name, an instance such as web[0], or an ID.
    {/if}
  </p>
  <div class="keys muted small" aria-hidden="true">
    <span><kbd>↑</kbd> <kbd>↓</kbd> Select</span><span><kbd>Enter</kbd> Open</span><span><kbd>Esc</kbd> Close</span>
  </div>
</dialog>

<style>
  dialog {
    width: min(620px, 100vw - 2 * var(--space-4));
    margin-top: 12vh;
    padding: 0;
  }
  .field {
    display: flex;
    align-items: center;
    padding: 0 var(--space-3) 0 20px;
    border-bottom: 1px solid var(--border);
    color: var(--muted);
  }
  .field:has(input:focus) {
    border-color: var(--accent);
  }
  input {
    flex: 1;
    min-width: 0;
    height: 56px;
    border: 0;
    outline: 0;
    font-size: 1rem;
  }
  [role='listbox'] {
    max-height: min(440px, 56vh);
    padding: 0 var(--space-2) var(--space-2);
    overflow-y: auto;
    scroll-padding: 36px 0 var(--space-2);
  }
  .heading {
    padding: var(--space-3) var(--space-3) var(--space-1);
    color: var(--muted);
    font-size: 0.75rem;
    font-weight: 500;
  }
  [role='option'] {
    display: flex;
    align-items: center;
    gap: var(--space-4);
    padding: var(--space-2) var(--space-3);
    border-radius: var(--radius-small);
    cursor: pointer;
  }
  [aria-selected='true'] {
    background: var(--accent-soft);
    box-shadow: inset 3px 0 var(--accent);
  }
  .label {
    flex: 1;
    min-width: 0;
  }
  .label span {
    margin-left: var(--space-1);
  }
  .failure {
    padding: var(--space-3) var(--space-3) 0;
  }
  .nothing {
    padding: var(--space-6) var(--space-5);
    text-align: center;
  }
  .keys {
    display: flex;
    gap: var(--space-4);
    padding: 10px 20px;
    border-top: 1px solid var(--border);
  }
  @media (max-width: 720px) {
    dialog {
      margin-top: var(--space-4);
    }
    .keys {
      display: none;
    }
  }
</style>
