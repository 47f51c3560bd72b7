<!-- Whether another instance fits, what rules out each group of nodes, and the smallest change that would help. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import { number, plural, sentence } from '../../lib/format';
  import { jobURL, nodeURL } from '../../lib/router.svelte';
  import type { PlacementReport } from '../../lib/schema';

  let { name, report }: { name: string; report: PlacementReport } = $props();

  // A full cluster is only an error if an instance is waiting.
  const tone = $derived(report.Fit > 0 ? 'ok' : report.NotPlaced ? 'error' : 'warning');
  const groups = $derived(report.Groups ?? []);
  const others = $derived(groups.reduce((rest, g) => rest - g.Nodes, report.Nodes - report.Fit));
</script>

{#snippet share(nodes: number, fill: string)}
  <div class="share">
    <strong>{plural(nodes, 'node')}</strong>
    <span aria-hidden="true">
      <i style:width="max(4px, {(100 * nodes) / report.Nodes}%)" style:background="var(--{fill}-fill)"></i>
    </span>
  </div>
{/snippet}

<Card>
  <div class="verdict">
    <div class="stack">
      <div class="headline">
        <span class={['badge', tone]}><Icon name={tone} size={20} /></span>
        <div>
          <h2>{report.Summary}</h2>
          {#if !report.NotPlaced}
            <p class="muted">No instance is waiting for a node.</p>
          {:else if report.Fit === 0 && groups.length > 0}
            <p class="muted">Cube places the missing instances as soon as a suitable node is available.</p>
          {:else}
            {#each report.NotPlaced as line}<p class="muted"><Prose text={line} /></p>{/each}
          {/if}
        </div>
      </div>
      <ul class="plain-list" aria-label="Nodes by reason">
        {#if report.Fit > 0}
          <li>{@render share(report.Fit, 'ok')}Can run the task</li>
        {/if}
        {#each groups as group}
          <li>
            {@render share(group.Nodes, tone === 'ok' ? 'idle' : tone)}
            <div>
              {#each group.Reasons as reason}<div>{sentence(reason)}</div>{/each}
              <p class="muted small">
                {#each group.Examples as node, i}{i > 0 ? ', ' : ''}<a href={nodeURL(node)}>{node}</a>{/each}
                {#if group.Nodes > group.Examples.length}and {number(group.Nodes - group.Examples.length)} more{/if}
              </p>
            </div>
          </li>
        {/each}
        {#if others > 0}<li>{@render share(others, 'idle')}Ruled out for other reasons</li>{/if}
      </ul>
    </div>

    {#if report.Closest || report.Notes?.length || report.Nodes === 0}
      <div class="fix stack">
        <h3>{report.Fit > 0 ? 'Good to know' : 'How to fix this'}</h3>
        {#if report.Closest}<p>{report.Closest}.</p>{/if}
        {#if report.Fix}
          <pre>{['resources {', ...report.Fix.map((line) => `  ${line}`), '}'].join('\n')}</pre>
        {/if}
        {#each report.Notes ?? [] as note}<p><Prose text={sentence(note)} /></p>{/each}
        {#if report.Nodes === 0}<p>Add a machine to the cluster.</p>{/if}
        {#if report.Fit === 0}
          <div class="row">
            {#if report.Nodes > 0}<a class="button primary" href={jobURL(name, 'file')}>Open in the editor</a>{/if}
            <a class="button" href="/ui/nodes">Show the nodes</a>
          </div>
        {/if}
      </div>
    {/if}
  </div>
</Card>

<style>
  .verdict {
    display: flex;
    flex-wrap: wrap;
    align-items: start;
    gap: var(--space-5) var(--space-6);
    overflow-wrap: anywhere;
  }
  .verdict > :first-child {
    flex: 2 1 440px;
  }
  .headline {
    display: flex;
    gap: var(--space-3);
  }
  h2 {
    font-size: 1.125rem;
  }
  .badge {
    display: grid;
    flex: none;
    place-items: center;
    width: 40px;
    height: 40px;
    margin-top: 4px;
    border-radius: var(--radius);
  }
  .ok {
    background: var(--ok-soft);
    color: var(--ok);
  }
  .warning {
    background: var(--warning-soft);
    color: var(--warning);
  }
  .error {
    background: var(--error-soft);
    color: var(--error);
  }
  li {
    display: grid;
    grid-template-columns: min(128px, 30%) minmax(0, 1fr);
    gap: var(--space-5);
    padding: var(--space-3) 0;
    border-top: 1px solid var(--border);
  }
  li:last-child {
    padding-bottom: 0;
  }
  .share span,
  .share i {
    display: block;
    height: 6px;
    border-radius: 3px;
  }
  .share span {
    margin-top: var(--space-1);
    background: var(--sunken);
  }
  .fix {
    flex: 1 1 280px;
    gap: var(--space-3);
    padding: var(--space-4);
    border-radius: var(--radius);
    background: var(--accent-soft);
  }
  pre {
    padding: var(--space-3);
    border-radius: var(--radius-small);
    background: var(--surface);
  }
</style>
