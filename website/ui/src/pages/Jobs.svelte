<script lang="ts">
  import Empty from '../components/Empty.svelte';
  import Icon from '../components/Icon.svelte';
  import Page from '../components/Page.svelte';
  import JobList from './jobs/JobList.svelte';
</script>

<Page title="Jobs" command="cube task status">
  {#snippet actions()}<a class="button" href="/ui/run"><Icon name="plus" size={14} />Run a task</a>{/snippet}
  <JobList>
    {#snippet empty()}
      <Empty title="No jobs yet">
        <p>A job is one or more tasks that run together. Start from an example, or paste your own task file.</p>
        <a class="button primary" href="/ui/run">Run your first task</a>
      </Empty>
    {/snippet}
  </JobList>
</Page>
