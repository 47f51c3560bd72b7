<!-- The frame of every page: title, actions, content, and the command that shows the same in a terminal. -->
<script lang="ts">
  import type { Snippet } from 'svelte';
  import Command from './Command.svelte';

  interface Props {
    title: string;
    /** The page above this one. */
    parent?: { label: string; href: string };
    command?: string;
    /** Shown next to the title. */
    badge?: Snippet;
    subtitle?: Snippet;
    actions?: Snippet;
    children: Snippet;
  }
  let { title, parent, command, badge, subtitle, actions, children }: Props = $props();
</script>

<svelte:head><title>{title} · Cube</title></svelte:head>

<div class="page stack">
  <div class="heading">
    <div class="stack tight">
      {#if parent}<div class="small"><a class="parent" href={parent.href}>{parent.label}</a></div>{/if}
      <div class="title">
        <h1>{title}</h1>
        {@render badge?.()}
      </div>
      {#if subtitle}<div class="muted">{@render subtitle()}</div>{/if}
    </div>
    {#if actions}<div class="row">{@render actions()}</div>{/if}
  </div>
  {@render children()}
  {#if command}
    <div class="equivalent">
      <span class="muted small">In a terminal</span>
      <Command {command} />
    </div>
  {/if}
</div>

<style>
  .heading {
    display: flex;
    flex-wrap: wrap;
    align-items: end;
    justify-content: space-between;
    gap: var(--space-4);
    margin-bottom: var(--space-2);
  }
  .title,
  .equivalent {
    display: flex;
    flex-wrap: wrap;
    align-items: center;
    gap: var(--space-1) var(--space-3);
  }
  .heading div:empty {
    display: none;
  }
  h1 {
    overflow-wrap: anywhere;
  }
  .parent {
    display: inline-block;
    min-height: 24px;
    color: var(--muted);
  }
  .parent::after {
    content: ' /' / '';
  }
  .equivalent {
    margin-top: var(--space-4);
  }
</style>
