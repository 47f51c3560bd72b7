<!-- The command that adds a machine to this cluster. -->
<script lang="ts">
  import Command from '../../components/Command.svelte';
  import { get } from '../../lib/api';
  import { shellQuote } from '../../lib/format';
  import { compute } from '../../lib/compute.svelte';
  import Result from '../../components/Result.svelte';
  import type { Member } from '../../lib/schema';

  let { role }: { role: 'client' | 'server' } = $props();

  const defaultPort = /:5557$/;
  const members = compute((signal) => get<Member[]>('/v1/members', signal));
</script>

<Result of={members}>
  {#snippet children(all)}
    {const address = $derived(all.find((m) => m.Role === 'server' && m.Status === 'alive')?.GossipAddr)}
    <div>
      <Command
        command="cube agent -{role} -join {address ? shellQuote(address.replace(defaultPort, '')) : '<server>'}"
      />
    </div>
    {#if address && /^(127\.|\[::1\])/.test(address)}
      <p class="muted small">This server listens on a loopback address, so other machines can't reach it.</p>
    {/if}
  {/snippet}
</Result>
