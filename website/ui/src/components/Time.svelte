<!-- A time relative to now, such as "3m ago" or "in 2h". The tooltip has the exact time. -->
<script lang="ts">
  import { now } from '../lib/clock';
  import { duration, isSet } from '../lib/format';

  let { at }: { at?: string } = $props();

  // Swedish gives 2027-01-04 14:03:20, which flags such as -since read.
  const exact = (time: string) => new Date(time).toLocaleString('sv');

  function relative(age: number): string {
    if (Math.abs(age) < 3000) return 'just now'; // allows for small differences between clocks
    return age > 0 ? `${duration(age)} ago` : `in ${duration(-age)}`;
  }
</script>

{#if isSet(at)}
  <time class="nowrap" datetime={at} title={exact(at)}>{relative(now() - Date.parse(at))}</time>
{:else}
  <span class="muted">never</span>
{/if}
