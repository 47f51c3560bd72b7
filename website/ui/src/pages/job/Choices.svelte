<!-- Buttons that set a filter in the URL. Each shows how many rows it selects. -->
<script lang="ts">
  import { number } from '../../lib/format';
  import { router } from '../../lib/router.svelte';
  import { setFilter } from './paths';

  interface Props {
    label: string;
    param: string;
    choices: { value: string; label: string; count?: number }[];
  }
  let { label, param, choices }: Props = $props();

  const chosen = $derived(router.param(param));
</script>

<div class="row" role="group" aria-label={label}>
  <!-- An empty choice stays while it is selected, or nothing would explain why the list is empty. -->
  {#each choices.filter((c) => c.count !== 0 || c.value === chosen || !c.value) as choice (choice.value)}
    <button
      class={['small', { quiet: choice.value !== chosen }]}
      aria-pressed={choice.value === chosen}
      onclick={() => setFilter({ [param]: choice.value })}
    >
      {choice.label}
      {#if choice.count !== undefined}<span>{number(choice.count)}</span>{/if}
    </button>
  {/each}
</div>

<style>
  div {
    gap: var(--space-1);
  }
  span {
    font-weight: 400;
  }
</style>
