<!-- A drop-down list for a parameter in the URL. -->
<script lang="ts">
  import { router } from '../../lib/router.svelte';

  let { label, param, options }: { label: string; param: string; options: string[][] } = $props();
  const id = $props.id();
</script>

<div class="stack tight">
  <label class="muted small" for={id}>{label}</label>
  <select {id} bind:value={() => router.param(param), (value) => router.set({ [param]: value, page: '' })}>
    {#each options as [value, text]}<option {value}>{text}</option>{/each}
  </select>
</div>
