<!--
  A button that changes the cluster. If it has content, it first shows that content in a dialog and asks for
  confirmation. A disabled button stays focusable and explains why it can't be used.
-->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { denial } from '../lib/access.svelte';
  import { sentence } from '../lib/format';
  import type { Capability } from '../lib/schema';
  import { socket } from '../lib/socket.svelte';
  import { toast } from '../lib/toast.svelte';
  import Failure from './Failure.svelte';

  interface Props {
    label: string;
    needs: Capability;
    /** The job that the action changes. Without it, the capability is required for all namespaces. */
    job?: string;
    /** Another reason why the action is unavailable. */
    disabled?: string;
    /** Classes for the button: primary, danger, small or quiet. */
    look?: string;
    /** The dialog's title, and the label of its confirm button. */
    title?: string;
    confirm?: string;
    /** False while the dialog has yet to show what the user would confirm. */
    ready?: boolean;
    onopen?: () => void;
    /** Performs the action and returns a message for the user. It must not choose the action from live data. */
    run: () => Promise<string>;
    children?: Snippet;
  }
  let {
    label,
    needs,
    job,
    disabled = '',
    look = '',
    title,
    confirm,
    ready = true,
    onopen,
    run,
    children,
  }: Props = $props();

  const id = $props.id();
  let dialog = $state<HTMLDialogElement>();
  /** The action of the open dialog. It stays as it was, even if the cluster changes what the button does. */
  let opened = $state.raw<{ title: string; confirm: string; danger: boolean; run: Props['run']; children: Snippet }>();
  let running = $state(false);
  let error = $state<Error>();

  const offline = $derived(socket.state === 'disconnected' ? 'Not available while disconnected' : '');
  const obstacle = $derived(offline || denial(needs, job) || disabled);

  function click() {
    if (obstacle) return toast(obstacle);
    if (!children) return perform(run);
    onopen?.();
    error = undefined;
    opened = { title: title ?? label, confirm: confirm ?? label, danger: look.includes('danger'), run, children };
  }

  async function perform(action: Props['run']) {
    if (running || offline || !ready) return;
    running = true;
    try {
      toast(await action());
      dialog?.close();
    } catch (e) {
      error = e as Error;
      if (!opened) toast(sentence(error.message));
    } finally {
      running = false;
    }
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    perform(opened!.run);
  }
</script>

<button type="button" class={look} aria-disabled={!!obstacle || running} title={obstacle || undefined} onclick={click}>
  {label}{running && !opened ? '…' : ''}
</button>

{#if opened}
  <dialog bind:this={dialog} aria-labelledby={id} onclose={() => (opened = undefined)} {@attach (d) => d.showModal()}>
    <form class="stack" onsubmit={submit}>
      <h2 {id}>{opened.title}</h2>
      {@render opened.children()}
      {#if error}<Failure {error} />{/if}
      <div class="buttons row">
        <button type="button" onclick={() => dialog?.close()}>Cancel</button>
        <button class={['primary', { danger: opened.danger }]} aria-disabled={running || !!offline || !ready}>
          {opened.confirm}
        </button>
      </div>
    </form>
  </dialog>
{/if}

<style>
  dialog {
    font-weight: 400;
    text-align: left;
    white-space: normal;
  }
  h2 {
    font-size: 1.125rem;
  }
  .buttons {
    justify-content: end;
    margin-top: var(--space-2);
  }
</style>
