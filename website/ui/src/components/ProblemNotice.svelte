<!-- An entry of the cluster's list of problems, on the page of a job or a node that it concerns. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import { number, sentence } from '../lib/format';
  import { problemURL } from '../lib/router.svelte';
  import type { Problem } from '../lib/schema';
  import Notice from './Notice.svelte';
  import Prose from './Prose.svelte';
  import Reason from './Reason.svelte';

  /** `page` is the subject of the page, which needs no mention. `brief` leaves out the fix and the consequences. */
  let {
    problem,
    page,
    brief = false,
    actions,
  }: { problem: Problem; page: Pick<Problem, 'Object' | 'Name'>; brief?: boolean; actions?: Snippet } = $props();
</script>

{#snippet subject(p: Problem)}
  {#if p.Name && (p.Object !== page.Object || p.Name !== page.Name)}
    {sentence(p.Object)} <a href={problemURL(p)}>{p.Name}</a>:
  {/if}
{/snippet}

<Notice tone={problem.Severity} {actions}>
  <p>
    <strong>{@render subject(problem)} {problem.Summary}. {problem.Impact}</strong>
    <Reason text={problem.Reason} />
  </p>
  {#if !brief}
    {#if problem.Hint}<p class="muted"><Prose text={problem.Hint} /></p>{/if}
    {#if problem.Consequences}
      <ul aria-label="Consequences">
        {#each problem.Consequences as effect}
          <li>
            {@render subject(effect)}
            {effect.Summary}.
            {#if effect.Object !== 'job'}<span class="muted"><Prose text={effect.Reason} /></span>{/if}
          </li>
        {/each}
        {#if problem.MoreConsequences}<li>And {number(problem.MoreConsequences)} more</li>{/if}
      </ul>
    {/if}
  {/if}
</Notice>

<style>
  a {
    color: inherit;
    text-decoration: underline;
  }
  ul {
    margin: var(--space-2) 0 0;
    padding-left: var(--space-4);
    overflow-wrap: anywhere;
  }
</style>
