<!-- A message from the API. Commands in it, such as 'cube task run', are shown as code. -->
<script lang="ts">
  import { shortDigests } from '../lib/format';

  let { text }: { text: string } = $props();
</script>

{#each text.split(/'(cube [^']+)'/) as part, i}{#if i % 2}<code>{part}</code>{:else}{shortDigests(part)}{/if}{/each}

<style>
  code {
    display: inline-block;
    padding: 0 5px;
    border-radius: 5px;
    background: color-mix(in srgb, var(--text) 7%, transparent);
  }
</style>
