<script lang="ts">
  import Page from '../components/Page.svelte';
  import { Draft } from '../editor/draft.svelte';
  import Editor from '../editor/Editor.svelte';
  import example from '../editor/example.hcl?raw';
  import { access, denial } from '../lib/access.svelte';
  import { shellQuote } from '../lib/format';

  const draft = new Draft('', { source: example, fileName: 'hello.hcl', values: {}, index: 0 }, '');

  // Users who can't run jobs in the default namespace start in one where they can.
  let suggested = false;
  $effect(() => {
    if (suggested || !access.caller) return;
    suggested = true;
    if (draft.namespace || !denial('run', 'default:')) return;
    draft.namespace = Object.keys(access.caller.Capabilities ?? {}).find((name) => !denial('run', `${name}:`)) ?? '';
  });

  const flag = $derived(draft.namespace && `-namespace ${shellQuote(draft.namespace)} `);
</script>

<Page title="Run a task" command="cube task run {flag}{shellQuote(draft.fileName)}">
  {#snippet subtitle()}
    <p>Edit the example or paste your own <a href="/docs/task-file">task file</a>. Nothing changes until you run it.</p>
  {/snippet}
  <Editor {draft} />
</Page>
