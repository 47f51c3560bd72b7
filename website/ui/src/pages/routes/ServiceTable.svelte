<script lang="ts">
  import { sentence } from '../../lib/format';
  import type { ServiceView } from '../../lib/schema';
  import Backend from './Backend.svelte';

  let { services }: { services: ServiceView[] } = $props();

  // Ports without a number are only reachable through routes.
  const ports = (service: ServiceView) =>
    (service.Ports ?? []).filter((p) => p.At > 0).map((p) => `${p.At}${p.UDP ? '/udp' : ''} (${p.Label})`);
</script>

<table aria-label="Services">
  <thead><tr><th>Name</th><th>Job</th><th>Instances</th><th>Ports</th></tr></thead>
  <tbody>
    {#each services as service}
      <tr data-row>
        <th scope="row">
          {service.Name}
          {#if service.Problem}<p class="small">{sentence(service.Problem)}</p>{/if}
        </th>
        <Backend of={service} />
        <td data-label="Ports">{ports(service).join(', ') || 'None'}</td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  tbody :global(:is(th, td)) {
    vertical-align: baseline;
  }
  p {
    max-width: 48ch;
    color: var(--warning);
    font-weight: 400;
  }
  @media (max-width: 720px) {
    th {
      flex-basis: 100%;
    }
  }
</style>
