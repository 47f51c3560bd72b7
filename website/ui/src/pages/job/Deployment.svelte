<!-- The progress of a deployment that has not succeeded yet, and the buttons that control it. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import Meter from '../../components/Meter.svelte';
  import Reason from '../../components/Reason.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { post } from '../../lib/api';
  import { isSet, number, sentence } from '../../lib/format';
  import type { DeploymentAction, DeploymentView, JobOverview } from '../../lib/schema';

  let { job, deployment }: { job: JobOverview; deployment: DeploymentView } = $props();

  const tasks = $derived(deployment.Tasks ?? []);
  const healthy = $derived(tasks.reduce((sum, t) => sum + t.Healthy, 0));
  const desired = $derived(tasks.reduce((sum, t) => sum + t.Desired, 0));
  const running = $derived(deployment.Status === 'running');
  const active = $derived(running || deployment.Status === 'paused');
  const canaries = $derived(tasks.filter((t) => t.Canaries && !t.Promoted));
  const common = $derived({ needs: 'run', job: job.Name, look: 'small' } as const);

  const act = (Action: DeploymentAction['Action'], done: string) => async () => {
    await post<unknown, DeploymentAction>(`/v1/deployments/${deployment.ID}`, { Action });
    return done;
  };
</script>

<!-- A dialog that is still open when the next deployment starts must not act on that one. -->
{#key deployment.ID}
  <div class="deployment stack tight" role="group" aria-label="Deployment">
    <div class="row apart">
      <div class="row">
        <h2>Deployment of version {deployment.Version}</h2>
        <Status status={running ? 'in progress' : deployment.Status} tone={running ? 'busy' : undefined} pill />
      </div>
      <div class="progress">
        <Meter value={healthy} total={desired} tone={running ? 'accent' : active ? 'warning' : 'error'} />
        <span class="small">{number(healthy)}/{number(desired)} healthy</span>
      </div>
      <div class="row">
        {#if running && canaries.length > 0}
          <Action
            {...common}
            label="Promote"
            look="small primary"
            title="Promote version {deployment.Version}?"
            disabled={canaries.some((t) => t.Healthy < t.Canaries!) ? 'The canaries are not healthy yet' : ''}
            run={act('promote', 'Promoted the canaries')}
          >
            <p>Cube replaces all remaining instances with the version that the canaries run.</p>
          </Action>
        {/if}
        {#if active || deployment.Status === 'failed'}
          <Action
            {...common}
            label={running ? 'Pause' : active ? 'Resume' : 'Retry'}
            run={running ? act('pause', 'Paused the deployment') : act('resume', 'Resumed the deployment')}
          />
        {/if}
        {#if active}
          <Action
            {...common}
            label="Mark as failed"
            look="small danger"
            title="Mark the deployment as failed?"
            run={act('fail', 'Marked the deployment as failed')}
          >
            <p>
              No more instances are replaced. The job returns to its last stable version if that is safe, or as its <code>
                auto_revert
              </code> says.
            </p>
          </Action>
        {/if}
      </div>
    </div>
    <p class="muted small">
      {#if deployment.Reason && job.FailedUpdate?.Version !== deployment.Version}
        <Reason text="{sentence(deployment.Reason)}." />
      {/if}
      {#if active && isSet(deployment.Deadline)}Unless it progresses, it fails <Time at={deployment.Deadline} />.{/if}
    </p>
  </div>
{/key}

<style>
  .deployment {
    padding: var(--space-3) var(--padding);
    border-top: 1px solid var(--border);
  }
  .apart {
    column-gap: var(--space-5);
  }
  h2 {
    font-size: inherit;
  }
  .progress {
    display: grid;
    flex: 1 1 200px;
    grid-template-columns: minmax(0, 1fr) auto;
    align-items: center;
    gap: var(--space-3);
  }
</style>
