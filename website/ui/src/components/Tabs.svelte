<!-- Tabs are links, so that each one has a URL. A tab's key is its keyboard shortcut. -->
<script lang="ts">
  interface Tab {
    label: string;
    href: string;
    current: boolean;
    key?: string;
  }
  let { label, tabs }: { label: string; tabs: Tab[] } = $props();
</script>

<nav aria-label={label}>
  {#each tabs as tab (tab.label)}
    <a href={tab.href} aria-current={tab.current ? 'page' : undefined} data-key={tab.key}>{tab.label}</a>
  {/each}
</nav>

<style>
  nav {
    display: flex;
    flex-wrap: wrap;
    gap: 0 var(--space-5);
    border-bottom: 1px solid var(--border);
  }
  a {
    margin-bottom: -1px;
    padding: 10px 0;
    border-bottom: 2px solid transparent;
    color: var(--muted);
    font-weight: 500;
  }
  a:hover {
    color: var(--text);
    text-decoration: none;
  }
  a[aria-current] {
    border-color: var(--accent);
    color: var(--text);
  }
  @media (max-width: 720px) {
    nav {
      column-gap: var(--space-4);
    }
    a {
      min-width: 24px;
      padding-block: 6px;
    }
  }
</style>
