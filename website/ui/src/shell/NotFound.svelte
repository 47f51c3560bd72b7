<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Page from '../components/Page.svelte';
</script>

<Page title="Page not found">
  <Card>
    <Empty title="This page doesn't exist" icon="search">
      <a class="button" href="/ui/">Go to the overview</a>
    </Empty>
  </Card>
</Page>
