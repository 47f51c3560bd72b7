<!-- A text field for the name of a job or a node, with suggestions. -->
<script lang="ts">
  import type { HTMLInputAttributes } from 'svelte/elements';
  import { get, withQuery } from '../../lib/api';
  import { compute } from '../../lib/compute.svelte';
  import type { SearchResult } from '../../lib/schema';

  interface Props extends HTMLInputAttributes {
    label: string;
    of: 'job' | 'node';
    value: string;
  }
  let { label, of, value = $bindable(), ...attributes }: Props = $props();

  const id = $props.id();
  let focused = $state(false);
  const matches = compute((signal) =>
    focused && value ? get<SearchResult[]>(withQuery('/v1/search', { q: value }), signal) : undefined,
  );
</script>

<label class="field">
  <span class="muted small">{label}</span>
  <input
    list={id}
    autocomplete="off"
    spellcheck="false"
    bind:value
    onfocus={() => (focused = true)}
    onblur={() => (focused = false)}
    {...attributes}
  />
</label>
<datalist {id}>
  {#each matches.data?.filter(({ Kind }) => Kind === of) ?? [] as { Name }}<option value={Name}></option>{/each}
</datalist>
