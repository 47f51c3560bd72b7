<script lang="ts">
  import { number, plural } from '../../lib/format';
  import type { ClusterStatus } from '../../lib/schema';

  let { status }: { status: ClusterStatus } = $props();

  /** Lists the counts that are not zero, such as "1 down, 2 starting". */
  const list = (counts: Record<string, number | undefined>) =>
    Object.entries(counts)
      .flatMap(([word, n]) => (n ? `${number(n)} ${word}` : []))
      .join(', ');

  function tolerance({ Voters, Spare, Leader }: ClusterStatus): string {
    if (!Leader) return 'No leader';
    if (Voters === 1) return 'Not highly available';
    return Spare > 0 ? `Tolerates ${plural(Spare, 'failure')}` : 'No fault tolerance';
  }

  const tiles = $derived.by(() => {
    const { Jobs: jobs, Phases: phases, Nodes: nodes } = status;
    return [
      {
        title: 'Jobs',
        href: '/ui/jobs',
        value: status.Leader ? jobs.Running : (jobs.Unknown ?? 0),
        unit: status.Leader ? 'running' : 'unknown',
        detail: list({
          failing: jobs.Degraded + jobs.Failed + (jobs.Unhealthy ?? 0) + (jobs.UpdateFailed ?? 0),
          starting: jobs.Starting,
          pending: jobs.Pending,
          updating: (jobs.Updating ?? 0) + (jobs.UpdateStuck ?? 0),
          scheduled: jobs.Waiting,
          complete: jobs.Complete,
          stopped: jobs.Stopped,
        }),
      },
      {
        title: 'Instances',
        href: '/ui/jobs',
        value: status.Leader ? phases.Running : (phases.Unknown ?? 0),
        unit: status.Leader ? 'running' : 'unknown',
        detail: list({
          failed: phases.Failed,
          lost: phases.Lost,
          unknown: status.Leader ? phases.Unknown : 0,
          'queued or not placed': phases.Queued,
          'starting or restarting': phases.Pending + phases.Preparing,
        }),
      },
      {
        title: 'Nodes',
        href: '/ui/nodes',
        value: status.Leader ? nodes.Ready : (nodes.Unknown ?? 0),
        unit: `of ${number(nodes.Total)} ${status.Leader ? 'ready' : 'unknown'}`,
        detail: list({
          down: nodes.Down,
          unhealthy: nodes.Unhealthy ?? 0,
          ineligible: nodes.Ineligible,
          starting: nodes.Initializing,
        }),
      },
      {
        title: 'Servers',
        href: '/ui/nodes?tab=servers',
        value: status.Healthy,
        unit: `of ${status.Voters} healthy`,
        detail: tolerance(status),
      },
    ];
  });
</script>

<div class="tiles">
  {#each tiles as tile (tile.title)}
    <a href={tile.href}>
      <span class="title">{tile.title}</span>
      <span><b>{number(tile.value)}</b> <span class="muted nowrap">{tile.unit}</span></span>
      <span class="muted small">{tile.detail}</span>
    </a>
  {/each}
</div>

<style>
  .tiles {
    display: grid;
    grid-template-columns: repeat(4, minmax(0, 1fr));
    gap: var(--space-4);
  }
  a {
    display: grid;
    align-content: start;
    gap: 2px;
    padding: var(--space-4) var(--space-5);
    border: 1px solid var(--border);
    border-radius: var(--radius);
    background: var(--surface);
    box-shadow: var(--shadow);
    color: var(--text);
    text-decoration: none;
  }
  a:hover {
    border-color: var(--border-strong);
  }
  .title {
    font-weight: 600;
  }
  b {
    margin-right: 2px;
    font-size: 1.75rem;
    font-weight: 650;
    letter-spacing: -0.02em;
    line-height: 1.3;
  }
  @media (max-width: 860px) {
    .tiles {
      grid-template-columns: repeat(2, minmax(0, 1fr));
    }
    a {
      padding: var(--space-4);
    }
  }
</style>
