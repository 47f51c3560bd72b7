<!-- A paged table of rows that are all in the browser. A long list gets a filter. -->
<script lang="ts" generics="T">
  import Card from './Card.svelte';
  import Empty from './Empty.svelte';
  import { router } from '../lib/router.svelte';
  import type { Snippet } from 'svelte';
  import Pager, { pageOffset } from './Pager.svelte';

  interface Props {
    label: string;
    /** An empty header is for a column of buttons. */
    headers: string[];
    rows: T[] | null;
    /** Identifies a row, so that an open dialog stays with it. The filter searches this text too. */
    keyOf: (row: T) => string;
    cells: Snippet<[T]>;
    empty: Snippet;
  }
  let { label, headers, rows, keyOf, cells, empty }: Props = $props();

  const size = 50;
  const search = $derived(router.param('search'));
  const matching = $derived(
    (rows ?? []).filter((row) => keyOf(row).toLowerCase().includes(search.trim().toLowerCase())),
  );
</script>

{#if !rows?.length}
  <Card>{@render empty()}</Card>
{:else}
  {#if search || rows.length > 10}
    <div class="row">
      <input
        type="search"
        aria-label="Filter"
        placeholder="Filter"
        autocapitalize="off"
        bind:value={() => search, (search) => router.set({ search, page: '' })}
      />
    </div>
  {/if}
  <Card flush>
    {#if matching.length === 0}
      <Empty title="Nothing matches “{search}”" icon="search" />
    {:else}
      <table aria-label={label}>
        <thead>
          <tr>
            {#each headers as header}<th>
                <span class={{ 'visually-hidden': !header }}>{header || 'Actions'}</span>
              </th>{/each}
          </tr>
        </thead>
        <tbody>
          {#each matching.slice(pageOffset(size), pageOffset(size) + size) as row (keyOf(row))}
            <tr data-row>{@render cells(row)}</tr>
          {/each}
        </tbody>
      </table>
    {/if}
    <Pager total={matching.length} {size} />
  </Card>
{/if}

<style>
  tr > :global(th) {
    min-width: 10em;
    overflow-wrap: anywhere;
  }
  @media (max-width: 720px) {
    tr > :global(th) {
      flex-basis: 100%;
    }
  }
</style>
