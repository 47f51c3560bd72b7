<script lang="ts">
  import Command from '../components/Command.svelte';
</script>

<main>
  <h1>Sign in to Cube</h1>
  <Command command="cube ui" />
</main>
