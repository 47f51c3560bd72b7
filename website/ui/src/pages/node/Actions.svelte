<!-- The buttons that drain a node and change its eligibility. -->
<script lang="ts">
  import Action from '../../components/Action.svelte';
  import { post } from '../../lib/api';
  import type { DrainRequest, EligibilityBody, NodeView } from '../../lib/schema';
  import Prediction from './Prediction.svelte';

  let { node }: { node: NodeView } = $props();

  const minute = 60e9; // the API counts durations in nanoseconds
  const deadlines: [number, string][] = [
    [10 * minute, 'After 10 minutes'],
    [60 * minute, 'After 1 hour'],
    [24 * 60 * minute, 'After 24 hours'],
    [0, 'Immediately, without waiting for replacements'],
  ];
  const defaults = { deadline: 60 * minute, reason: '', ignoreSystem: false };
  let form = $state({ ...defaults });
  const reset = () => (form = { ...defaults });

  const path = $derived(`/v1/nodes/${node.ID}`);
  const draining = $derived(!!node.Drain && node.Drain.Stage !== 'complete');

  async function drain() {
    const { deadline, reason, ignoreSystem } = form;
    await post<unknown, DrainRequest>(`${path}/drain`, {
      Deadline: deadline,
      Force: !deadline,
      Message: reason,
      IgnoreSystem: ignoreSystem,
    });
    return `Draining ${node.Name}`;
  }

  async function cancelDrain() {
    await post(`${path}/drain/cancel`);
    return `Cancelled the drain. ${node.Name} is eligible again.`;
  }

  async function setEligible(eligible: boolean) {
    await post<unknown, EligibilityBody>(`${path}/eligibility`, {
      Eligible: eligible,
      Reason: eligible ? '' : form.reason,
    });
    return `${node.Name} is ${eligible ? 'eligible' : 'ineligible'}`;
  }
</script>

{#snippet reason()}
  <label class="field">Reason (optional)<input maxlength="256" bind:value={form.reason} /></label>
{/snippet}

{#snippet ineligibleForm()}
  <p>No new instances will be placed on this node. Existing instances keep running.</p>
  {@render reason()}
{/snippet}

{#snippet drainForm()}
  <p>Instances move to other nodes, a few at a time. The node then stays ineligible until you mark it as eligible.</p>
  <Prediction change="drain" {node} />
  <label class="field">
    Stop any remaining instances
    <select bind:value={form.deadline}>
      {#each deadlines as [value, text]}<option {value}>{text}</option>{/each}
    </select>
  </label>
  {@render reason()}
  <label><input type="checkbox" bind:checked={form.ignoreSystem} />Keep system jobs running</label>
{/snippet}

<!-- Each button changes its label instead of being replaced, so that it keeps the focus. -->
<Action
  label={node.Ineligible ? 'Mark eligible' : 'Mark ineligible'}
  title="Mark {node.Name} ineligible?"
  needs="node"
  disabled={draining ? 'Cancel the drain first' : ''}
  onopen={reset}
  run={node.Ineligible ? () => setEligible(true) : () => setEligible(false)}
  children={node.Ineligible ? undefined : ineligibleForm}
/>
<Action
  label={draining ? 'Cancel drain' : 'Drain'}
  title="Drain {node.Name}?"
  needs="node"
  disabled={node.Status === 'down' && !draining ? 'The node is down' : ''}
  onopen={reset}
  run={draining ? cancelDrain : drain}
  children={draining ? undefined : drainForm}
/>
