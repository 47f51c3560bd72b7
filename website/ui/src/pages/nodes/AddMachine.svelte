<!-- Accepts a machine by the code that its agent shows. -->
<script lang="ts" module>
  /** See api.WaitingMachine. */
  export interface WaitingMachine {
    ID: string;
    Name: string;
    Role: 'client' | 'server';
    Address: string;
    Since: string;
    Edge?: boolean;
  }
</script>

<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { post } from '../../lib/api';
  import JoinCommand from './JoinCommand.svelte';

  /** `waiting` is the machine that the user wants to accept, if it has already been started. */
  let { role, waiting, look }: { role: 'client' | 'server'; waiting?: WaitingMachine; look?: string } = $props();

  const label = $derived(role === 'client' ? 'Add a node' : 'Add a server');
  let code = $state('');

  async function accept() {
    const machine = await post<WaitingMachine>('/v1/trust/accept', { Code: code.trim(), Role: role });
    return `Accepted ${machine.Role} ${machine.Name} (${machine.Address})`;
  }
</script>

<Action
  label={waiting ? 'Accept' : label}
  title={waiting ? `Accept ${waiting.Name}` : label}
  confirm="Accept"
  needs={role === 'client' ? 'node' : 'operator'}
  {look}
  onopen={() => (code = '')}
  run={accept}
>
  {#if !waiting}
    <p>Run this on the new machine, then enter the code that it shows.</p>
    <JoinCommand {role} />
  {:else}
    <p>Enter the code that the machine's agent shows. It proves that you are accepting the right machine.</p>
  {/if}
  <label class="field">
    Code
    <input class="mono" required autocomplete="off" spellcheck="false" placeholder="k7fd-29qa-xtmw" bind:value={code} />
  </label>
  <p class="muted small">
    {#if role === 'server'}
      A server can read all secrets. Anyone with root access to it is an administrator of the cluster.
    {:else}
      A node that was started with <code>-edge</code> also receives the private keys for HTTPS.
    {/if}
  </p>
</Action>
