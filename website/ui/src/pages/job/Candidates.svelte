<!-- The nodes that suit a task best or, if none fits, those that miss by the least. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Empty from '../../components/Empty.svelte';
  import Icon from '../../components/Icon.svelte';
  import Meter from '../../components/Meter.svelte';
  import { number, percent, plural, sentence } from '../../lib/format';
  import { nodeURL } from '../../lib/router.svelte';
  import type { Candidate, PlacementReport } from '../../lib/schema';
  import SearchField from './SearchField.svelte';

  let { report }: { report: PlacementReport } = $props();

  const candidates = $derived(report.Candidates ?? []);
  // Identical machines are common, and twenty identical rows would hide the ones that differ.
  const rows = $derived.by(() => {
    const rows = new Map<string, Candidate[]>();
    for (const node of candidates) {
      const key = JSON.stringify([node.Reasons, node.Remedy, node.Score, node.Instances]);
      rows.set(key, [...(rows.get(key) ?? []), node]);
    }
    return rows;
  });
  const scored = $derived(report.Fit > 0 && !!report.Algorithm);
</script>

<Card title={report.Fit > 0 ? 'Best nodes' : 'Closest nodes'} flush>
  {#snippet actions()}<SearchField label="Check a node" param="node" />{/snippet}
  {#if candidates.length > 0}
    <table>
      <thead>
        <tr>
          <th>Node</th>
          <th>Result</th>
          <th>{scored ? `Score (${report.Algorithm})` : 'Share available'}</th>
          <th class="number">Instances</th>
        </tr>
      </thead>
      <tbody>
        {#each rows.values() as nodes}
          {const node = $derived(nodes[0])}
          {const fits = $derived(node.Score !== undefined)}
          <tr data-row>
            <th scope="row">
              <div class="names">
                {#each nodes as { Name }}<a href={nodeURL(Name)}>{Name}</a>{/each}
              </div>
            </th>
            <td class="wide result">
              {#each node.Reasons as reason}
                <div class={['reason', { fits }]}>
                  <Icon name={fits ? 'check' : 'close'} size={14} /><span>{sentence(reason)}</span>
                </div>
              {/each}
              {#if node.Remedy}<div class="remedy muted small">It would fit {node.Remedy}.</div>{/if}
            </td>
            <td class="wide">
              {#if scored && fits}{node.Score!.toFixed(3)}{/if}
              {const shortages = $derived((!scored && node.Shortages) || [])}
              {#each shortages as { Resource, Need, Free }}
                <div class="shortage small">
                  <Meter value={Free} total={Need} tone="warning" />
                  <!-- A node that lacks something must not be rounded up to 100%. -->
                  <span class="nowrap">
                    {Math.min(99, percent(Math.max(0, Free), Need))}%
                    <span class="muted">{Resource === 'cpu' ? 'CPU' : Resource}</span>
                  </span>
                </div>
              {/each}
            </td>
            <td class="number" data-label="Instances">{number(node.Instances)}</td>
          </tr>
        {/each}
      </tbody>
    </table>
    {#if report.Matches > candidates.length}
      <p class="more muted small">
        {plural(report.Matches - candidates.length, 'more node')} not shown. To check one, enter its name.
      </p>
    {/if}
  {:else}
    <Empty title="No matching nodes" icon="search" />
  {/if}
</Card>

<style>
  .names {
    display: flex;
    flex-wrap: wrap;
    column-gap: var(--space-3);
    font-weight: 500;
    line-height: 24px;
  }
  .names a {
    min-width: 24px;
  }
  .result {
    width: 42%;
    overflow-wrap: anywhere;
  }
  .reason {
    display: flex;
    gap: var(--space-2);
    color: var(--error);
  }
  .reason.fits {
    color: var(--ok);
  }
  .reason :global(svg) {
    margin-top: 4px;
  }
  .reason span {
    color: var(--text);
  }
  .remedy {
    margin-left: 22px;
  }
  .shortage {
    display: grid;
    grid-template-columns: 96px auto;
    align-items: center;
    justify-content: start;
    gap: var(--space-3);
  }
  .more {
    padding: var(--space-3) var(--padding);
    border-top: 1px solid var(--border);
  }
</style>
