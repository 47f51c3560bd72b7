<script lang="ts" module>
  const maxMarks = 8;

  function clock(time: string, dated: boolean): string {
    if (!time) return '';
    const at = new Date(`${time.slice(0, 19)}Z`);
    return `${dated ? at.toDateString().slice(4, 11) : ''}${at.toTimeString().slice(0, 8)}${time.slice(19, 23)}`;
  }
</script>

<script lang="ts">
  import type { Line } from './buffer';

  let { line, pattern, dated }: { line: Line; pattern?: RegExp; dated: boolean } = $props();

  /** The text, split wherever its color changes or a match of the filter begins or ends. */
  const pieces = $derived.by(() => {
    const { text, styles = [] } = line;
    const marks: [number, number][] = [];
    for (const match of pattern ? text.matchAll(new RegExp(pattern, 'gi')) : []) {
      if (marks.push([match.index, match.index + match[0].length]) === maxMarks) break;
    }
    const cuts = [...new Set([0, ...styles.map((s) => s.from), ...marks.flat()])].sort((a, b) => a - b);
    return cuts.map((from, i) => ({
      text: text.slice(from, cuts[i + 1]),
      classes: styles.findLast((s) => s.from <= from)?.classes,
      marked: marks.some(([start, end]) => start <= from && from < end),
    }));
  });
</script>

<div class="line">
  <time datetime={line.time || undefined} title={line.time}>{clock(line.time, dated)}</time>
  <span class="instance c{line.instance.color % 8}"><bdi>{line.instance.name}</bdi></span>
  <span class="text">
    {#each pieces as { text, classes, marked }}{#if marked}<mark>{text}</mark>{:else if classes}<span class={classes}>
          {text}
        </span>{:else}{text}{/if}{/each}{#if line.note}<em>{line.note}</em>{/if}
  </span>
</div>

<style>
  .line {
    display: flex;
    flex-wrap: var(--flex-wrap);
    gap: 0 2ch;
    min-height: var(--row);
    padding: 0 2ch;
    /* Stacked combining characters must not cover other lines. */
    overflow-y: clip;
  }
  .line:hover {
    background: var(--sunken);
  }
  time {
    display: var(--show-time);
    flex: 0 0 var(--time-width);
    white-space: nowrap;
    color: var(--muted);
  }
  .instance {
    flex: 0 0 var(--name-width);
    overflow: hidden;
    /* Cut a long name at its start, because the runs of a job only differ at the end. */
    direction: rtl;
    text-align: left;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .text {
    flex: 0 0 var(--text-width);
    min-width: 0;
    min-height: var(--row);
    white-space: var(--white-space);
    line-break: anywhere;
    unicode-bidi: isolate;
  }
  mark {
    border-radius: 2px;
    background: light-dark(#ffe38a, #6b5210);
    color: var(--text);
  }
  em {
    border-radius: 4px;
    background: var(--warning-soft);
    padding: 0 1ch;
    color: var(--warning);
    font-style: normal;
  }
  .bold {
    font-weight: 700;
  }
  .gray {
    color: var(--muted);
  }
  .red {
    color: var(--error);
  }
  .blue,
  .c0 {
    color: light-dark(#1d5bbf, #82b4ff);
  }
  .green,
  .c1 {
    color: var(--ok);
  }
  .magenta,
  .c2 {
    color: light-dark(#9c2aa8, #e79bf0);
  }
  .yellow,
  .c3 {
    color: var(--warning);
  }
  .cyan,
  .c4 {
    color: light-dark(#086a78, #5fd0df);
  }
  .c5 {
    color: light-dark(#a8410c, #ffa271);
  }
  .c6 {
    color: light-dark(#6240c9, #b9a5ff);
  }
  .c7 {
    color: light-dark(#556b0a, #b8d45e);
  }
</style>
