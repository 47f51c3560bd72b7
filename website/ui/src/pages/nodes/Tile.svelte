<!-- A node on the map of a small cluster. On the map of a large one, this is the tooltip. -->
<script lang="ts">
  import Meter from '../../components/Meter.svelte';
  import Status from '../../components/Status.svelte';
  import { number, plural, sentence } from '../../lib/format';
  import { reserved } from './fill';
  import type { NodeRow } from './rows';
  import type { Scale } from './shades';

  let { row, scale, job }: { row: NodeRow; scale: Scale; job: string } = $props();
  const shade = $derived(scale.shadeOf(row));
</script>

<div class={['tile', { outlined: row.jobInstances }]}>
  <div class="shade" style:background={shade.color} style:color={shade.ink}>
    {row.state === 'down' ? '✕' : scale.textOf(row)}
  </div>
  <div class="facts">
    <div class="title"><strong>{row.name}</strong><Status status={row.state} /></div>
    <div class="bars small">
      {#each ['CPU', 'Memory'] as const as resource}
        <span class="muted">{resource}</span>
        <Meter value={row.Held[resource]} total={row.Total[resource]} />
        <span class="value">{reserved(row, resource)}% <span class="muted">reserved</span></span>
      {/each}
    </div>
    <div class={['last small', row.problem ? 'problem' : 'muted']}>
      {#if row.problem}
        {sentence(row.problem)}
      {:else}
        {plural(row.instances, 'instance')}{row.jobInstances ? `, ${number(row.jobInstances)} of ${job}` : ''}
      {/if}
    </div>
  </div>
</div>

<style>
  .tile {
    display: flex;
    height: 100%;
    overflow: hidden;
    border: 1px solid var(--border);
    border-radius: 10px;
    background: var(--surface);
  }
  .outlined {
    border-color: var(--text);
    box-shadow: 0 0 0 1px var(--text);
  }
  .shade {
    display: grid;
    flex: 0 0 max(56px, 21%);
    place-items: center;
    font-size: 1.0625rem;
    font-weight: 650;
    letter-spacing: -0.02em;
  }
  .facts {
    display: grid;
    flex: 1;
    grid-template-columns: minmax(0, 1fr);
    align-content: space-between;
    gap: 6px;
    padding: var(--space-3) 14px;
  }
  .title {
    display: flex;
    justify-content: space-between;
    gap: var(--space-2);
  }
  strong,
  .last {
    overflow: hidden;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .bars {
    display: grid;
    grid-template-columns: auto 1fr auto;
    white-space: nowrap;
    align-items: center;
    gap: 2px var(--space-2);
  }
  .value {
    text-align: right;
  }
  .problem {
    color: var(--error);
  }
</style>
