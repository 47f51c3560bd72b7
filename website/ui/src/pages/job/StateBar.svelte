<!-- The share of each state among some instances. It is decorative, so the numbers must also appear as text. -->
<script lang="ts">
  import { number } from '../../lib/format';
  import { fillOf, present } from './states';

  let { states }: { states: Record<string, number> } = $props();
</script>

<span aria-hidden="true">
  {#each present(states).reverse() as { state, count } (state)}
    <i style:flex-grow={count} style:background={fillOf(state)} title="{number(count)} {state}"></i>
  {:else}
    <i class="none"></i>
  {/each}
</span>

<style>
  span {
    display: flex;
    gap: 2px;
    min-width: 64px;
    height: 8px;
  }
  /* The minimum width keeps one failure among 100,000 instances visible. */
  i {
    flex: 1 0 6px;
    border-radius: 3px;
  }
  .none {
    background: var(--border);
  }
</style>
