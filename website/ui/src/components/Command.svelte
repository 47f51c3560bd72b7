<!-- A shell command with a button that copies it. -->
<script lang="ts">
  import { toast } from '../lib/toast.svelte';
  import Icon from './Icon.svelte';

  let { command }: { command: string } = $props();

  async function copy() {
    try {
      await navigator.clipboard.writeText(command);
      toast('Copied');
    } catch {
      toast('Clipboard access is blocked. Copy the command manually.');
    }
  }
</script>

<span>
  <code>{command}</code>
  <button type="button" class="quiet small" aria-label="Copy command" onclick={copy}>
    <Icon name="copy" size={14} />
  </button>
</span>

<style>
  span {
    display: inline-flex;
    align-items: center;
    gap: var(--space-1);
    max-width: 100%;
    padding: 2px 2px 2px var(--space-3);
    border-radius: var(--radius-small);
    background: var(--sunken);
    color: var(--text);
    text-align: left;
  }
  code {
    overflow-wrap: anywhere;
  }
  code::before {
    content: '$ ' / '';
    color: var(--muted);
  }
</style>
