<!-- A volume on each node that has it, and its backups, which outlive it. -->
<script lang="ts">
  import Action from '../components/Action.svelte';
  import Card from '../components/Card.svelte';
  import Failure from '../components/Failure.svelte';
  import HowTo from '../components/HowTo.svelte';
  import JobLinks from '../components/JobLinks.svelte';
  import Load from '../components/Load.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import Prose from '../components/Prose.svelte';
  import Status from '../components/Status.svelte';
  import Time from '../components/Time.svelte';
  import { segment, slowRequest, withQuery } from '../lib/api';
  import { bytes, dateAndTime, interval, plural, sentence } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import type { BackupUpdate, VolumeView } from '../lib/schema';
  import { argumentsFor, fullName, isDeleted, jobsOf, ownerOf, sizeOf, statusOf } from './volumes/volume';
  import VolumeBackups from './volumes/VolumeBackups.svelte';

  let { name }: { name: string } = $props();

  const maxCopies = 12;
  const title = $derived(name.split(':').at(-1)!);
  const volumes = watch<VolumeView[]>(() => withQuery('/v1/volumes', { prefix: title }));
  const copies = $derived(volumes.data?.filter((v) => fullName(v) === name) ?? []);

  let working = $state('');
  let error = $state<Error>();
  let finished = $state(0);
  const changed = $derived([finished, ...copies.flatMap((v) => [v.LastBackup?.At, v.BackupFault])].join());

  let backups = $state<{ isEmpty(): boolean }>();
  const notBackedUp = $derived.by(() => {
    if (copies.every(isDeleted)) return 'No node has this volume';
    return copies.some((v) => v.Backups && v.LastBackup?.State !== 'off') ? '' : 'Backups are off for this volume';
  });

  /** The response has a line for each step, and only the last one says whether the work has succeeded. */
  async function work(route: string, what: string, success: string) {
    working = what;
    error = undefined;
    try {
      const lines = await slowRequest('POST', `/v1/volumes/${segment(name)}/${route}`, {});
      const last: BackupUpdate = JSON.parse(lines.trim().split('\n').at(-1)!);
      if (last.Error || !last.Done) throw new Error(last.Error?.Message ?? 'the connection was lost');
      return success;
    } catch (e) {
      error = e as Error;
      return `${what} failed`;
    } finally {
      working = '';
      finished++;
    }
  }
</script>

<Page {title} parent={{ label: 'Volumes', href: '/ui/volumes' }} command="cube volume backup list {argumentsFor(name)}">
  {#snippet actions()}
    <Action
      label="Verify backups"
      needs="run"
      job={name}
      disabled={working || (backups?.isEmpty() ? 'There are no backups' : '')}
      run={() => work('backups/verify', 'Verifying the backups', 'The backups are intact')}
    />
    <Action
      label="Back up now"
      needs="run"
      job={name}
      disabled={working || notBackedUp}
      run={() => work('backups', 'Backing up', `Backed up ${title}`)}
    />
  {/snippet}
  {#if working}<div role="status"><Notice>{working}. Keep this tab open until it is done.</Notice></div>{/if}
  {#if error}<Failure {error} />{/if}
  <Load of={volumes}>
    {#each copies.flatMap((volume) => volume.Problem ?? []).slice(0, maxCopies) as problem}
      <Notice tone={problem.Severity}>
        <strong>{problem.Summary}.</strong>
        <Prose text="{problem.Reason} {problem.Hint}" />
      </Notice>
    {/each}
    <div class="columns">
      {#each copies.slice(0, maxCopies) as volume (volume.NodeID)}
        <Card title="On {volume.NodeName}">
          {#snippet actions()}<Status {...statusOf(volume)} />{/snippet}
          <dl class="facts">
            <dt>Owner</dt>
            <dd><JobLinks jobs={ownerOf(volume)} /></dd>
            {#if volume.State}
              <dt>Copy</dt>
              <dd>{volume.State}</dd>
            {/if}
            {#if !isDeleted(volume)}<dt>Used by</dt>
              <dd><JobLinks jobs={jobsOf(volume)} /></dd>
              <dt>Size</dt>
              <dd>{sizeOf(volume)}</dd>
              <dt>Path</dt>
              <dd class="mono">{volume.Path}</dd>
              {#if volume.Standby}
                <dt>Standby</dt>
                <dd>{volume.Standby.Text}</dd>
              {/if}
              <dt>Backups</dt>
              <dd class="stack tight">
                {#if volume.BackupFault}<Status tone="error" status={volume.BackupFault} />{/if}
                {#each volume.Backups ?? [] as store}
                  {const problem = $derived(store.Damage ?? store.Error ?? store.Log?.Error)}
                  <p>{store.Every ? `Every ${interval(store.Every)}` : 'Only on request,'} to {store.To}</p>
                  {#if store.Log?.Unknown}
                    <p>The database's log isn't stored while the cluster has no leader</p>
                  {:else if store.Log?.Since}
                    <p>
                      The database's log covers {dateAndTime(store.Log.Since)} to
                      {store.Log.Until ? dateAndTime(store.Log.Until) : 'the last seconds'}
                    </p>
                  {:else if store.Log}
                    <p>The database's log is not protected yet</p>
                  {/if}
                  {#if problem}<Notice tone="error"><Prose text={sentence(problem)} /></Notice>{/if}
                {:else}
                  Off
                {/each}
              </dd>
            {/if}
            {#if volume.Trash}
              <dt>Trash</dt>
              <dd class="stack tight">
                {#each volume.Trash as copy (copy.ID)}
                  <div class="row apart">
                    <span>
                      {copy.Move ? 'Replaced' : 'Deleted'}
                      <Time at={copy.At} />{copy.Size ? ` (${bytes(copy.Size)})` : ''}, expires <Time at={copy.Until} />
                    </span>
                    <HowTo
                      label="Recover"
                      look="small"
                      command="cube volume recover {argumentsFor(name)} {copy.ID.slice(0, 8)}"
                    >
                      Run this in a terminal. If the volume has data now, that goes to the trash in turn.
                    </HowTo>
                  </div>
                {/each}
              </dd>
            {/if}
          </dl>
        </Card>
      {:else}
        <Notice>No node has this volume.</Notice>
      {/each}
    </div>
    {#if copies.length > maxCopies}
      <a href={withQuery('/ui/volumes', { search: title })}>Show it on all {plural(copies.length, 'node')}</a>
    {/if}
    <h2>Backups</h2>
    <VolumeBackups bind:this={backups} volume={name} {changed} />
  </Load>
</Page>
