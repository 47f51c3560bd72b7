<!-- A scrolling list of log lines. Only the lines in view are in the DOM. -->
<script lang="ts">
  import { untrack } from 'svelte';
  import type { Line } from './buffer';
  import LogLine from './LogLine.svelte';

  interface Props {
    lines: Line[];
    nameWidth: number;
    pattern?: RegExp;
    wrap: boolean;
    /** Whether times include the day. */
    dated: boolean;
    /** Whether the list stays at the newest line. */
    following: boolean;
  }
  let { lines, nameWidth, pattern, wrap, dated, following = $bindable() }: Props = $props();

  const rowHeight = 20;
  const spareRows = 8; // rendered above and below the view, so that scrolling doesn't show blank space
  const timeColumns = $derived(dated ? 21 : 14);

  let list: HTMLElement;
  let width = $state(0);
  let height = $state(0);
  let rulerWidth = $state(0);
  /** The line at the top of the view, and how far it is scrolled. It stays in place as other lines come and go. */
  let anchor = $state.raw<{ line?: Line; offset: number }>({ offset: 0 });
  let lastScrollTop = 0;

  // One column is kept free, because wrapped text gets an extra half column to absorb rounding errors.
  const allColumns = $derived(rulerWidth ? Math.floor((100 * width) / rulerWidth) - 1 : 80);
  const showTime = $derived(allColumns >= 70);
  // In a narrow list, wrapped text gets the whole width, below its time and instance.
  const stacked = $derived(wrap && !showTime);
  const nameColumns = $derived(
    Math.min(nameWidth, stacked ? allColumns - timeColumns - 4 : Math.floor(allColumns / 3)),
  );
  const textColumns = $derived(
    Math.max(10, allColumns - 4 - (stacked ? 0 : nameColumns + 2) - (showTime ? timeColumns : 0)),
  );

  // The font is monospaced and wraps anywhere, so a line's height follows from its length. If wide characters make a
  // line taller, it only pushes the following lines down a little.
  const tops = $derived.by(() => {
    const tops = new Uint32Array(lines.length + 1);
    const columns = wrap ? textColumns : Infinity;
    lines.forEach(({ text, note }, i) => {
      const length = text.length + (note ? note.length + 2 : 0);
      tops[i + 1] = tops[i] + rowHeight * (Number(stacked) + Math.max(1, Math.ceil(length / columns)));
    });
    return tops;
  });
  const total = $derived(tops[lines.length]);
  const top = $derived.by(() => {
    if (following) return Math.max(0, total - height);
    const index = anchor.line ? lines.indexOf(anchor.line) : -1;
    return index < 0 ? 0 : tops[index] + anchor.offset;
  });
  const first = $derived(indexAt(top - spareRows * rowHeight));
  const visible = $derived(lines.slice(first, indexAt(top + height + spareRows * rowHeight) + 1));

  function indexAt(y: number): number {
    let [low, high] = [0, lines.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if (tops[middle] <= y) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  function anchorAt(y: number) {
    const index = indexAt(y);
    anchor = { line: lines[index], offset: y - tops[index] };
  }

  function onscroll() {
    if (!list) return; // The browser can deliver a last event after the list has been removed.
    const y = list.scrollTop;
    if (y === lastScrollTop) return; // our own scrolling, or sideways
    const atEnd = y + list.clientHeight >= list.scrollHeight - 2;
    if (!atEnd) following = false;
    else if (y > lastScrollTop) following = true;
    lastScrollTop = y;
    anchorAt(y);
  }

  // In a busy log, the next batch would cancel the scrolling before it has moved the list.
  function leaveEnd(upward: boolean) {
    if (upward && total > height) following = false;
  }

  $effect(() => {
    void [top, visible];
    const target = following ? list.scrollHeight : top;
    // Setting the position interrupts smooth scrolling, so only do it if the lines have moved.
    if (!following && Math.abs(target - lastScrollTop) < 1) return;
    list.scrollTop = target;
    lastScrollTop = list.scrollTop;
    if (following) untrack(() => anchorAt(lastScrollTop));
  });
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex, a11y_no_noninteractive_element_interactions -->
<div
  class="list"
  role="log"
  aria-label="Log lines"
  aria-live="off"
  tabindex="0"
  bind:this={list}
  bind:clientWidth={width}
  bind:clientHeight={height}
  {onscroll}
  onwheel={(event) => leaveEnd(event.deltaY < 0)}
  onkeydown={({ key }) => {
    leaveEnd(['ArrowUp', 'PageUp', 'Home'].includes(key));
    if (key === 'End') following = true;
  }}
  style:--row="{rowHeight}px"
  style:--show-time={showTime || stacked ? 'block' : 'none'}
  style:--time-width="{timeColumns - 2}ch"
  style:--flex-wrap={stacked ? 'wrap' : 'nowrap'}
  style:--name-width="{nameColumns}ch"
  style:--text-width={wrap ? `${textColumns + 0.5}ch` : 'auto'}
  style:--white-space={wrap ? 'break-spaces' : 'pre'}
>
  <div class="ruler" aria-hidden="true" bind:offsetWidth={rulerWidth}></div>
  <div
    class="lines"
    style:width={wrap ? '100%' : undefined}
    style:min-height="{total}px"
    style:padding-top="{tops[first]}px"
  >
    {#each visible as line (line)}<LogLine {line} {pattern} {dated} />{/each}
  </div>
</div>

<style>
  .list {
    position: relative;
    height: 100%;
    overflow: auto scroll;
    overflow-anchor: none;
    font: 0.78125rem / var(--row) var(--mono);
    font-variant-ligatures: none;
    outline-offset: -2px;
  }
  .lines {
    width: max-content;
    min-width: 100%;
  }
  .ruler {
    position: fixed;
    right: 100%;
    width: 100ch;
    visibility: hidden;
  }
</style>
