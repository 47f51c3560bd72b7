<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Icon from '../components/Icon.svelte';
  import Page from '../components/Page.svelte';
  import Result from '../components/Result.svelte';
  import Time from '../components/Time.svelte';
  import { compute } from '../lib/compute.svelte';
  import { number } from '../lib/format';
  import { router } from '../lib/router.svelte';
  import AddAssumption from './sim/AddAssumption.svelte';
  import Outcome from './sim/Outcome.svelte';
  import { assumptionsIn, commandFor, parseScale, simulate, type Assumption } from './sim/simulation';

  const queryFor = (list: Assumption[]) => new URLSearchParams(list.map((a) => [a.kind, a.target])).toString();
  // Other parameters, such as the page of a table, must not start another simulation.
  const query = $derived(queryFor(assumptionsIn(router.params())));
  const assumptions = $derived(assumptionsIn([...new URLSearchParams(query)]));
  const simulation = compute((signal) => (assumptions.length > 0 ? simulate(assumptions, signal) : undefined));

  let form: HTMLElement;
  const show = (list: Assumption[]) => router.go(list.length > 0 ? `/ui/sim?${queryFor(list)}` : '/ui/sim');

  function add(added: Assumption) {
    if (!assumptions.some((a) => a.kind === added.kind && a.target === added.target)) show([...assumptions, added]);
  }

  function remove(index: number) {
    show(assumptions.toSpliced(index, 1));
    form.querySelector('select')?.focus();
  }

  function describe({ kind, target }: Assumption): string {
    if (kind !== 'scale') return `${target} ${kind === 'down' ? 'fails' : 'is drained'}`;
    const { name, count } = parseScale(target);
    return `${name} is scaled to ${count === undefined ? '?' : number(count)}`;
  }
</script>

<Page title="What if" command={assumptions.length > 0 ? commandFor(assumptions) : 'cube sim -help'}>
  {#snippet subtitle()}Try changes on a copy of the cluster, with the real scheduler. Nothing is applied.{/snippet}
  {#snippet actions()}
    {#if simulation.data}
      <span class="muted small">Simulated <Time at={simulation.at} /></span>
      <button aria-disabled={simulation.pending} onclick={simulation.refresh}>Simulate again</button>
    {/if}
  {/snippet}

  <Card>
    <div class="stack" bind:this={form}>
      <AddAssumption {add} />
      {#if assumptions.length > 0}
        <ul class="plain-list row" aria-label="Assumptions">
          {#each assumptions as assumption, i}
            <li>
              {describe(assumption)}
              <button aria-label="Remove: {describe(assumption)}" onclick={() => remove(i)}>
                <Icon name="close" size={12} />
              </button>
            </li>
          {/each}
        </ul>
      {/if}
    </div>
  </Card>

  {#if assumptions.length === 0}
    <Card>
      <Empty title="Would everything still fit?">
        <p>
          Add one or more changes to see which instances would move, where they would go, and which would not be placed.
          To share the result, send the link to this page.
        </p>
      </Empty>
    </Card>
  {:else}
    <div class="stack" aria-busy={simulation.pending}>
      <Result of={simulation}>
        {#snippet children(data)}<Outcome simulation={data} />{/snippet}
      </Result>
    </div>
  {/if}
</Page>

<style>
  li {
    display: flex;
    align-items: center;
    gap: var(--space-1);
    min-width: 0;
    padding: 3px 4px 3px var(--space-3);
    border-radius: 16px;
    background: var(--accent-soft);
    color: var(--accent);
    font-weight: 500;
    overflow-wrap: anywhere;
  }
  li button {
    flex: none;
    width: 24px;
    min-height: 24px;
    padding: 0;
    border: 0;
    border-radius: 50%;
    background: none;
    box-shadow: none;
    color: inherit;
  }
  li button:hover {
    background: var(--surface);
  }
  [aria-busy='true'] {
    opacity: 0.6;
    transition: opacity 0.2s 0.3s;
  }
</style>
