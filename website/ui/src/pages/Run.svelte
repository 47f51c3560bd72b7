<script lang="ts">
  import { untrack } from 'svelte';
  import Page from '../components/Page.svelte';
  import { Draft, type Base } from '../editor/draft.svelte';
  import Editor from '../editor/Editor.svelte';
  import example from '../editor/example.hcl?raw';
  import database from '../editor/templates/database.hcl?raw';
  import nightly from '../editor/templates/nightly.hcl?raw';
  import site from '../editor/templates/site.hcl?raw';
  import { access, denial } from '../lib/access.svelte';
  import { shellQuote } from '../lib/format';
  import { toast } from '../lib/toast.svelte';

  const template = (fileName: string, source: string): Base => ({ source, fileName, values: {}, index: 0 });
  const templates = {
    Service: template('hello.hcl', example),
    Website: template('site.hcl', site),
    PostgreSQL: template('db.hcl', database),
    'Cron job': template('nightly.hcl', nightly),
  };
  const draft = new Draft('', templates.Service, '');

  function startFrom(base: Base) {
    if (draft.edited) toast('Draft replaced. To restore it, use Undo in the editor.');
    draft.reset(base);
  }

  // Users who can't run jobs in the default namespace start in one where they can.
  let suggested = false;
  $effect(() => {
    if (suggested || !access.caller) return;
    suggested = true;
    if (draft.namespace || !denial('run', 'default:')) return;
    draft.namespace = Object.keys(access.caller.Capabilities ?? {}).find((name) => !denial('run', `${name}:`)) ?? '';
  });

  // The history records the file's name. Until the user chooses one, it follows the first job in the text.
  const nameOfText = $derived(`${/^(?:job|task)\s+"([\w-]+)"/m.exec(draft.source)?.[1] ?? 'task'}.hcl`);
  let followed = untrack(() => nameOfText);
  $effect(() => {
    if (untrack(() => [followed, draft.base.fileName].includes(draft.fileName))) draft.fileName = nameOfText;
    followed = nameOfText;
  });

  const flag = $derived(draft.namespace && `-namespace ${shellQuote(draft.namespace)} `);
</script>

<Page title="Run a task" command="cube task run {flag}{shellQuote(draft.fileName)}">
  {#snippet subtitle()}
    <p>Edit a template or paste your own <a href="/docs/task-file">task file</a>. Nothing changes until you run it.</p>
  {/snippet}
  <div class="row" role="group" aria-label="Templates">
    {#each Object.entries(templates) as [label, base]}<button
        class="small"
        aria-pressed={draft.source === base.source}
        onclick={() => startFrom(base)}
      >
        {label}
      </button>{/each}
  </div>
  <Editor {draft} />
</Page>
