<!-- Takes the place of a page that the user's roles don't allow. -->
<script lang="ts">
  import Card from '../components/Card.svelte';
  import Empty from '../components/Empty.svelte';
  import Page from '../components/Page.svelte';
  import { access } from '../lib/access.svelte';

  let { title, role }: { title: string; role: string } = $props();
</script>

<Page {title}>
  <Card>
    <Empty title="You don't have access to this page" icon="user">
      <p>You are signed in as {access.caller?.Name}. Ask an administrator for the {role} role.</p>
      <a class="button" href="/docs/access">Read about roles</a>
    </Empty>
  </Card>
</Page>
