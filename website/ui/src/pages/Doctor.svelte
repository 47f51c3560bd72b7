<!-- Problems that have not caused an outage yet. The checks ask every machine, so they only run on request. -->
<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import Prose from '../components/Prose.svelte';
  import Result from '../components/Result.svelte';
  import Status from '../components/Status.svelte';
  import Time from '../components/Time.svelte';
  import { slowRequest } from '../lib/api';
  import { compute } from '../lib/compute.svelte';
  import { number, plural } from '../lib/format';
  import type { DoctorReport } from '../lib/schema';

  const maxSubjects = 10;
  const report = compute<DoctorReport>(
    (signal) => slowRequest('GET', '/v1/operator/doctor', undefined, signal).then(JSON.parse),
    { everyMs: Infinity },
  );
</script>

<Page title="Doctor" command="cube operator doctor">
  {#snippet subtitle()}Finds problems before they cause an outage. It changes nothing.{/snippet}
  {#snippet actions()}<button aria-disabled={report.pending} onclick={() => report.pending || report.refresh()}>
      Check again
    </button>{/snippet}
  {#if report.pending}
    <div role="status" data-loading><Notice>Checking all machines. This can take up to a minute.</Notice></div>
  {:else}
    <Result of={report}>
      {#snippet children({ Findings, Checks, Servers, Nodes, ImagesOmitted })}
        {#each Findings ?? [] as finding}
          {const subjects = $derived(finding.Subjects?.filter((s) => s.Name || s.Detail || s.Hint) ?? [])}
          <Card title={finding.Summary}>
            {#snippet actions()}<Status pill status={finding.Severity} tone={finding.Severity} />{/snippet}
            <dl class="facts">
              {#if subjects.length > 0}
                <dt>Found</dt>
                <dd class="stack tight">
                  {#each subjects.slice(0, maxSubjects) as { Name, Detail = '', Hint }}
                    <p><strong>{Name}{Name && Detail && ':'}</strong> <Prose text={Detail} /></p>
                    {#if Hint}<p class="muted"><Prose text={Hint} /></p>{/if}
                  {/each}
                  {#if subjects.length > maxSubjects}<p class="muted">
                      And {number(subjects.length - maxSubjects)} more
                    </p>{/if}
                </dd>
              {/if}
              {#if finding.Reason}<dt>Risk</dt>
                <dd><Prose text={finding.Reason} /></dd>{/if}
              {#if finding.Hint}<dt>Fix</dt>
                <dd><Prose text={finding.Hint} /></dd>{/if}
            </dl>
          </Card>
        {:else}
          <Card><Empty title="No problems found" icon="check" /></Card>
        {/each}
        <p class="muted small">
          Ran {plural(Checks, 'check')} on {plural(Servers, 'server')} and {plural(Nodes, 'node')}
          <Time at={report.at} />.
          {#if ImagesOmitted}Skipped {plural(ImagesOmitted, 'image')}.{/if}
        </p>
      {/snippet}
    </Result>
  {/if}
</Page>
