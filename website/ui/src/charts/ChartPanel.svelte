<!-- All charts of a job or a node, with a choice of the period and a list of the marks. -->
<script lang="ts">
  import Card from '../components/Card.svelte';
  import Load from '../components/Load.svelte';
  import Notice from '../components/Notice.svelte';
  import { withQuery } from '../lib/api';
  import { number, timeOfDay } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import type { ChartMark, Charts } from '../lib/schema';
  import Choices from '../pages/job/Choices.svelte';
  import Chart from './Chart.svelte';
  import { nodeKinds, routeKinds, taskKinds, type Kind, type Point, type Totals } from './kinds';
  import { markSymbols } from './plot';

  let { path }: { path: string } = $props();

  const periods = [
    { value: '15m', label: '15 min' },
    { value: '', label: '1 hour' },
    { value: '6h', label: '6 hours' },
    { value: '24h', label: '24 hours' },
  ];
  const minSteps = 12;
  const listedMarks = 8;

  const live = watch<Charts>(() => withQuery(path, { last: router.param('last') }));
  const marks = $derived(live.data?.Marks ?? []);
  let allMarks = $state(false);

  // The axis starts with the data, so that a new job's first minute isn't a sliver at the right edge.
  const times = $derived.by(() => {
    if (!live.data) return [];
    const { From, To, Step, Usage, Routes = [] } = live.data;
    const first = Math.min(
      ...[...(Usage ?? []), ...Routes].map((c) => c.Points?.find((p: Point) => p.Requests !== 0)?.At ?? To),
      marks[0]?.At ?? To,
    );
    const steps = Math.min((To - From) / Step, Math.max(minSteps, Math.ceil((To - first) / Step)));
    return Array.from({ length: steps + 1 }, (_, i) => To - (steps - i) * Step);
  });
</script>

{#snippet card(
  title: string,
  subject: string,
  hint: string,
  kinds: Kind[],
  points: Point[],
  marks: ChartMark[],
  totals?: Totals,
)}
  <Card {title}>
    {#snippet actions()}<span class="small muted">{hint}</span>{/snippet}
    <div class="pair">
      {#each kinds as kind}<Chart {kind} {subject} {times} {points} {marks} {totals} />{/each}
    </div>
  </Card>
{/snippet}

<Choices label="Period" param="last" choices={periods} />
<Load of={live}>
  {#snippet children(charts)}
    {#each charts.Notes ?? [] as note}<Notice>{note}</Notice>{/each}
    {#each charts.Routes ?? [] as { Route, Points = [], ...totals } (Route)}
      {@render card(`Route ${Route}`, Route, 'All edges', routeKinds, Points, marks, totals)}
    {/each}
    {#each charts.Usage as { Task, Part, Points = [] } (`${Task}/${Part}`)}
      {#if Task}
        {const name = $derived(Part ? `${Task}, ${Part}` : Task)}
        {const own = $derived(marks.filter((m) => !m.Task || m.Task === Task))}
        {@render card(`Task ${name}`, name, 'Per instance', taskKinds, Points, own)}
      {:else}
        {@render card('Usage over time', 'the machine', 'Whole machine', nodeKinds, Points, marks)}
      {/if}
    {/each}
    {#if marks.length > 0}
      <Card title="Deployments and kills">
        <ul class="plain-list" aria-label="Deployments and kills">
          {#each marks.slice(allMarks ? 0 : -listedMarks).reverse() as { At, Kind, Text }}
            <li>
              <span class={Kind} data-symbol={markSymbols[Kind]}>{timeOfDay(At * 1000)}</span>
              {Text}
            </li>
          {/each}
        </ul>
        {#if !allMarks && marks.length > listedMarks}
          <button class="small quiet" onclick={() => (allMarks = true)}>Show all {number(marks.length)}</button>
        {/if}
      </Card>
    {/if}
  {/snippet}
</Load>

<style>
  .pair {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 360px), 1fr));
    gap: var(--space-5);
  }
  li {
    display: flex;
    gap: var(--space-3);
    padding: 2px 0;
  }
  li span {
    flex: none;
    color: var(--muted);
    font-variant-numeric: tabular-nums;
  }
  li span::before {
    content: attr(data-symbol) / '';
    display: inline-block;
    width: 22px;
    color: var(--neutral-fill);
  }
  li .kill::before {
    color: var(--error-fill);
  }
</style>
