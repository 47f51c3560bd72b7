<!-- A status as shape, word and color. -->
<script lang="ts">
  import { toneOf, type Tone } from '../lib/tone';
  import Icon from './Icon.svelte';

  let { status, tone, pill = false }: { status: string; tone?: Tone; pill?: boolean } = $props();
  const shown = $derived(tone ?? toneOf(status));
</script>

<span class={[shown, { pill }]}>
  <Icon name={shown} size={14} />{status.replace(/^(update|last-run)-/, (words) => words.replaceAll('-', ' '))}
</span>

<style>
  span {
    display: inline-flex;
    align-items: center;
    gap: 6px;
    color: var(--color, var(--muted));
    font-size: 0.8125rem;
    font-weight: 500;
    white-space: nowrap;
  }
  .pill {
    padding: 3px 10px 3px 8px;
    border-radius: 99px;
    background: var(--soft, var(--sunken));
  }
  .ok {
    --color: var(--ok);
    --soft: var(--ok-soft);
  }
  .warning {
    --color: var(--warning);
    --soft: var(--warning-soft);
  }
  .error {
    --color: var(--error);
    --soft: var(--error-soft);
  }
  .busy {
    --color: var(--accent);
    --soft: var(--accent-soft);
  }
</style>
