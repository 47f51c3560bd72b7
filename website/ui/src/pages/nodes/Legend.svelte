<script lang="ts">
  import type { Shade } from './shades';

  let { shades, problems }: { shades: Shade[]; problems: boolean } = $props();
</script>

<ul class="plain-list muted small" aria-label="Legend">
  {#each shades as { label, color, ink, mark }}
    <li>
      <svg viewBox="0 0 12 12" aria-hidden="true" style:background={color} style:stroke={ink}>
        {#if mark}<path d={mark === 'cross' ? 'M3.5 8.5l5-5m-5 0l5 5' : 'M3.5 8.5l5-5'} />{/if}
      </svg>
      {label}
    </li>
  {/each}
  {#if problems}<li><i></i>Has a problem</li>{/if}
</ul>

<style>
  ul,
  li {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-4);
  }
  li {
    gap: 6px;
  }
  svg {
    width: 12px;
    height: 12px;
    border-radius: 3px;
    box-shadow: inset 0 0 0 1px #8882;
    stroke-width: 1.25;
    stroke-linecap: round;
  }
  i {
    width: 8px;
    height: 8px;
    border-radius: 50%;
    background: var(--error);
  }
</style>
