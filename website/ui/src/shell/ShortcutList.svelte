<script lang="ts">
  import { preferences } from '../lib/preferences.svelte';
  import { allSections } from './pages';

  let { onclose }: { onclose: () => void } = $props();

  const groups: Record<string, [string[], string][]> = {
    'Go to': allSections.filter((s) => s.key).map((s) => [['g', s.key!], s.label]),
    'Lists and jobs': [
      [['j'], 'Next row'],
      [['k'], 'Previous row'],
      [['l'], 'Logs'],
      [['x'], 'Terminal'],
      [['w'], 'Why'],
      [['t'], 'Timeline'],
    ],
  };
</script>

<dialog aria-labelledby="shortcuts-title" {onclose} {@attach (d) => d.showModal()}>
  <form class="stack" method="dialog">
    <h2 id="shortcuts-title">Keyboard shortcuts</h2>
    <p class="muted">Press <kbd>/</kbd> or <kbd>Ctrl</kbd> <kbd>K</kbd> to search.</p>
    <div class="groups">
      {#each Object.entries(groups) as [title, shortcuts]}
        <div class="stack tight">
          <h3>{title}</h3>
          {#each shortcuts as [keys, action]}
            <div class="row apart">
              {action}
              <span class="row">
                {#each keys as key}<kbd>{key}</kbd>{/each}
              </span>
            </div>
          {/each}
        </div>
      {/each}
    </div>
    <div class="row apart">
      <label>
        <input type="checkbox" bind:checked={() => preferences.shortcuts, (on) => preferences.setShortcuts(on)} />
        Enable single-key shortcuts
      </label>
      <button>Close</button>
    </div>
  </form>
</dialog>

<style>
  .groups {
    display: grid;
    grid-template-columns: repeat(auto-fit, minmax(160px, 1fr));
    gap: var(--space-5) var(--space-6);
  }
</style>
