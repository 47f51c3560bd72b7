<!-- Says what a refused write would lose, and has the user confirm each name. -->
<script lang="ts">
  import { onDestroy } from 'svelte';
  import Notice from '../components/Notice.svelte';
  import Prose from '../components/Prose.svelte';
  import { isMachine, questions } from '../lib/consent.svelte';
  import { sentence } from '../lib/format';
  import type { Loss } from '../lib/schema';

  const id = $props.id();
  let dialog = $state<HTMLDialogElement>();

  const statement = (loss: Loss) =>
    isMachine(loss) ? `The machine ${loss.Name} is switched off` : `I accept this for ${loss.Name}`;

  // The next user of this tab must not answer these.
  onDestroy(() => questions.splice(0).forEach((question) => question.answer(false)));
</script>

{#each questions.slice(0, 1) as question (question)}
  {const possible = question.losses.every((loss) => loss.Name)}
  <dialog
    bind:this={dialog}
    aria-labelledby={id}
    onclose={(e) => questions.shift()?.answer(e.currentTarget.returnValue === 'accept')}
    {@attach (d) => d.showModal()}
  >
    <form class="stack" method="dialog">
      <h2 {id}>This change puts data at risk</h2>
      {#each new Set(question.losses.map(statement)) as text}
        {#each new Set(question.losses
            .filter((loss) => statement(loss) === text)
            .map((loss) => loss.Message)) as message}
          <Notice tone="error"><Prose text={sentence(message)} /></Notice>
        {/each}
        {#if possible}<label><input type="checkbox" required />{text}</label>{/if}
      {/each}
      <p class="muted">Nothing has been changed.</p>
      <div class="row">
        <button type="button" onclick={() => dialog?.close()}>Cancel</button>
        {#if possible}<button class="primary danger" value="accept">Go ahead</button>{/if}
      </div>
    </form>
  </dialog>
{/each}

<style>
  h2 {
    font-size: 1.125rem;
  }
  .row {
    justify-content: end;
  }
</style>
