<!-- What happened to a job and why, as a picture and as sentences. -->
<script lang="ts">
  import { MediaQuery } from 'svelte/reactivity';
  import Card from '../../components/Card.svelte';
  import Load from '../../components/Load.svelte';
  import Pager, { pageOffset } from '../../components/Pager.svelte';
  import { watch } from '../../lib/live.svelte';
  import { router } from '../../lib/router.svelte';
  import type { EventView, JobOverview, LanePage } from '../../lib/schema';
  import Choices from './Choices.svelte';
  import { isProblem, names } from './event_kinds';
  import Lanes from './Lanes.svelte';
  import { jobPath, selection } from './paths';
  import Selection from './Selection.svelte';
  import TimelineList from './TimelineList.svelte';

  let { name, job }: { name: string; job: JobOverview } = $props();

  const size = 12;
  const wide = new MediaQuery('min-width: 721px');
  const timeline = watch<EventView[]>(() => jobPath(name, 'timeline'));
  const launches = $derived(!!(job.Periodic || job.Parameterized));
  const lanes = watch<LanePage>(() =>
    wide.current && !launches
      ? jobPath(name, 'lanes', { ...selection(), limit: size, offset: pageOffset(size) })
      : undefined,
  );
  let pointed = $state.raw<EventView>();

  function isSelected(event: EventView): boolean {
    const { task, instance } = selection();
    if (!task || !event.Task) return true;
    // An event without slots is about too many instances to name, which may include this one.
    return instance && event.Slots ? names(event, task, Number(instance)) : event.Task === task;
  }

  const isChange = (event: EventView) => event.Topic === 'job' || event.Topic === 'deployment';
  const kinds: Record<string, (event: EventView) => boolean> = { problems: isProblem, changes: isChange };
</script>

<Load of={timeline}>
  {#snippet children(all)}
    {const events = $derived(all.filter(isSelected))}
    {#if job.Tasks.length > 1 || selection().task}<div class="row"><Selection {job} /></div>{/if}
    {#if lanes.data?.Lanes.some((lane) => lane.Instances.length > 0) || (lanes.data && lanes.data.Total > size)}
      <Card title="Where each instance ran" flush>
        <Lanes job={name} lanes={lanes.data.Lanes} {events} {pointed} />
        <Pager total={lanes.data.Total} {size} />
      </Card>
    {/if}
    <Card title="What happened" flush>
      {#snippet actions()}
        <Choices
          label="Kind of event"
          param="show"
          choices={[
            { value: '', label: 'All', count: events.length },
            { value: 'problems', label: 'Problems', count: events.filter(isProblem).length },
            { value: 'changes', label: 'Changes', count: events.filter(isChange).length },
          ]}
        />
      {/snippet}
      <TimelineList job={name} events={events.filter(kinds[router.param('show')] ?? (() => true))} bind:pointed />
    </Card>
  {/snippet}
</Load>
