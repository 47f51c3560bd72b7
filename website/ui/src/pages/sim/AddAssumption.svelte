<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import NameInput from '../nodes/NameInput.svelte';
  import type { Assumption } from './simulation';

  let { add }: { add: (assumption: Assumption) => void } = $props();

  let kind = $state<Assumption['kind']>('down');
  let name = $state('');
  let count = $state<number>();

  function submit(event: SubmitEvent) {
    event.preventDefault();
    add({ kind, target: kind === 'scale' ? `${name.trim()}=${count}` : name.trim() });
    name = '';
  }
</script>

<form class="row" onsubmit={submit}>
  <label class="field">
    <span class="muted small">Change</span>
    <select bind:value={kind}>
      <option value="down">A node fails</option>
      <option value="drain">A node is drained</option>
      <option value="scale">A task is scaled</option>
    </select>
  </label>
  {#if kind === 'scale'}
    <NameInput label="Task" of="job" placeholder="web or shop/web" required bind:value={name} />
    <label class="field">
      <span class="muted small">Instances</span>
      <input class="count" type="number" min="0" required bind:value={count} />
    </label>
  {:else}
    <NameInput label="Node" of="node" placeholder="Node name" required bind:value={name} />
  {/if}
  <button class="primary"><Icon name="plus" size={14} />Add</button>
</form>

<style>
  form {
    align-items: end;
    gap: var(--space-3);
  }
  .count {
    width: 100px;
  }
</style>
