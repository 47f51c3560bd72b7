<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Status from '../../components/Status.svelte';
  import { nodeURL } from '../../lib/router.svelte';
  import type { EdgeView } from '../../lib/schema';

  let { edges }: { edges: EdgeView[] } = $props();
</script>

<Card title="Edge nodes" flush>
  <table aria-label="Edge nodes">
    <thead><tr><th>Node</th><th>Status</th><th>Address</th><th>HTTP port</th><th>HTTPS port</th></tr></thead>
    <tbody>
      {#each edges as edge}
        <tr data-row>
          <th scope="row"><a href={nodeURL(edge.Name)}>{edge.Name}</a></th>
          <td><Status status={edge.Status} /></td>
          <td class="mono">{edge.Address}</td>
          <td data-label="HTTP">{edge.HTTPPort}</td>
          <td data-label="HTTPS">{edge.Denied ? 'Not allowed' : edge.HTTPSPort}</td>
        </tr>
      {/each}
    </tbody>
  </table>
</Card>
