<!--
  A terminal in an instance. Only the user can start a command: if the URL could, then so could a link from another
  website, and reloading would silently replace the session.
-->
<script lang="ts">
  import type { Terminal } from '@xterm/xterm';
  import Command from '../components/Command.svelte';
  import Failure from '../components/Failure.svelte';
  import Notice from '../components/Notice.svelte';
  import Status from '../components/Status.svelte';
  import { access, denial } from '../lib/access.svelte';
  import { shellQuote, shortID } from '../lib/format';
  import { jobURL, nodeURL } from '../lib/router.svelte';
  import type { Allocation } from '../lib/schema';
  import { session } from '../lib/session.svelte';
  import { splitArguments } from './arguments';
  import { Connection, type Result } from './connection';
  import { openScreen } from './screen';

  let { instance }: { instance: Allocation } = $props();

  const notFoundCode = 127;

  let line = $state('sh');
  let phase = $state<'idle' | 'connecting' | 'running' | 'ended'>('idle');
  let result = $state<Result>({});
  let program = $state('');
  let button: HTMLButtonElement;
  let status: HTMLElement;
  let terminal: Terminal;
  let connection: Connection | undefined;

  const command = $derived(splitArguments(line));
  const active = $derived(phase === 'connecting' || phase === 'running');
  const obstacle = $derived(denial('exec', instance.Job));
  const equivalent = $derived(
    `cube task exec -it ${instance.Name.replace(/\[\d+\]$/, '')} -instance ${instance.Slot} -- ` +
      command.map(shellQuote).join(' '),
  );

  function attachScreen(parent: HTMLElement) {
    const screen = openScreen(parent, () => button.focus());
    terminal = screen.terminal;
    terminal.onData((text) => connection?.type(new TextEncoder().encode(text)));
    terminal.onBinary((text) => connection?.type(Uint8Array.from(text, (c) => c.charCodeAt(0))));
    terminal.onResize((size) => connection?.resize(size));
    terminal.textarea!.disabled = true;
    return () => {
      connection?.close();
      screen.close();
    };
  }

  function submit(event: SubmitEvent) {
    event.preventDefault();
    if (active) connection?.close();
    else if (!obstacle) start();
  }

  function start() {
    let undisplayed = 0;
    phase = 'connecting';
    result = {};
    program = command[0];
    terminal.reset();
    terminal.textarea!.disabled = false;
    terminal.focus();
    const size = { rows: terminal.rows, cols: terminal.cols };
    connection = new Connection(instance.ID, session.token, command, size, {
      started: () => (phase = 'running'),
      output(data) {
        terminal.write(data, () => (undisplayed -= data.length));
        return (undisplayed += data.length);
      },
      ended(outcome) {
        phase = 'ended';
        result = outcome;
        connection = undefined;
        // Don't focus the button: if the user is still typing, the next space would start a new session.
        if (document.activeElement === terminal.textarea) status.focus();
        terminal.textarea!.disabled = true;
      },
    });
  }
</script>

<svelte:head><title>{instance.Name} · Terminal · Cube</title></svelte:head>
<svelte:window onpagehide={() => connection?.close()} />

<main>
  <header class="row apart">
    <div>
      <div class="title row">
        <h1>{instance.Name}</h1>
        <span role="status" tabindex="-1" bind:this={status}>
          {#if phase === 'running'}<Status status="connected" tone="ok" pill />
          {:else if phase === 'connecting'}<Status status="connecting" tone="busy" pill />
          {:else if result.code === undefined || result.error}
            <Status status="not connected" tone={result.error ? 'error' : 'idle'} pill />
          {:else}<Status status="exited with code {result.code}" tone={result.code ? 'error' : 'idle'} pill />{/if}
        </span>
      </div>
      <p class="muted">
        Instance <code>{shortID(instance.ID)}</code> of <a href={jobURL(instance.Job)}>{instance.Job}</a> on node
        <a href={nodeURL(instance.NodeName)}>{instance.NodeName}</a>
      </p>
    </div>
    <form class="row" onsubmit={submit}>
      <label>
        <span class="muted">Command</span>
        <input
          class="mono"
          list="shells"
          required
          pattern=".*\S.*"
          autocapitalize="off"
          spellcheck="false"
          readonly={active}
          bind:value={line}
        />
      </label>
      <datalist id="shells">
        {#each ['sh', 'bash', '/busybox/sh'] as shell}<option value={shell}></option>{/each}
      </datalist>
      <button
        class={{ primary: !active }}
        aria-disabled={!!obstacle}
        title={obstacle || undefined}
        bind:this={button}
        {@attach (button) => button.focus()}
      >
        {active ? 'Disconnect' : 'Connect'}
      </button>
    </form>
  </header>

  {#if obstacle}
    <Notice tone="warning">{obstacle} to open a terminal.</Notice>
  {:else if result.error && result.code === notFoundCode}
    <div role="alert">
      <Notice tone="error">
        <p>
          This instance has no <code>{program}</code> command. Minimal images often contain no shell at all. Enter the
          path of another program, or <a href={jobURL(instance.Job, 'logs')}>read the logs</a> instead.
        </p>
      </Notice>
    </div>
  {:else if result.error}
    <Failure error={result.error} />
  {/if}

  <div class="frame">
    <div class="screen" {@attach attachScreen}></div>
    {#if phase === 'idle' && !obstacle}
      <div class="intro">
        <h2>Connect to run a command in {instance.Name}</h2>
        <p>
          The command runs with the instance's environment, files and user. It ends when you close this tab. The audit
          log records that {access.caller?.Name} ran it.
        </p>
      </div>
    {/if}
  </div>

  <footer class="row apart small">
    <Command command={equivalent} />
    <span class="muted">Press <kbd>Ctrl</kbd> <kbd>Shift</kbd> <kbd>.</kbd> to move the focus out of the terminal</span>
  </footer>
</main>

<style>
  main {
    display: flex;
    flex-direction: column;
    gap: var(--space-3);
    min-height: 100dvh;
    padding: var(--space-4) clamp(var(--space-3), 2vw, var(--space-5));
  }
  h1 {
    font-size: 1.25rem;
    overflow-wrap: anywhere;
  }
  .title {
    gap: var(--space-3);
  }
  [role='status'] {
    border-radius: 99px;
  }
  input {
    width: min(220px, 34vw);
  }
  form button {
    min-width: 100px;
  }
  footer > :global(*) {
    max-width: 100%;
  }
  /* Programs choose their colors for a dark terminal, so it is dark in both themes. */
  .frame {
    position: relative;
    flex: 1 0 240px;
    overflow: hidden;
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: #12141a;
    color: #e9eaf0;
  }
  .frame:focus-within {
    outline: 2px solid var(--accent);
  }
  .screen {
    position: absolute;
    inset: var(--space-3) var(--space-1) var(--space-3) var(--space-3);
    background: inherit;
  }
  .screen :global(.xterm-viewport) {
    background: none;
    overflow: hidden;
  }
  .intro {
    position: absolute;
    inset: 0;
    z-index: 20;
    display: grid;
    place-content: center;
    gap: var(--space-2);
    padding: var(--space-5);
    background: inherit;
    text-align: center;
  }
  .intro p {
    max-width: 440px;
    color: #a0a5b6;
  }
</style>
