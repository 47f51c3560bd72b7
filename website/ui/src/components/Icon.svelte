<!-- A decorative icon. The text or label next to it has to carry the meaning. -->
<script lang="ts" module>
  const circle = 'M8 1.75a6.25 6.25 0 1 0 0 12.5 6.25 6.25 0 0 0 0-12.5';
  const paths = {
    ok: `${circle}M5.3 8.2l1.9 1.9 3.5-4`,
    error: `${circle}M5.8 5.8l4.4 4.4m0-4.4l-4.4 4.4`,
    warning: 'M8 2.2l6.4 11.2H1.6zM8 6.6v3M8 11.5v.1',
    busy: `${circle}M8 4.8V8l2.2 1.4`,
    idle: `${circle}M5.5 8h5`,
    info: `${circle}M8 7.5V11M8 5v.1`,
    check: 'M3 8.5l3.2 3.2L13 4.5',
    close: 'M4 4l8 8m0-8l-8 8',
    copy: 'M5.5 5.5h8v8h-8zM10.5 3V2.5h-8v8H3',
    search: 'M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9M10.4 10.4L14 14',
    next: 'M6 3.5L10.5 8 6 12.5',
    previous: 'M10 3.5L5.5 8l4.5 4.5',
    down: 'M3.5 6L8 10.5 12.5 6',
    plus: 'M8 3v10M3 8h10',
    external: 'M9 2.5h4.5V7M13.5 2.5L7.5 8.5M6 3.5H2.5v10h10V10',
    user: 'M8 2.2a2.8 2.8 0 1 0 0 5.6 2.8 2.8 0 0 0 0-5.6M2.8 14c.4-5.2 10-5.2 10.4 0',
    cube: 'M8 1.5l5.8 3.2v6.6L8 14.5l-5.8-3.2V4.7zM2.2 4.7L8 8l5.8-3.3M8 8v6.5',
  };
  export type IconName = keyof typeof paths;
</script>

<script lang="ts">
  let { name, size = 16 }: { name: IconName; size?: number } = $props();
</script>

<svg width={size} height={size} viewBox="0 0 16 16" aria-hidden="true"><path d={paths[name]} /></svg>

<style>
  svg {
    flex: none;
    fill: none;
    stroke: currentColor;
    stroke-width: 1.5;
    stroke-linecap: round;
    stroke-linejoin: round;
    vertical-align: -3px;
  }
</style>
