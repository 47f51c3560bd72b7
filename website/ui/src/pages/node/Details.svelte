<!-- What the node reports about itself. -->
<script lang="ts">
  import Card from '../../components/Card.svelte';
  import Prose from '../../components/Prose.svelte';
  import Status from '../../components/Status.svelte';
  import Time from '../../components/Time.svelte';
  import { duration, plural, sentence } from '../../lib/format';
  import type { NodeView } from '../../lib/schema';

  let { node }: { node: NodeView } = $props();

  const prefixed = (prefix: string, values?: Record<string, string> | null) =>
    Object.entries(values ?? {}).map(([key, value]) => [`${prefix}.${key}`, value]);
  // These are the names that constraints use.
  const attributes = $derived([...prefixed('meta', node.Meta), ...prefixed('attr', node.Attributes)]);
</script>

<Card title="Details">
  <div class="stack">
    <dl class="facts">
      <dt>ID</dt>
      <dd class="mono">{node.ID}</dd>
      <dt>Last contact</dt>
      <dd><Time at={node.LastContact} /></dd>
      {#if node.Load?.Uptime && node.Status !== 'down'}
        <dt>Uptime</dt>
        <dd>{duration(node.Load.Uptime / 1e6)}</dd>
        <dt>Load average</dt>
        <dd>
          {node.Load.Load1.toFixed(2)} <span class="muted">(1 min)</span>, {node.Load.Load5.toFixed(2)}
          <span class="muted">(5 min)</span>
        </dd>
      {/if}
      {#if node.Edge}
        <dt>Edge</dt>
        <dd>HTTP port {node.Edge.HTTPPort}, HTTPS port {node.Edge.HTTPSPort}</dd>
      {/if}
      <dt>Drivers</dt>
      {#each Object.entries(node.Drivers ?? {}) as [name, driver] (name)}
        <dd>
          <div class="row">
            {name}
            <span class="muted">{driver.Attributes?.version}</span>
            <Status status={driver.Healthy ? 'healthy' : driver.Detected ? 'unhealthy' : 'not available'} />
          </div>
          {#if driver.Reason}<p class="muted small"><Prose text={sentence(driver.Reason)} /></p>{/if}
        </dd>
      {:else}
        <dd class="muted">None</dd>
      {/each}
      {#if node.SharedDirectories}
        <dt>Shared directories</dt>
        {#each node.SharedDirectories as directory (directory.Name)}
          <dd>{directory.Name}{directory.Unavailable ? ' (unavailable)' : ''}</dd>
        {/each}
      {/if}
      <dt>Volumes</dt>
      {#each node.Volumes ?? [] as volume (volume.Name)}
        {const { Readers, Writers } = $derived(node.VolumeUse?.[volume.Name] ?? { Readers: 0, Writers: 0 })}
        <dd>
          <div class="row">
            {volume.Name}
            <span class="tag">
              {Readers + Writers > 0 ? `used by ${plural(Readers + Writers, 'instance')}` : 'unused'}
            </span>
          </div>
          <div class="mono muted">{volume.Path}</div>
        </dd>
      {:else}
        <dd class="muted">None</dd>
      {/each}
      {#if node.DeviceUse}
        <dt>Devices</dt>
        {#each node.DeviceUse as device (device.ID)}
          <dd>
            <div class="row">
              {device.Type}
              {device.Model}
              <span class="tag">{device.Held / 10}% reserved</span>
              {#if device.Gone}<Status status="missing" tone="error" />{/if}
            </div>
            <div class="mono muted">{device.ID}</div>
          </dd>
        {/each}
      {/if}
    </dl>
    <details>
      <summary>{plural(attributes.length, 'attribute')}</summary>
      <dl class="attributes facts small">
        {#each attributes as [key, value] (key)}
          <dt class="mono">{key}</dt>
          <dd>{value}</dd>
        {/each}
      </dl>
    </details>
  </div>
</Card>

<style>
  dd {
    grid-column: 2;
    overflow-wrap: anywhere;
  }
  details {
    padding-top: var(--space-3);
    border-top: 1px solid var(--border);
  }
  .attributes {
    margin-top: var(--space-2);
  }
</style>
