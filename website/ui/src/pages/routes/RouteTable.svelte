<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import Prose from '../../components/Prose.svelte';
  import Time from '../../components/Time.svelte';
  import { now } from '../../lib/clock';
  import { interval, sentence } from '../../lib/format';
  import type { Route, RouteView } from '../../lib/schema';
  import Backend from './Backend.svelte';
  import MaintenanceButton from './MaintenanceButton.svelte';

  let { routes }: { routes: RouteView[] } = $props();

  const optionsOf = (r: Route) =>
    [
      r.Auth && 'sign-in',
      r.Password && 'password',
      r.From && `only from ${r.From.length > 1 ? `${r.From.length} networks` : r.From[0]}`,
      r.RateLimit && `limit ${r.RateLimit}`,
      r.Timeout && `timeout ${interval(r.Timeout)}`,
      r.Protocol && `${r.Protocol} backend`,
      r.Sticky && 'sticky',
      r.Compress && 'compressed',
      r.AccessLog && 'access log',
    ].filter(Boolean);
</script>

<table aria-label="Routes">
  <thead>
    <tr>
      <th>Route</th><th>Job</th><th>Instances</th><th>Certificate</th><th>
        <span class="visually-hidden">Actions</span>
      </th>
    </tr>
  </thead>
  <tbody>
    {#each routes as route (`${route.Name} ${route.Job} ${route.Task}`)}
      {const certificate = $derived(route.Certificate)}
      <tr data-row>
        <th scope="row">
          {#if /^https?:\/\/[^*]/.test(route.URL ?? '')}
            <a href={route.URL} target="_blank" rel="noopener noreferrer">
              {route.Name}
              <Icon name="external" size={12} />
            </a>
          {:else}
            {route.Name}
          {/if}
          {#if route.Problem}
            <p class="problem small"><Prose text={sentence(route.Problem)} /></p>
          {:else}
            <p class="muted small">{route.URL}</p>
          {/if}
          {#if route.Route}<div class="row">
              {#each optionsOf(route.Route) as option}<span class="tag">{option}</span>{/each}
            </div>{/if}
        </th>
        <Backend of={route} redirect={route.Route?.Redirect} />
        <td class="wide">
          {#if certificate?.NotAfter}
            {certificate.Name ?? certificate.Issuer},
            {Date.parse(certificate.NotAfter) > now() ? 'expires' : 'expired'}
            <Time at={certificate.NotAfter} />
          {:else if route.Route}
            {certificate ? 'No certificate' : 'TLS is off'}
          {/if}
          {#if certificate?.Message}<p class="muted small"><Prose text={sentence(certificate.Message)} /></p>{/if}
        </td>
        <td class="number">
          {#if route.Route && route.Job}<MaintenanceButton
              job={route.Job}
              host={route.Route.Host}
              on={!!route.Maintenance}
            />{/if}
        </td>
      </tr>
    {/each}
  </tbody>
</table>

<style>
  tbody :global(:is(th, td)) {
    vertical-align: baseline;
  }
  p {
    max-width: 48ch;
    font-weight: 400;
  }
  .problem {
    color: var(--warning);
  }
  @media (max-width: 720px) {
    th {
      flex-basis: 100%;
    }
  }
</style>
