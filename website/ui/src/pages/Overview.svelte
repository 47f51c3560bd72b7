<script lang="ts">
  import Page from '../components/Page.svelte';
</script>

<Page title="Overview" command="cube cluster status"><a href="/ui/run">Run your first task</a></Page>
