<!-- A bar for a share of a total. It is decorative, so the numbers must also appear as text. -->
<script lang="ts">
  import { percent } from '../lib/format';

  interface Props {
    value: number;
    total: number;
    /** By default, the bar turns amber and then red as it fills up. */
    tone?: 'accent' | 'ok' | 'warning' | 'error' | 'idle' | 'neutral';
  }
  let { value, total, tone }: Props = $props();

  const share = $derived(Math.min(100, percent(value, total)));
  const color = $derived(tone ?? (share >= 95 ? 'error' : share >= 85 ? 'warning' : 'accent'));
</script>

<span aria-hidden="true">
  <i style:width={value > 0 ? `max(4px, ${share}%)` : '0'} style:background="var(--{color}-fill)"></i>
</span>

<style>
  span,
  i {
    display: block;
    height: 6px;
    border-radius: 3px;
  }
  span {
    min-width: 48px;
    background: var(--border);
  }
  i {
    transition: width 0.3s;
  }
</style>
