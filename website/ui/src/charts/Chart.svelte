<!-- One chart. Its legend has the values under the pointer, or else the latest ones, or the period's peak or total. -->
<script lang="ts">
  import { MediaQuery } from 'svelte/reactivity';
  import { number, timeOfDay } from '../lib/format';
  import { preferences } from '../lib/preferences.svelte';
  import type { ChartMark } from '../lib/schema';
  import type { Kind, Line, Point, Totals } from './kinds';
  import { createPlot } from './plot';

  interface Props {
    kind: Kind;
    subject: string;
    times: number[];
    points: Point[];
    marks: ChartMark[];
    totals?: Totals;
  }
  let { kind, subject, times, points, marks, totals }: Props = $props();

  const dark = new MediaQuery('prefers-color-scheme: dark');
  let pointedAt = $state<number>();

  const having = (field: keyof Point) => points.filter((p) => p[field] !== undefined);
  const latest = $derived(having(kind.lines[0].field).at(-1));
  const shown = $derived(pointedAt ? points.find((p) => p.At === pointedAt) : latest);

  function legend({ field, highest, total }: Line): string {
    if (total && totals && !pointedAt) return `${number(totals[total])} in this period`;
    if (highest && !pointedAt) return `${kind.format(Math.max(...having(field).map((p) => p[field]!)))} in this period`;
    return shown?.[field] === undefined ? 'no data' : kind.format(shown[field]);
  }

  const description = $derived(
    kind.lines.map(({ field, label }) => {
      const sorted = having(field).sort((a, b) => a[field]! - b[field]!);
      if (sorted.length === 0) return `${label}: no data.`;
      const [low, high] = [sorted[0], sorted.at(-1)!].map((p) => kind.format(p[field]!));
      if (low === high) return `${label}: ${low}.`;
      return `${label}: ${low} to ${high}, highest at ${timeOfDay(sorted.at(-1)!.At * 1000)}.`;
    }),
  );

  function draw(element: HTMLElement) {
    void [dark.current, preferences.theme];
    const plot = createPlot(element, kind, (at) => (pointedAt = at));
    $effect(() => plot.show(times, points, marks));
    return plot.destroy;
  }
</script>

<figure aria-label="{kind.title} of {subject}">
  <div class="row apart">
    <h3>{kind.title}</h3>
    {#if latest}<span class="small muted">at {timeOfDay((pointedAt ?? latest.At) * 1000)}</span>{/if}
  </div>
  {#if latest}
    <div class="plot" role="img" aria-label={description.join(' ')} {@attach draw}></div>
    <p class="row small legend">
      {#each kind.lines as line}
        <span class="nowrap">
          <i style:border-top="2px {line.dashed ? 'dashed' : 'solid'} var(--{line.color}-fill)"></i>
          <span class="muted">{line.label}</span>
          {legend(line)}
        </span>
      {/each}
    </p>
  {:else}
    <p class="plot empty muted small">
      {(points.length > 0 && kind.empty) || 'No data for this period. Nodes measure every 10 seconds.'}
    </p>
  {/if}
</figure>

<style>
  figure {
    min-width: 0;
    margin: 0;
  }
  .plot {
    height: 190px;
    contain: strict;
  }
  .empty {
    display: grid;
    place-items: center;
    margin-top: var(--space-2);
    padding: var(--space-4);
    border-radius: var(--radius-small);
    background: var(--sunken);
    text-align: center;
  }
  .legend {
    gap: 0 var(--space-4);
    font-variant-numeric: tabular-nums;
  }
  i {
    display: inline-block;
    width: 14px;
    vertical-align: middle;
  }
</style>
