<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import Reason from '../../components/Reason.svelte';
  import Time from '../../components/Time.svelte';
  import { number, plural, sentence } from '../../lib/format';
  import { unconfirmed } from '../../lib/live.svelte';
  import { jobURL, problemURL } from '../../lib/router.svelte';
  import type { ClusterStatus } from '../../lib/schema';
  import { socket } from '../../lib/socket.svelte';

  let { status, sitesWithErrors }: { status: ClusterStatus; sitesWithErrors: string[] } = $props();

  const problems = $derived(status.Problems ?? []);
  const total = $derived(problems.length + (status.MoreProblems ?? 0));
  const outdated = $derived(socket.state !== 'live' || unconfirmed.size > 0);
  const [tone, icon, headline] = $derived.by(() => {
    if (outdated) return ['warning', 'busy', 'No problems as of the last update'] as const;
    if (sitesWithErrors.length === 0) return ['ok', 'check', 'No problems'] as const;
    return ['warning', 'warning', `No alarm, but requests to ${sitesWithErrors.join(', ')} have failed`] as const;
  });
</script>

{#if total === 0}
  <Card>
    <div class="fine">
      <span class={['badge', tone]}><Icon name={icon} size={20} /></span>
      <div>
        <h2>{headline}</h2>
        <p class="muted">
          {plural(status.Phases.Running, 'instance')} running on {plural(status.Nodes.Total, 'node')}.
        </p>
      </div>
    </div>
  </Card>
{:else}
  <Card title="{plural(total, 'problem needs', 'problems need')} attention" flush>
    <ul class="plain-list">
      {#each problems as problem}
        <li data-row>
          <span class={['badge', problem.Severity]}>
            <Icon name={problem.Severity} size={18} /><span class="visually-hidden">{problem.Severity}</span>
          </span>
          <div class="stack tight">
            <h3>
              {#if problem.Name}{sentence(problem.Object)} <a href={problemURL(problem)}>{problem.Name}</a>:{/if}
              {problem.Summary}
            </h3>
            {#if problem.Impact}<p class="impact">{problem.Impact}</p>{/if}
            <dl class="facts">
              {#if problem.Reason}
                <dt>Cause</dt>
                <dd><Reason text={sentence(problem.Reason)} /></dd>
              {/if}
              {#if problem.Hint}
                <dt>Fix</dt>
                <dd><Prose text={sentence(problem.Hint)} /></dd>
              {/if}
              {#if problem.Since}
                <dt>Began</dt>
                <dd><Time at={problem.Since} />{problem.Planned ? ', as part of planned work' : ''}</dd>
              {/if}
            </dl>
            {#if problem.Consequences}
              <h4 class="muted">Consequences</h4>
              <ul class="consequences">
                {#each problem.Consequences as effect}
                  <li>
                    {sentence(effect.Object)} <a href={problemURL(effect)}>{effect.Name}</a>: {effect.Summary}.
                    {#if effect.Object !== 'job'}<span class="muted"><Prose text={effect.Reason} /></span>{/if}
                  </li>
                {/each}
                {#if problem.MoreConsequences}<li>And {number(problem.MoreConsequences)} more</li>{/if}
              </ul>
            {/if}
          </div>
          {#if problem.Object === 'job'}
            <div class="links row">
              <a class="button small" href={jobURL(problem.Name, 'why')} data-key="w">Why</a>
              <a class="button small" href={jobURL(problem.Name, 'logs')} data-key="l">Logs</a>
              <a class="button small" href={jobURL(problem.Name, 'file')}>Edit</a>
            </div>
          {/if}
        </li>
      {/each}
    </ul>
    {#if status.MoreProblems}
      <p class="more muted">
        {number(status.MoreProblems)} more are not shown. See <a href="/ui/jobs">jobs</a> and
        <a href="/ui/nodes">nodes</a>.
      </p>
    {/if}
  </Card>
{/if}

<style>
  .fine {
    display: flex;
    align-items: center;
    overflow-wrap: anywhere;
    gap: var(--space-4);
  }
  [data-row] {
    display: grid;
    grid-template-columns: auto minmax(0, 1fr) auto;
    align-items: start;
    gap: var(--space-2) var(--space-4);
  }
  [data-row],
  .more {
    padding: var(--space-4) var(--padding);
    border-top: 1px solid var(--border);
  }
  dl.facts {
    grid-template-columns: max-content minmax(0, 1fr);
    gap: 2px var(--space-2);
  }
  .impact {
    color: var(--error);
    font-weight: 600;
  }
  h4 {
    margin: 0;
    font: inherit;
  }
  .consequences a {
    text-decoration: underline;
  }
  .consequences {
    margin: 0;
    padding-left: var(--space-4);
    list-style: disc;
    overflow-wrap: anywhere;
  }
  .badge {
    display: grid;
    flex: none;
    place-items: center;
    width: 36px;
    height: 36px;
    border-radius: 50%;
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
  @media (max-width: 720px) {
    [data-row] {
      grid-template-columns: auto minmax(0, 1fr);
      column-gap: var(--space-2);
    }
    li .badge {
      width: 21px;
      height: 21px;
      background: none;
    }
    .links {
      grid-column: 2;
    }
  }
</style>
