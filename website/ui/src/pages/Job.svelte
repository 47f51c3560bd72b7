<!-- One job: whether it runs, which version, and what is wrong. The tabs have the details. -->
<script lang="ts">
  import { MediaQuery } from 'svelte/reactivity';
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Lazy from '../components/Lazy.svelte';
  import Load from '../components/Load.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import ProblemNotice from '../components/ProblemNotice.svelte';
  import Prose from '../components/Prose.svelte';
  import Status from '../components/Status.svelte';
  import Tabs from '../components/Tabs.svelte';
  import Time from '../components/Time.svelte';
  import { withQuery } from '../lib/api';
  import { plural, shellQuote, shortID } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import { jobURL, router } from '../lib/router.svelte';
  import type { JobOverview, ProblemList } from '../lib/schema';
  import Commit from './job/Commit.svelte';
  import Deployment from './job/Deployment.svelte';
  import FailedUpdateNotice from './job/FailedUpdateNotice.svelte';
  import JobActions from './job/JobActions.svelte';
  import JobFacts from './job/JobFacts.svelte';
  import { jobPath } from './job/paths';
  import { jobTone, repeatsFailedUpdate } from './job/states';
  import { tabsOf } from './job/tabs';
  import MaintenanceButton from './routes/MaintenanceButton.svelte';

  let { name, tab }: { name: string; tab: string } = $props();

  const overview = watch<JobOverview>(() => jobPath(name, 'overview'));
  const job = $derived(overview.data);
  const list = watch<ProblemList>(() => withQuery('/v1/problems', { job: name }));
  // These kinds have notices of their own below, with a button or with every refused call.
  const problems = $derived(
    list.data?.Problems.filter((p) => p.Kind !== 'maintenance' && p.Kind !== 'connection-refused') ?? [],
  );
  const launches = $derived(!!(job?.Periodic || job?.Parameterized));
  const tabs = $derived(tabsOf(launches));
  const current = $derived(tabs.find((t) => t.path === tab) ?? tabs[0]);
  const load = $derived(current.load);
  // On a phone, buttons and notices would push a tab's content off the screen, so only the first tab has them.
  const phone = new MediaQuery('max-width: 720px');
  const compact = $derived(phone.current && !!current.path);

  const awaitsRevert = $derived(!!job?.FailedUpdate && !job.FailedUpdate.RolledBackTo);
  // The other tabs need the space.
  const shown = $derived(
    current.path ? problems.filter((p) => !job || !repeatsFailedUpdate(job, p)).slice(0, 1) : problems,
  );
  const firstOwn = $derived(shown.findIndex((p) => p.Object === 'job'));
  const allocation = $derived(tab === 'logs' ? router.param('allocation') : '');
  const subject = $derived(allocation ? `-alloc ${shellQuote(shortID(allocation))}` : shellQuote(name));

  const failing = $derived(
    job?.Status === 'update-failed' ||
      job?.Tasks.some(({ States }) => States.failed || States.failing || States.unhealthy),
  );
  const parent = $derived(
    job?.Parent ? { label: job.Parent, href: jobURL(job.Parent) } : { label: 'Jobs', href: '/ui/jobs' },
  );
</script>

{#snippet nextStep()}
  {#if job?.LastRun}
    <a class="button small" href={jobURL(job.LastRun.Name)}>Open the last run</a>
  {:else if failing}
    {#if tab !== 'logs' && !awaitsRevert}<a class="button small" href={jobURL(name, 'logs')}>Show the logs</a>{/if}
  {:else if tab !== 'why' && (job?.Counts.Queued || job?.Status === 'update-stuck')}
    <a class="button small" href={jobURL(name, 'why')}>See why</a>
  {/if}
{/snippet}

<Page title={name} {parent} command={job && `cube ${current.command} ${subject}`}>
  {#snippet badge()}
    {#if job}<Status status={job.Status} tone={jobTone(job)} pill />{/if}
    {#if job?.FailedUpdate?.RolledBackTo}<Status status="update rolled back" tone="warning" pill />{/if}
    {#if job?.Status === 'running' && job.Deployment?.Status === 'failed'}
      <Status status="last deployment failed" tone="error" pill />
    {/if}
  {/snippet}
  {#snippet subtitle()}
    {#if job && !compact}
      {job.Run ? `A run of ${job.Parent}` : `Version ${job.Version} of a ${job.Periodic ? 'periodic' : job.Type} job`},
      submitted <Time at={job.SubmittedAt} />
      {#if job.SubmittedBy}by {job.SubmittedBy}{/if}
      {#if job.Commit}· <Commit commit={job.Commit} />{/if}
    {/if}
  {/snippet}
  {#snippet actions()}
    {#if job && !compact}<JobActions {job} />{/if}
  {/snippet}

  {#if overview.error?.code === 'not_found'}
    <Card>
      <Empty title="This job doesn't exist" icon="search">
        <p>It may have been purged, or the name may be misspelled.</p>
        <a class="button" href="/ui/jobs">Show all jobs</a>
      </Empty>
    </Card>
  {:else}
    <Load of={overview}>
      {#snippet children(job)}
        <Tabs
          label="Job"
          tabs={tabs.map((t) => ({ label: t.label, key: t.key, href: jobURL(name, t.path), current: t === current }))}
        />
        <!-- The live logs lack the crash, so they need the notice on a phone too. -->
        {#if job.FailedUpdate && (!compact || (tab === 'logs' && !allocation))}
          <FailedUpdateNotice {job} update={job.FailedUpdate} />
        {/if}
        {#if !compact}
          {#each shown as problem, i (problem.ID)}
            <ProblemNotice
              {problem}
              page={{ Object: 'job', Name: name }}
              brief={!!current.path}
              actions={i === firstOwn ? nextStep : undefined}
            />
          {/each}
          {#if list.data?.More && !current.path}
            <Notice tone="warning">
              {plural(list.data.More, 'more problem')}. Run <code>cube operator doctor</code>.
            </Notice>
          {/if}
          {#each job.Maintenance ?? [] as { Host, Since, By } (Host)}
            <Notice tone="warning">
              <strong>{Host} is in maintenance.</strong> Started <Time at={Since} />{By && ` by ${By}`}.
              {#snippet actions()}<MaintenanceButton job={name} host={Host} on />{/snippet}
            </Notice>
          {/each}
          {#each job.Warnings ?? [] as warning}<Notice tone="warning"><Prose text={warning.Summary} /></Notice>{/each}
          {#each job.Refusals ?? [] as { Summary, Fix, Incoming }}
            <Notice tone={Incoming ? 'info' : 'warning'}><Prose text="{Summary}: {Fix}" /></Notice>
          {/each}
        {/if}
        {#if !current.path}
          <Card flush>
            <JobFacts {job} />
            {#if job.Deployment && !job.Stopped && job.Deployment.Status !== 'successful'}
              <Deployment {job} deployment={job.Deployment} />
            {/if}
          </Card>
        {/if}
        <Lazy {load} {name} {job} />
      {/snippet}
    </Load>
  {/if}
</Page>
