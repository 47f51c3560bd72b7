<!-- What a submission contains besides the text: variables, the namespace and the file name. -->
<script lang="ts">
  import Card from '../components/Card.svelte';
  import type { Variable } from '../lib/schema';
  import type { Draft } from './draft.svelte';

  let { draft, variables, missing }: { draft: Draft; variables: Variable[]; missing: Variable[] } = $props();

  const id = $props.id();

  // Strings are entered without quotes, as with -var.
  const placeholder = ({ Default, Type }: Variable) =>
    Default ? `default: ${Default.replace(/^"(.+)"$/, '$1')}` : Type;
</script>

{#if variables.length > 0}
  <Card title="Variables">
    <div class="stack">
      {#each variables as variable, i (variable.Name)}
        {const isMissing = $derived(missing.some((v) => v.Name === variable.Name))}
        <div class="stack tight">
          <div class="row">
            <label class="mono" for="{id}-{i}">{variable.Name}</label>
            {#if variable.Sensitive}<span class="tag">sensitive</span>{/if}
            {#if isMissing}<span class="missing small">Needs a value</span>{/if}
          </div>
          <!-- An input element would silently remove the line breaks from a pasted key or certificate. -->
          <textarea
            id="{id}-{i}"
            class={['mono', { masked: variable.Sensitive && draft.get(variable) }]}
            rows="1"
            autocomplete="off"
            autocapitalize="off"
            spellcheck="false"
            placeholder={placeholder(variable)}
            aria-required={!variable.Default}
            aria-invalid={isMissing}
            aria-describedby="{id}-{i}-help"
            bind:value={() => draft.get(variable) ?? '', (value) => draft.set(variable, value)}></textarea>
          <div id="{id}-{i}-help" class="muted small">
            {#if variable.Description}<p>{variable.Description}</p>{/if}
            {#if variable.Sensitive}<p>
                This value isn't saved with the draft. Enter it each time you run the file.
              </p>{/if}
          </div>
        </div>
      {/each}
    </div>
  </Card>
{/if}

<Card>
  <div class="pair">
    <label class="field">
      Namespace
      <input bind:value={draft.namespace} placeholder="default" autocapitalize="off" spellcheck="false" />
      <span class="muted small">Used for jobs that don't specify a namespace.</span>
    </label>
    <label class="field">
      File name
      <input bind:value={draft.fileName} autocapitalize="off" spellcheck="false" />
      <span class="muted small">Shown in the job's history.</span>
    </label>
  </div>
</Card>

<style>
  label.mono {
    font-weight: 600;
  }
  textarea {
    max-height: 160px;
    padding-block: 7px;
    field-sizing: content;
    resize: vertical;
  }
  .masked {
    -webkit-text-security: disc;
  }
  .missing {
    color: var(--warning);
    font-weight: 500;
  }
  .pair {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(min(100%, 220px), 1fr));
    align-items: start;
    gap: var(--space-4);
  }
  input {
    width: 100%;
  }
</style>
