<!-- Who did what. A query reads files on every server, so the page doesn't watch it. -->
<script lang="ts">
  import Action from '../components/Action.svelte';
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Notice from '../components/Notice.svelte';
  import Page from '../components/Page.svelte';
  import Prose from '../components/Prose.svelte';
  import Result from '../components/Result.svelte';
  import Status from '../components/Status.svelte';
  import { get, slowRequest, withQuery } from '../lib/api';
  import { compute } from '../lib/compute.svelte';
  import { dateAndTime, sentence, shellQuote } from '../lib/format';
  import { router } from '../lib/router.svelte';
  import Pager, { pageOffset } from '../components/Pager.svelte';
  import type { AuditPage, AuditVerification } from '../lib/schema';
  import { setFilter } from './job/paths';
  import SearchField from './job/SearchField.svelte';

  const size = 50;
  const tones = { ok: 'ok', allowed: 'ok', failed: 'warning', denied: 'error' } as const;
  const verdicts = { intact: 'ok', unchecked: 'warning', damaged: 'error' } as const;

  const filter = $derived(
    ['who', 'action', 'object', 'result', 'until']
      .map((key) => [key, router.param(key).trim()])
      .filter(([, value]) => value),
  );
  const path = $derived(withQuery('/v1/audit', { ...Object.fromEntries(filter), limit: 10 * size }));
  const log = compute<AuditPage>((signal) => get(path, signal), { everyMs: 15_000 });
  const command = $derived(['cube audit', ...filter.map(([key, value]) => `-${key} ${shellQuote(value)}`)].join(' '));

  let verification = $state.raw<AuditVerification>();
  async function verify() {
    verification = JSON.parse(await slowRequest('GET', '/v1/audit/verify'));
    return 'The check is done';
  }
</script>

<Page title="Audit log" {command}>
  {#snippet subtitle()}Every change and every denied request, newest first.{/snippet}
  {#snippet actions()}
    <Action label="Check for tampering" needs="audit" run={verify} />
    <button onclick={log.refresh}>Refresh</button>
  {/snippet}
  {#each verification?.Servers ?? [] as { Server, Status, Problem }}
    <Notice tone={verdicts[Status]}>The log on {Server} is {Status}{Problem ? `: ${Problem}` : '.'}</Notice>
  {/each}
  <div class="filters row" role="search" aria-label="Filter entries">
    <SearchField label="Who" param="who" />
    <SearchField label="Action" param="action" />
    <SearchField label="Object" param="object" />
    <select aria-label="Result" bind:value={() => router.param('result'), (result) => setFilter({ result })}>
      <option value="">All results</option>
      {#each Object.keys(tones) as result}<option>{result}</option>{/each}
    </select>
    {#if filter.length > 0}<a class="button quiet" href={router.path}>Clear filters</a>{/if}
  </div>
  <Result of={log}>
    {#snippet children({ Entries, More, Warnings = [] })}
      {#each Warnings as warning}<Notice tone="warning"><Prose text={sentence(warning)} /></Notice>{/each}
      {#if Entries?.length}
        <Card flush>
          <table aria-label="Audit log">
            <thead><tr><th>Time</th><th>Who</th><th>Action</th><th>Result</th></tr></thead>
            <tbody>
              {#each Entries.toReversed().slice(pageOffset(size), pageOffset(size) + size) as entry}
                <tr>
                  <td class="muted nowrap">{dateAndTime(entry.At)}</td>
                  <td>
                    {entry.Who ?? 'unknown'}
                    {#if entry.From}<span class="note">from {entry.From}</span>{/if}
                  </td>
                  <td class="action wide">
                    <strong>{entry.Action}</strong>
                    {entry.Object}
                    <div class="note">{entry.Detail}</div>
                  </td>
                  <td>
                    <Status
                      tone={tones[entry.Result]}
                      status={(entry.Count ?? 1) > 1 ? `${entry.Result} ${entry.Count} times` : entry.Result}
                    />
                  </td>
                </tr>
              {/each}
            </tbody>
          </table>
          <Pager total={Entries.length} {size} />
        </Card>
        {#if More && pageOffset(size) + size >= Entries.length}
          <div><a class="button" href={router.with({ until: Entries[0].At, page: '' })}>Show older entries</a></div>
        {/if}
      {:else}
        <Card>
          <Empty title="No matching entries" icon="search">
            <p>Enter a whole name, and an action such as <code>job</code> or <code>secret.set</code>.</p>
          </Empty>
        </Card>
      {/if}
    {/snippet}
  </Result>
</Page>

<style>
  .action {
    width: 50%;
    overflow-wrap: anywhere;
  }
  @media (max-width: 720px) {
    .filters > :global(*) {
      flex: 1 1 140px;
      min-width: 0;
    }
  }
</style>
