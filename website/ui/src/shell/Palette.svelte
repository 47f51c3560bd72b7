<script lang="ts">
  let { onclose }: { onclose: () => void } = $props();
</script>

<dialog aria-label="Search" {onclose} {@attach (d) => d.showModal()}></dialog>
