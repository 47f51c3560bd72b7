<!-- All nodes at a glance. The table has the same data for those who can't use a picture. -->
<script lang="ts">
  import { tick } from 'svelte';
  import { MediaQuery } from 'svelte/reactivity';
  import { plural } from '../../lib/format';
  import { preferences } from '../../lib/preferences.svelte';
  import { nodeURL, router } from '../../lib/router.svelte';
  import { reserved } from './fill';
  import { cellAfterKey, cellAt, layOut, type Cell } from './layout';
  import { paint } from './paint';
  import type { Group, NodeRow } from './rows';
  import type { Scale } from './shades';
  import Tile from './Tile.svelte';

  let { groups, scale, job }: { groups: Group[]; scale: Scale; job: string } = $props();

  const tooltipWidth = 290;
  const systemIsDark = new MediaQuery('prefers-color-scheme: dark');
  let width = $state(0);
  let cursor = $state<HTMLElement>();
  let focused = $state(false);
  let hoveredKey = $state<string>();
  // Browsers limit how often the URL can change, so it is only updated when a node is opened.
  let selectedKey = $state(router.param('node'));

  const layout = $derived(layOut(groups, width));
  const cellOf = (key?: string) => layout.cells.find((cell) => cell.row.key === key);
  const selected = $derived(cellOf(selectedKey) ?? layout.cells[0]);
  const active = $derived(cellOf(hoveredKey) ?? (focused ? selected : undefined));

  function draw(canvas: HTMLCanvasElement) {
    void [preferences.theme, systemIsDark.current];
    paint(canvas, width, layout, scale);
  }

  const place = (cell: Cell) => (element: HTMLElement) => {
    const { cellWidth, cellHeight } = layout;
    const box = { left: `${cell.x}px`, top: `${cell.y}px`, width: `${cellWidth}px`, height: `${cellHeight}px` };
    Object.assign(element.style, box);
  };

  function cellUnder(event: MouseEvent): Cell | undefined {
    const { left, top } = (event.currentTarget as HTMLElement).getBoundingClientRect();
    return cellAt(layout, event.clientX - left, event.clientY - top);
  }

  function open(cell: Cell | undefined, event: MouseEvent | KeyboardEvent) {
    if (!cell) return;
    if (event.ctrlKey || event.metaKey) return window.open(nodeURL(cell.row.key));
    router.set({ node: cell.row.key });
    router.go(nodeURL(cell.row.key));
  }

  function onkeydown(event: KeyboardEvent) {
    if (event.key === 'Enter') return open(selected, event);
    const next = !event.altKey && !event.metaKey && cellAfterKey(layout, selected, event.key);
    if (!next) return;
    event.preventDefault();
    hoveredKey = undefined;
    selectedKey = next.row.key;
    tick().then(() => cursor?.scrollIntoView({ block: 'nearest' }));
  }

  const describe = (row: NodeRow) =>
    `${row.name}, ${row.state}, CPU ${reserved(row, 'CPU')}%, memory ${reserved(row, 'Memory')}%, ` +
    `${plural(row.instances, 'instance')}${row.problem && `, ${row.problem}`}`;
</script>

<!-- The compiler doesn't count the application role as interactive, but screen readers pass all keys to it. -->
<!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions -->
<div
  class={['map', { pointing: hoveredKey }]}
  role="application"
  aria-label="Map of nodes. Use the arrow keys to move, and Enter to open a node."
  tabindex="0"
  style:height="{layout.height}px"
  bind:clientWidth={width}
  {onkeydown}
  onfocus={(event) => (focused = event.currentTarget.matches(':focus-visible'))}
  onkeyup={() => (focused = true)}
  onblur={() => (focused = false)}
  onmousemove={(event) => (hoveredKey = cellUnder(event)?.row.key)}
  onmouseleave={() => (hoveredKey = undefined)}
  onclick={(event) => open(cellUnder(event), event)}
>
  {#if layout.tiles}
    {#each layout.cells as cell (cell.row.key)}
      <div class="cell" {@attach place(cell)}><Tile row={cell.row} {scale} {job} /></div>
    {/each}
  {:else if width > 0}
    <canvas {@attach draw}></canvas>
  {/if}
  {#each layout.headings as { group, y }}
    <div class="heading" style:top="{y}px">
      <strong>{group.name}</strong> <span class="muted small">{plural(group.rows.length, 'node')}</span>
    </div>
  {/each}
  {#if active}
    <div class={['cell cursor', { large: layout.tiles }]} bind:this={cursor} {@attach place(active)}></div>
    {#if !layout.tiles}
      <div
        class={['tooltip', { above: active.y > 200 }]}
        style:width="{tooltipWidth}px"
        style:left="{Math.max(0, Math.min(width - tooltipWidth, active.x - tooltipWidth / 2))}px"
        style:top="{active.y > 200 ? active.y - 10 : active.y + layout.cellHeight + 10}px"
      >
        <Tile row={active.row} {scale} {job} />
      </div>
    {/if}
  {/if}
  <span class="visually-hidden" role="status">{focused ? describe(selected.row) : ''}</span>
</div>

<style>
  .map {
    position: relative;
    outline: 0; /* the cursor shows the focus */
  }
  .pointing {
    cursor: pointer;
  }
  canvas {
    display: block;
    width: 100%;
    height: 100%;
  }
  .cell,
  .heading,
  .tooltip {
    position: absolute;
  }
  .heading {
    max-width: 100%;
    overflow: hidden;
    white-space: nowrap;
  }
  .heading strong {
    margin-right: var(--space-1);
  }
  .cursor {
    border-radius: 18%;
    outline: 2px solid var(--text);
    outline-offset: 1px;
    pointer-events: none;
  }
  .cursor.large {
    border-radius: 10px;
    outline-color: var(--accent);
  }
  .tooltip {
    z-index: 1;
    max-width: 100%;
    border-radius: 10px;
    box-shadow: var(--shadow-raised);
    pointer-events: none;
  }
  .above {
    translate: 0 -100%;
  }
</style>
