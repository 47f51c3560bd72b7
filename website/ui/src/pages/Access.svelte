<!-- Who may do what. A browser can't hand out access, which would outlast its own token. -->
<script lang="ts">
  import Action from '../components/Action.svelte';
  import Empty from '../components/Empty.svelte';
  import HowTo from '../components/HowTo.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Tabs from '../components/Tabs.svelte';
  import Time from '../components/Time.svelte';
  import { post, segment, withQuery } from '../lib/api';
  import { shellQuote, shortID } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import { access } from '../lib/access.svelte';
  import type { Grant, Token } from '../lib/schema';

  const showTokens = $derived(router.param('tab') === 'tokens');
  const grants = watch<Grant[]>(() => (showTokens ? undefined : '/v1/access/grants'));
  const tokens = watch<Token[]>(() => (showTokens ? '/v1/access/tokens' : undefined));

  function rolesOf({ Owner, Offer, Grants = [] }: Token): string {
    const roles = Grants.concat(Offer ?? []).map((g) => (g.Namespace ? `${g.Role} in ${g.Namespace}` : g.Role));
    return Owner ? 'admin' : roles.join(', ') || 'no role';
  }

  const revoke = ({ ID, Name }: Token) =>
    post(`/v1/access/tokens/${segment(ID)}/revoke`).then(() => `Revoked the token of ${Name}`);
</script>

<Page title="Access" command={showTokens ? 'cube token list' : 'cube access list'}>
  {#snippet subtitle()}Who may do what. Root on a server is always an administrator.{/snippet}
  {#snippet actions()}
    <HowTo label="Invite a person" command="cube access invite alice -role developer">
      For safety, a browser can't hand out access. Run this in a terminal, with the role viewer, developer, operator or
      admin:
    </HowTo>
    <HowTo label="Create a token" command="cube token create deploy -role ci">
      For safety, a browser can't create tokens. Run this in a terminal:
    </HowTo>
  {/snippet}
  <Tabs
    label="Access"
    tabs={[
      { label: 'Roles', href: '/ui/access', current: !showTokens },
      { label: 'Tokens', href: '/ui/access?tab=tokens', current: showTokens },
    ]}
  />
  {#if showTokens}
    <Load of={tokens}>
      {#snippet children(rows)}
        <List
          label="Tokens"
          headers={['Holder', 'Kind', 'Roles', 'Created', 'Expires', '']}
          {rows}
          keyOf={(t) => `${t.Name} ${t.Kind} ${t.ID}`}
        >
          {#snippet cells(token)}
            <th scope="row">
              {token.Name}
              {#if token.ID === access.caller?.TokenID}<span class="tag">this browser</span>{/if}
              {#if token.Unverified}<div class="note">unverified: {token.Unverified.join(', ')}</div>{/if}
              <div class="note"><code>{shortID(token.ID)}</code></div>
            </th>
            <td>{token.Kind}</td>
            <td>{rolesOf(token)}</td>
            <td data-label="Created"><Time at={token.CreatedAt} /> <span class="muted">by {token.CreatedBy}</span></td>
            <td data-label="Expires"><Time at={token.Expires} /></td>
            <td class="number wide">
              <Action
                label="Revoke"
                title="Revoke this token of {token.Name}?"
                look="small danger"
                needs="access"
                run={() => revoke(token)}
              >
                <p>It stops working at once, and so do the browsers that signed in with it. This can't be undone.</p>
              </Action>
            </td>
          {/snippet}
          {#snippet empty()}<Empty title="No tokens" icon="user" />{/snippet}
        </List>
      {/snippet}
    </Load>
  {:else}
    <Load of={grants}>
      {#snippet children(rows)}
        <List
          label="Roles"
          headers={['Who', 'Role', 'Namespace', 'Granted', 'Expires', '']}
          {rows}
          keyOf={(g) => `${g.Who} ${g.Role} ${g.Namespace ?? ''} ${g.Subject}`}
        >
          {#snippet cells({ Who, Role, Namespace, At, By, Expires })}
            <th scope="row">{Who}</th>
            <td>{Role}</td>
            <td data-label="Namespace">{Namespace ?? 'all'}</td>
            <td data-label="Granted"><Time at={At} /> <span class="muted">by {By}</span></td>
            <td data-label="Expires"><Time at={Expires} /></td>
            <td class="number wide nowrap">
              <a class="button small" href={withQuery('/ui/audit', { who: Who })}>Activity</a>
              <HowTo
                label="Revoke"
                look="small"
                command="cube access revoke {shellQuote(Who)} {Role}{Namespace ? ` -namespace ${Namespace}` : ''}"
              >
                Roles are changed in a terminal. To sign someone out right now, revoke their tokens on the Tokens tab.
              </HowTo>
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title="Nobody else has access" icon="user">
              <p>Invite a colleague, or create a token for your CI pipeline.</p>
            </Empty>
          {/snippet}
        </List>
      {/snippet}
    </Load>
  {/if}
</Page>
