<!-- Secrets and the jobs that use them. The UI never requests a value. -->
<script lang="ts">
  import Action from '../components/Action.svelte';
  import Empty from '../components/Empty.svelte';
  import JobLinks from '../components/JobLinks.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Status from '../components/Status.svelte';
  import Time from '../components/Time.svelte';
  import { post, request } from '../lib/api';
  import { dateAndTime } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import type { Secret, SecretChange, SecretRevert } from '../lib/schema';
  import { describe, secretPath, usersOf } from './secrets/secret';
  import SetSecret from './secrets/SetSecret.svelte';

  const secrets = watch<Secret[]>(() => '/v1/secrets');
  let target = $state(0);

  const revert = async (name: string) =>
    describe(await post<SecretChange, SecretRevert>(`${secretPath(name)}/revert`, { To: target }));
  const remove = (name: string) => request('DELETE', secretPath(name)).then(() => `Deleted ${name}`);
</script>

<Page title="Secrets" command="cube secret list">
  {#snippet subtitle()}Passwords and keys for your tasks. Their values are never shown here.{/snippet}
  {#snippet actions()}{#if secrets.data}<SetSecret existing={secrets.data} />{/if}{/snippet}
  <Load of={secrets}>
    {#snippet children(rows)}
      <List label="Secrets" headers={['Secret', 'Version', 'Set', 'Used by', '']} {rows} keyOf={(s) => s.Name}>
        {#snippet cells(secret)}
          {const name = $derived(secret.Name)}
          {const current = $derived(secret.Versions[0])}
          {const earlier = $derived(secret.Versions.slice(1).filter((v) => !v.Lost))}
          <th scope="row">
            {name}
            {#if current.Lost}<Status pill tone="error" status="lost: set it again" />{/if}
          </th>
          <td data-label="Version">{current.Version}</td>
          <td data-label="Set"><Time at={current.SetAt} /> <span class="muted">by {current.SetBy}</span></td>
          <td data-label="Used by"><JobLinks jobs={usersOf(secret)} /></td>
          <td class="number wide nowrap">
            <SetSecret {secret} />
            <Action
              label="Revert"
              title="Revert {name}"
              look="small"
              needs="secret-write"
              job={name}
              disabled={earlier.length ? '' : 'There is no earlier version'}
              onopen={() => (target = earlier[0].Version)}
              run={() => revert(name)}
            >
              <label class="field">
                Go back to
                <select bind:value={target}>
                  {#each earlier as v (v.Version)}<option value={v.Version}>
                      Version {v.Version}, {dateAndTime(v.SetAt)}, by {v.SetBy}
                    </option>{/each}
                </select>
              </label>
              <p>Cube rolls out that value to the jobs that use the secret.</p>
            </Action>
            <Action
              label="Delete"
              title="Delete {name}?"
              look="small danger"
              needs="secret-write"
              job={name}
              run={() => remove(name)}
            >
              <p>This deletes all of its versions, and can't be undone.</p>
            </Action>
          </td>
        {/snippet}
        {#snippet empty()}
          <Empty title="No secrets yet">
            <p>Add one, then use it in a task file as <code>secret("name")</code>.</p>
            <a class="button" href="/docs/secrets">Read about secrets</a>
          </Empty>
        {/snippet}
      </List>
    {/snippet}
  </Load>
</Page>
