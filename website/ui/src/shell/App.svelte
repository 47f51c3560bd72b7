<script lang="ts">
  import Toasts from '../components/Toasts.svelte';
  import { router } from '../lib/router.svelte';
  import { session } from '../lib/session.svelte';
  import { callbackForCLI } from '../lib/sso';
  import Consent from './Consent.svelte';
  import Shell from './Shell.svelte';
  import SignIn from './SignIn.svelte';
  import TerminalLogin from './TerminalLogin.svelte';
</script>

<svelte:window onpopstate={router.onPopState} onclick={router.onClick} />

{#if callbackForCLI}
  <TerminalLogin callback={callbackForCLI} />
{:else if session.token}
  {#key session.token}<Shell /><Consent />{/key}
{:else}
  <SignIn />
{/if}

<Toasts />
