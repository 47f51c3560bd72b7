<!-- The only page for someone without a token. It only shows whether the cluster responds, and its providers. -->
<script lang="ts">
  import { onMount } from 'svelte';
  import Command from '../components/Command.svelte';
  import Notice from '../components/Notice.svelte';
  import { sentence } from '../lib/format';
  import type { SSOProvider } from '../lib/schema';
  import { session } from '../lib/session.svelte';
  import { listProviders, startSSO } from '../lib/sso';

  const checkEveryMs = 5000;

  let code = $state('');
  let busy = $state(false);
  let field = $state<HTMLInputElement>();
  let reachable = $state(true);
  let clientOnly = $state(false);
  let providers = $state<SSOProvider[]>();
  let leaving = $state(false);

  onMount(() => {
    const stopped = new AbortController();
    let timer = 0;
    async function check() {
      if (!document.hidden && !session.pending) {
        const signal = AbortSignal.any([stopped.signal, AbortSignal.timeout(2 * checkEveryMs)]);
        const response = await fetch('/v1/health', { signal }).catch(() => undefined);
        reachable = !!response?.ok;
        if (response) clientOnly = response.headers.has('X-Cube-Client-Only');
        if (response && !clientOnly) providers ??= await listProviders().catch(() => undefined);
      }
      if (!stopped.signal.aborted) timer = window.setTimeout(check, session.pending ? 100 : checkEveryMs);
    }
    check();
    return () => {
      stopped.abort();
      clearTimeout(timer);
    };
  });

  async function leaveFor(provider: string) {
    if (leaving) return;
    leaving = true;
    session.ssoError = '';
    await startSSO(provider).catch((error) => (session.ssoError = error.message));
    leaving = false;
  }

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (busy) return;
    busy = true;
    await session.signIn(code);
    busy = false;
    field?.select();
  }
</script>

<svelte:head><title>Sign in · Cube</title></svelte:head>

{#if session.pending}
  <main><p class="waiting muted" role="status" data-loading>Signing in</p></main>
{:else}
  <main class="stack">
    <header>
      <img src="/ui/icon.svg" alt="" width="44" height="44" />
      <h1>Sign in to Cube</h1>
    </header>

    <div class="stack notices" role="status">
      {#if !reachable}
        <Notice tone="error">
          <strong>
            {clientOnly ? 'This client is not connected to a server.' : 'The servers are not responding.'}
          </strong>
          You can sign in when the servers are back.
          <a href="/docs/troubleshooting">Troubleshooting</a>
        </Notice>
      {/if}
      {#if session.ended === 'expired'}
        <Notice>Your session has expired or was revoked.</Notice>
      {:else if session.ended === 'signed-out'}
        <Notice tone="ok">You are signed out.</Notice>
      {:else if session.ended === 'not-revoked'}
        <Notice tone="warning">
          Your token was removed from this browser, but could not be revoked. The token stays valid until it expires or
          an administrator revokes it.
        </Notice>
      {/if}
    </div>

    <div class="card">
      {#if providers?.length || session.ssoError}
        <section class="stack">
          <h2>With your account</h2>
          {#each providers ?? [] as { Name } (Name)}
            <div class="entry">
              <button class="primary" aria-disabled={leaving} onclick={() => leaveFor(Name)}>
                Sign in with {Name}
              </button>
            </div>
          {/each}
          {#if session.ssoError}<p class="problem" role="alert">{sentence(session.ssoError)}.</p>{/if}
        </section>
      {/if}

      <section class="stack">
        <div class="stack tight">
          <h2>From a terminal</h2>
          <p class="muted">Run this command to open the UI and sign in.</p>
        </div>
        <div class="command"><Command command="cube ui" /></div>
      </section>

      {#if clientOnly}
        <section class="stack tight">
          <h2>This agent is a client</h2>
          <p class="muted">Only servers can authenticate users, so codes don't work at this address.</p>
        </section>
      {:else}
        <section>
          <form class="stack" onsubmit={submit}>
            <div class="stack tight">
              <h2><label for="code">With a code</label></h2>
              <p id="code-help" class="muted">Run <code>cube ui -code</code>, or ask an administrator for one.</p>
            </div>
            <div class="entry">
              <input
                id="code"
                class="mono"
                bind:this={field}
                bind:value={code}
                placeholder="xxxx-xxxx-xxxx-xxxx"
                required
                maxlength="40"
                autocomplete="one-time-code"
                autocapitalize="none"
                spellcheck="false"
                aria-invalid={!!session.error}
                aria-describedby="code-help"
              />
              <button class={{ primary: !providers?.length }} aria-disabled={busy}>
                {busy ? 'Signing in' : 'Sign in'}
              </button>
            </div>
            {#if session.error}<p class="problem" role="alert">{sentence(session.error)}.</p>{/if}
          </form>
        </section>
      {/if}
    </div>

    <p class="links muted">
      New to Cube? Read the <a href="/docs">documentation</a>, or
      <a href="/docs/ui#open-the-ui">how signing in works</a>.
    </p>
  </main>
{/if}

<style>
  main {
    max-width: 460px;
    margin: 0 auto;
    padding: clamp(var(--space-5), 12vh, 120px) var(--space-4) var(--space-6);
  }
  header {
    display: grid;
    justify-items: center;
    gap: var(--space-4);
    margin-bottom: var(--space-3);
  }
  .notices:not(:has(:global(*))) {
    position: absolute;
  }
  .notices a {
    text-decoration: underline;
  }
  .card {
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: var(--shadow);
  }
  section {
    padding: var(--space-5);
  }
  section + section {
    border-top: 1px solid var(--border);
  }
  .command > :global(span) {
    display: flex;
    justify-content: space-between;
    min-height: 42px;
    padding-right: var(--space-2);
    font-size: 1rem;
  }
  p code {
    white-space: nowrap;
  }
  .entry {
    display: flex;
    flex-wrap: wrap;
    gap: var(--space-2);
  }
  .entry > * {
    min-height: 42px;
  }
  input {
    flex: 99 1 220px;
    min-width: 0;
    font-size: 1rem; /* Phones zoom in on smaller fields. */
  }
  input[aria-invalid='true'] {
    border-color: var(--error);
  }
  button {
    flex: 1 0 100px;
  }
  .problem {
    color: var(--error);
    overflow-wrap: anywhere;
  }
  .links,
  .waiting {
    text-align: center;
  }
  /* Signing in usually takes less time than this delay. */
  .waiting {
    animation: appear 0.2s 0.5s backwards;
  }
  @keyframes appear {
    from {
      opacity: 0;
    }
  }
</style>
