<!-- A job's versions with what each of them changed. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { watch } from '../../lib/live.svelte';
  import type { ChangePage, JobOverview } from '../../lib/schema';
  import Commit from './Commit.svelte';
  import { jobPath } from './paths';
  import Revert from './Revert.svelte';
  import SpecDiff from './SpecDiff.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const size = 10;
  const changes = watch<ChangePage>(() => jobPath(name, 'changes', { limit: size, offset: pageOffset(size) }));
</script>

<Load of={changes}>
  {#snippet children(page)}
    <Card flush>
      <ol class="plain-list">
        {#each page.Versions as version (version.Version)}
          <li class="stack" data-row>
            <div class="row apart">
              <div class="stack tight">
                <div class="row">
                  <h2>Version {version.Version}</h2>
                  {#if version.Version === job.Version}<span class="tag current">current</span>{/if}
                  {#if version.Stopped}<span class="tag">stopped</span>{/if}
                  {#each version.Tags ?? [] as tag}<span class="tag">{tag}</span>{/each}
                  {#if version.Stable}
                    <Status status="stable" tone="ok" />
                  {:else if version.Deployment === 'failed' || version.Deployment === 'reverted'}
                    <Status status="deployment failed" tone="error" />
                  {/if}
                </div>
                <p class="muted small">
                  Submitted <Time at={version.SubmittedAt} />
                  {[version.SubmittedBy && `by ${version.SubmittedBy}`, version.Origin].filter(Boolean).join(' · ')}
                </p>
                {#if version.Commit}<p class="small"><Commit commit={version.Commit} /></p>{/if}
                {#if version.Scaled}
                  <p class="muted small">
                    Scaled {version.Scaled.What} by {version.Scaled.By}, <Time at={version.Scaled.At} />
                  </p>
                {/if}
              </div>
              {#if version.ImageRemoved}
                <p class="muted small">No revert: its image was removed to make room.</p>
              {:else if version.Version !== job.Version && !job.Parent}
                <Revert {name} version={version.Version} label="Revert to version {version.Version}" look="small" />
              {/if}
            </div>
            {#if !version.Diff}
              <p class="muted">{version.Version === 1 ? 'The first version.' : 'Oldest available version.'}</p>
            {:else if version.Diff.Kind === 'none'}
              <p class="muted">The specification did not change.</p>
            {:else}
              <SpecDiff diff={version.Diff} />
            {/if}
          </li>
        {/each}
      </ol>
      <Pager total={page.Total} {size} />
    </Card>
  {/snippet}
</Load>

<style>
  li {
    gap: var(--space-3);
    padding: var(--space-4) var(--padding);
  }
  li + li {
    border-top: 1px solid var(--border);
  }
  .current {
    background: var(--accent-soft);
    color: var(--accent);
  }
</style>
