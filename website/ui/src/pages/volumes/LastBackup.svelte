<!-- How far a volume's backups reach, as in 'cube volume list'. -->
<script lang="ts">
  import Time from '../../components/Time.svelte';
  import { sentence } from '../../lib/format';
  import type { LastBackup } from '../../lib/schema';

  let { of }: { of: LastBackup } = $props();
</script>

{#if of.State === 'taken'}
  <Time at={of.At} />
{:else if of.State === 'unchanged'}
  <Time at={of.At} />, unchanged
{:else if of.State === 'unknown'}
  <Time at={of.At} /> or later
{:else}
  {sentence(of.State)}
{/if}
