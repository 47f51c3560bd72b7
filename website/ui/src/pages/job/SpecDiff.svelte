<!-- The difference between two versions of a job, laid out like a task file. -->
<script lang="ts">
  import type { Diff } from '../../lib/schema';

  let { diff }: { diff: Diff } = $props();

  interface Line {
    kind: string;
    depth: number;
    text: string;
    forces?: boolean;
  }

  function* linesOf(block: Diff, depth: number): Generator<Line> {
    for (const { Kind, Name, Old, New, Forces } of block.Fields ?? []) {
      if (Kind !== 'added')
        yield { kind: 'removed', depth, text: `${Name} = ${Old}`, forces: Kind === 'removed' && Forces };
      if (Kind !== 'removed') yield { kind: 'added', depth, text: `${Name} = ${New}`, forces: Forces };
    }
    for (const inner of block.Blocks ?? []) {
      const label = inner.Name ? ` "${inner.Name}"` : '';
      yield { kind: inner.Kind, depth, text: `${inner.Block}${label} {`, forces: inner.Forces };
      yield* linesOf(inner, depth + 1);
      yield { kind: inner.Kind, depth, text: '}' };
    }
  }

  const signs: Record<string, string> = { added: '+', removed: '-' };
</script>

<div class="diff">
  {#each linesOf(diff, 0) as { kind, depth, text, forces }}
    <div class={['line', kind]}>
      <code>{signs[kind] ?? ''}</code>
      <code style:padding-left="{2 * depth}ch">{text}</code>
      {#if forces}<span class="muted small">replaces instances</span>{/if}
    </div>
  {/each}
</div>

<style>
  .diff {
    padding: var(--space-2) 0;
    border: 1px solid var(--border);
    border-radius: var(--radius-small);
    color: var(--muted);
  }
  .line {
    display: flex;
    flex-wrap: wrap;
    align-items: baseline;
    padding: 1px var(--space-3);
  }
  code {
    overflow-wrap: anywhere;
    white-space: pre-wrap;
  }
  code:first-child {
    width: 2.5ch;
  }
  code + code {
    flex: 1 1 180px;
  }
  .added {
    background: var(--ok-soft);
    color: var(--ok);
  }
  .removed {
    background: var(--error-soft);
    color: var(--error);
  }
</style>
