<!-- A picture of where instances would go. The tables below it have the same data. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import { number, plural } from '../../lib/format';
  import type { Simulation } from '../../lib/schema';
  import { layOutFlow, type Box, type Ribbon } from './flow';

  let { simulation }: { simulation: Simulation } = $props();

  const bar = 8;
  let width = $state(0);

  const flow = $derived(layOutFlow(simulation));
  const narrow = $derived(width < 640);
  const left = $derived(narrow ? 0 : 170);
  const right = $derived(width - bar - (narrow ? 0 : 250));
  const xOf = (box: Box) => left + ((right - left) * box.column) / 2;

  function outline({ from, to, fromY, toY, thickness }: Ribbon): string {
    const start = xOf(from) + bar;
    const end = xOf(to);
    const middle = (start + end) / 2;
    const t = Math.max(1, thickness - 1.5); // leaves a thin line between ribbons
    const [a, b] = [fromY + (thickness - t) / 2, toY + (thickness - t) / 2];
    return `M${start} ${a}C${middle} ${a} ${middle} ${b} ${end} ${b}v${t}C${middle} ${b + t} ${middle} ${a + t} ${start} ${a + t}z`;
  }

  function shorten(text: string): string {
    const max = narrow ? 11 : 22;
    return text.length > max ? `${text.slice(0, 3)}…${text.slice(4 - max)}` : text;
  }

  const detailOf = (box: Box) =>
    narrow ? number(box.count) : [plural(box.count, 'instance'), box.detail].filter(Boolean).join(', ');
</script>

{#if flow.boxes.length > 0}
  <Card title="Where instances would go{simulation.Servers ? ' once the cluster is rebuilt' : ''}">
    <div bind:clientWidth={width}>
      <svg
        class={{ narrow }}
        width="100%"
        height={flow.height}
        role="img"
        aria-label="Flow of instances, also shown in the tables below"
      >
        {#each flow.ribbons as ribbon}
          <path d={outline(ribbon)} style:fill="var(--{(ribbon.to.column === 2 ? ribbon.to : ribbon.from).tone}-fill)">
            <title>{ribbon.from.label} → {ribbon.to.label}: {plural(ribbon.count, 'instance')}</title>
          </path>
        {/each}
        {#each flow.boxes as box}
          {const before = $derived(box.column === (narrow ? 2 : 0))}
          {const centered = $derived(narrow && box.column === 1)}
          {const x = $derived(xOf(box) + (centered ? bar / 2 : before ? -10 : bar + 10))}
          {const y = $derived(box.y + box.height / 2)}
          <g text-anchor={centered ? 'middle' : before ? 'end' : 'start'}>
            <rect
              x={xOf(box)}
              y={box.y}
              width={bar}
              height={Math.max(2, box.height)}
              rx="2"
              style:fill="var(--{box.tone}-fill)"
            />
            <text class="label" {x} y={y - 3}>{shorten(box.label)}</text>
            <text class="detail" {x} y={y + 13}>{detailOf(box)}</text>
          </g>
        {/each}
      </svg>
    </div>
  </Card>
{/if}

<style>
  svg {
    display: block;
    margin: var(--space-2) 0;
    overflow: visible;
  }
  path {
    opacity: 0.2;
  }
  path:hover {
    opacity: 0.4;
  }
  text {
    pointer-events: none;
  }
  [text-anchor='middle'] text {
    paint-order: stroke;
    stroke: var(--surface);
    stroke-width: 3px;
    stroke-linejoin: round;
  }
  .label {
    fill: var(--text);
    font-weight: 600;
  }
  .narrow .label {
    font-size: 0.75rem;
  }
  .detail {
    fill: var(--muted);
    font-size: 0.75rem;
  }
</style>
