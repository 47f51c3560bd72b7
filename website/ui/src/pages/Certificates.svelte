<!-- The certificate of each route's host, and the certificates that users have uploaded. -->
<script lang="ts">
  import Action from '../components/Action.svelte';
  import Empty from '../components/Empty.svelte';
  import HowTo from '../components/HowTo.svelte';
  import List from '../components/List.svelte';
  import Load from '../components/Load.svelte';
  import Page from '../components/Page.svelte';
  import Prose from '../components/Prose.svelte';
  import Status from '../components/Status.svelte';
  import Tabs from '../components/Tabs.svelte';
  import Time from '../components/Time.svelte';
  import { post, segment } from '../lib/api';
  import { now } from '../lib/clock';
  import { sentence } from '../lib/format';
  import { watch } from '../lib/live.svelte';
  import { router } from '../lib/router.svelte';
  import { namespaceWith } from '../lib/access.svelte';
  import type { Certificate, CertificateStatus, RouteView } from '../lib/schema';
  import type { Tone } from '../lib/tone';

  const custom = $derived(router.param('tab') === 'custom');
  const routes = watch<RouteView[]>(() => (custom ? undefined : '/v1/routes'));
  const uploaded = watch<Certificate[]>(() => (custom ? '/v1/certificates' : undefined));
  const tabs = $derived([
    { label: 'Hosts', href: '/ui/certificates', current: !custom },
    { label: 'Your own', href: '/ui/certificates?tab=custom', current: custom },
  ]);

  const hostOf = (route: RouteView) => route.Name.split('/')[0];
  const onePerHost = (all: RouteView[]) => [
    ...new Map(all.filter((r) => r.Certificate).map((r) => [hostOf(r), r])).values(),
  ];

  function statusOf({ NotAfter, Message, NextAttempt }: CertificateStatus): { status: string; tone: Tone } {
    if (!NotAfter) return NextAttempt ? { status: 'missing', tone: 'error' } : { status: 'none', tone: 'idle' };
    if (Date.parse(NotAfter) < now()) return { status: 'expired', tone: 'error' };
    return { status: 'valid', tone: Message ? 'warning' : 'ok' };
  }

  const send = (name: string, action: string, done: string) =>
    post(`/v1/certificates/${segment(name)}/${action}`).then(() => done);
</script>

{#snippet facts(name: string, certificate: CertificateStatus)}
  <th scope="row">
    {name}
    {#if certificate.Message}<p class="note"><Prose text={sentence(certificate.Message)} /></p>{/if}
  </th>
  <td><Status {...statusOf(certificate)} /></td>
  <td>{certificate.Issuer}</td>
  <td data-label={certificate.NotAfter && 'Expires'}>
    {#if certificate.NotAfter}<Time at={certificate.NotAfter} />{/if}
  </td>
{/snippet}

<Page title="Certificates" command={custom ? 'cube certificate list' : 'cube route'}>
  {#snippet subtitle()}Cube gets and renews a certificate for each route with a public host name.{/snippet}
  {#snippet actions()}
    <HowTo label="Add your own" command="cube certificate set shop -cert fullchain.pem -key privkey.pem">
      Upload the files in a terminal, then add <code>tls = "shop"</code> to the route.
    </HowTo>
  {/snippet}
  {#if namespaceWith('secret-use')}<Tabs label="Certificates" {tabs} />{/if}
  {#if custom}
    <Load of={uploaded}>
      {#snippet children(rows)}
        <List
          label="Certificates"
          headers={['Name', 'Status', 'Issuer', 'Expires', 'Valid for', '']}
          {rows}
          keyOf={(c) => `${c.Name} ${c.Hosts}`}
        >
          {#snippet cells({ Name, Hosts, UsedBy, Problem, ...certificate })}
            {@render facts(Name, { ...certificate, Message: Problem })}
            <td data-label="Valid for">{Hosts?.join(', ')}</td>
            <td class="number wide">
              <Action
                label="Delete"
                title="Delete {Name}?"
                look="small danger"
                needs="secret-write"
                job={Name}
                disabled={UsedBy && `It is used by ${UsedBy.join(', ')}`}
                run={() => send(Name, 'delete', `Deleted ${Name}`)}
              >
                <p>This deletes the certificate and its key, and can't be undone.</p>
              </Action>
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title="No certificates of your own">
              <p>You only need one for a host that can't get an automatic certificate.</p>
            </Empty>
          {/snippet}
        </List>
      {/snippet}
    </Load>
  {:else}
    <Load of={routes}>
      {#snippet children(all)}
        <List
          label="Hosts"
          headers={['Host', 'Status', 'Issuer', 'Expires', 'Renewal', '']}
          rows={onePerHost(all)}
          keyOf={hostOf}
        >
          {#snippet cells(route)}
            {const host = $derived(hostOf(route))}
            {const certificate = $derived(route.Certificate!)}
            {const next = $derived(certificate.NextAttempt ?? certificate.RenewAt)}
            {@render facts(host, certificate)}
            <td data-label={(certificate.Name || next) && 'Renewal'}>
              {#if certificate.Name}by hand, as {certificate.Name}{:else if next}<Time at={next} />{/if}
            </td>
            <td class="number wide">
              {#if next && !certificate.Name}
                <Action
                  label="Renew"
                  title="Request a certificate for {host} now?"
                  look="small"
                  needs="run"
                  job={route.Job}
                  run={() => send(host, 'renew', `Requested a certificate for ${host}`)}
                >
                  <p>Certificate authorities limit how often you can do this.</p>
                </Action>
              {/if}
            </td>
          {/snippet}
          {#snippet empty()}
            <Empty title="No hosts yet" icon="external">
              <p>Add <code>{'route "example.com" {}'}</code> to a task, and point the name at your edge nodes.</p>
              <a class="button" href="/docs/https">Read about HTTPS</a>
            </Empty>
          {/snippet}
        </List>
      {/snippet}
    </Load>
  {/if}
</Page>
