<script lang="ts">
  import Meter from '../../components/Meter.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import Prose from '../../components/Prose.svelte';
  import Status from '../../components/Status.svelte';
  import { number, sentence } from '../../lib/format';
  import { nodeURL } from '../../lib/router.svelte';
  import { reserved } from './fill';
  import type { NodeRow } from './rows';

  let { rows, job }: { rows: NodeRow[]; job: string } = $props();

  const size = 50;
  const resources = ['CPU', 'Memory', 'Disk'] as const;
</script>

<table>
  <thead>
    <tr>
      <th>Node</th>
      <th>Status</th>
      <th>Datacenter</th>
      {#each resources as resource}<th>{resource} reserved</th>{/each}
      <th class="number">Instances</th>
      {#if job}<th class="number">Of {job}</th>{/if}
      <th>Version</th>
    </tr>
  </thead>
  <tbody>
    {#each rows.slice(pageOffset(size), pageOffset(size) + size) as row (row.key)}
      <tr data-row>
        <th scope="row"><a href={nodeURL(row.key)}>{row.name}</a></th>
        <td>
          <Status status={row.state} />
          {#if row.problem}<div class="problem muted small"><Prose text={sentence(row.problem)} /></div>{/if}
        </td>
        <td>{row.datacenter}</td>
        {#each resources as resource}
          <td data-label="{resource} reserved">
            <span class="share">
              <Meter value={row.Held[resource]} total={row.Total[resource]} />{reserved(row, resource)}%
            </span>
          </td>
        {/each}
        <td class="number" data-label="Instances">{number(row.instances)}</td>
        {#if job}<td class="number" data-label="Of {job}">{number(row.jobInstances ?? 0)}</td>{/if}
        <td class="muted" data-label="Version">{row.version}</td>
      </tr>
    {/each}
  </tbody>
</table>
<Pager total={rows.length} {size} />

<style>
  .problem {
    max-width: 280px;
  }
  .share {
    display: inline-grid;
    grid-template-columns: minmax(48px, 72px) 36px;
    align-items: center;
    gap: var(--space-2);
  }
  @media (max-width: 960px) {
    .share {
      display: inline;
    }
    .share > :global(span) {
      display: none;
    }
  }
</style>
