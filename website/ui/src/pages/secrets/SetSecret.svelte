<!-- Adds a secret, or gives one a new value. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { request } from '../../lib/api';
  import { namespaceWith, qualified } from '../../lib/access.svelte';
  import type { Secret } from '../../lib/schema';
  import { describe, secretPath, usersOf } from './secret';

  /** Without `secret`, it adds one whose name isn't among the `existing` ones. */
  let { secret, existing = [] }: { secret?: Secret; existing?: Secret[] } = $props();

  const initial = $derived(secret?.Name ?? qualified(namespaceWith('secret-write') ?? 'default', ''));
  const users = $derived(secret ? usersOf(secret) : []);
  let name = $state('');
  // The value only lives in the field, so it is gone when the dialog closes.
  let field = $state<HTMLTextAreaElement>();

  async function save() {
    if (existing.some(({ Name }) => Name === name.replace(/^default:/, ''))) {
      throw new Error(`secret "${name}" already exists: choose Change in its row`);
    }
    // People press Enter after a password. Values with several lines, such as keys, need their last newline.
    const value = field!.value.replace(/^(.*)\n+$/, '$1');
    return describe(await request('PUT', secretPath(name), new Blob([value])));
  }
</script>

<Action
  label={secret ? 'Change' : 'Add a secret'}
  title={secret && `Change ${secret.Name}`}
  confirm="Save"
  look={secret && 'small'}
  needs="secret-write"
  job={initial}
  onopen={() => (name = initial)}
  run={save}
>
  {#if !secret}
    <label class="field">
      Name <input
        required
        placeholder="name or namespace:name"
        autocapitalize="off"
        autocomplete="off"
        bind:value={name}
      />
    </label>
  {/if}
  <label class="field">
    Value <textarea
      class="mono"
      required
      rows="3"
      autocapitalize="off"
      autocomplete="off"
      spellcheck="false"
      bind:this={field}></textarea>
  </label>
  {#if users.length > 0}<p>Cube rolls out the new value to {users.join(', ')}.</p>{/if}
</Action>

<style>
  textarea {
    padding-block: var(--space-2);
    resize: vertical;
  }
</style>
