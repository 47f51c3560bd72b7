<!-- A picture of which version ran where and when, with one lane for each slot. The list of events says the same. -->
<script lang="ts">
  import Icon from '../../components/Icon.svelte';
  import { timeOfDay } from '../../lib/format';
  import type { EventView, Lane, LaneInstance } from '../../lib/schema';
  import { toneOf } from '../../lib/tone';
  import { changeLabel, names, toneOfEvent } from './event_kinds';
  import { instanceURL } from './paths';
  import { timeScale } from './time_scale';

  interface Props {
    job: string;
    lanes: Lane[];
    events: EventView[];
    /** The event that the user points at in the list. */
    pointed?: EventView;
  }
  let { job, lanes, events, pointed }: Props = $props();

  const time = (at?: string) => (at ? Date.parse(at) : Infinity);
  const lifetimes = $derived(lanes.flatMap((l) => l.Instances.flatMap((i) => [time(i.From), time(i.Until)])));
  // Older events would only add an empty area, because their instances have been deleted.
  const start = $derived(Math.min(...lifetimes) - 60_000);
  const recent = $derived(events.filter((e) => time(e.At) >= start));
  const changes = $derived(recent.filter(changeLabel));
  const incidents = $derived(recent.filter((e) => toneOfEvent(e) === 'error' && e.Slots));
  const recoveries = $derived(
    recent.filter((e) => e.Type === 'healthy' && incidents.some((i) => i.Allocation === e.Allocation)),
  );
  const scale = $derived(
    timeScale(
      [...lifetimes, ...[...changes, ...incidents, ...recoveries].map((e) => time(e.At))].filter(Number.isFinite),
    ),
  );
  const x = (at?: string) => scale.position(time(at));

  /** Gives instances that ran at the same time, such as during an update, different tracks within their lane. */
  function onTracks(instances: LaneInstance[]) {
    const ends: number[] = [];
    return instances.map((instance) => {
      let track = ends.findIndex((end) => end <= time(instance.From));
      if (track < 0) track = ends.length;
      ends[track] = time(instance.Until);
      return { instance, track };
    });
  }

  /** An event only has the ID of its last instance. The others are recognized by their version and lifetime. */
  function happenedTo(event: EventView, { ID, Version, From, Until }: LaneInstance): boolean {
    if (!event.Count) return event.Allocation === ID;
    return event.Version === Version && time(From) <= time(event.At) && time(event.Since ?? event.At) <= time(Until);
  }

  /** Returns when an instance was healthy again after an incident, unless the timeline has merged that moment away. */
  function recovery(incident: EventView, lane: Lane): string | undefined {
    const next = events.find(
      (e) => e.Type === 'healthy' && names(e, lane.Task, lane.Slot) && time(e.At) > time(incident.At),
    );
    return next?.Allocation === incident.Allocation ? next?.At : undefined;
  }

  function tooltip({ Version, Node, From, Until, State, Message }: LaneInstance): string {
    const period = Until ? `${timeOfDay(From)} to ${timeOfDay(Until)}` : `since ${timeOfDay(From)}`;
    return `Version ${Version} on ${Node}, ${period}\n${State}${Message ? `: ${Message}` : ''}`;
  }

  const today = new Date().toDateString();
  function tickLabel(tick: number): string {
    const date = new Date(tick);
    if (date.toDateString() === today) return timeOfDay(tick);
    return `${date.toLocaleDateString('en', { month: 'short', day: 'numeric' })} ${timeOfDay(tick).slice(0, 5)}`;
  }
</script>

<figure>
  <div class="chart">
    <div class="overlay" aria-hidden="true">
      {#each scale.ticks as tick (tick)}
        <span class="tick" style:left="{scale.position(tick)}%">{tickLabel(tick)}</span>
      {/each}
      <span class="tick now">now</span>
      {#each changes as change, i}
        {const crowded = $derived(i + 1 < changes.length && x(changes[i + 1].At) - x(change.At) < 5)}
        <span class="change" style:left="{x(change.At)}%">
          {#if !crowded}<b title={change.Text}>{changeLabel(change)}</b>{/if}
        </span>
      {/each}
      {#if pointed && time(pointed.At) >= start}<span class="pointer" style:left="{x(pointed.At)}%"></span>{/if}
    </div>
    {#each lanes as lane (lane.Name)}
      {const bars = $derived(onTracks(lane.Instances))}
      <div class={['lane', { faded: pointed?.Slots && !names(pointed, lane.Task, lane.Slot) }]}>
        <a href={instanceURL(job, 'timeline', lane.Task, lane.Slot)} title={lane.Name}>{lane.Task}[{lane.Slot}]</a>
        <div class="tracks" aria-hidden="true" style:--tracks={Math.max(0, ...bars.map((b) => b.track)) + 1}>
          {#each bars as { instance, track } (instance.ID)}
            <span
              class={['bar', instance.State === 'complete' ? 'ok' : toneOf(instance.State), { open: !instance.Until }]}
              style:left="{x(instance.From)}%"
              style:width="{x(instance.Until) - x(instance.From)}%"
              style:--track={track}
              title={tooltip(instance)}
            >
              <span><b>v{instance.Version}</b> on {instance.Node}</span>
            </span>
          {/each}
          {#if lane.State === 'unplaced'}<span class="bar unplaced"><span>unplaced</span></span>{/if}
          {#each incidents.filter((e) => names(e, lane.Task, lane.Slot)) as incident}
            {const bar = $derived(bars.findLast((b) => happenedTo(incident, b.instance)))}
            {const until = $derived(recovery(incident, lane))}
            {#if until}
              <span
                class="bar error"
                style:left="{x(incident.At)}%"
                style:width="{x(until) - x(incident.At)}%"
                style:--track={bar?.track ?? 0}
                title="Healthy again at {timeOfDay(until)}"
              ></span>
            {/if}
            <span class="incident" style:left="{x(incident.At)}%" style:--track={bar?.track ?? 0} title={incident.Text}>
              <Icon name="close" size={10} />
            </span>
          {/each}
        </div>
      </div>
    {/each}
  </div>
  <figcaption class="row muted small">
    <span><i class="bar ok"></i>Running</span>
    <span><i class="bar busy"></i>Starting or stopping</span>
    <span><i class="bar idle"></i>Stopped</span>
    <span><i class="bar error"></i>Failing, failed or lost</span>
    <span class="note">Periods of inactivity are collapsed.</span>
  </figcaption>
</figure>

<style>
  figure {
    --label: 128px;
    --height: 28px;
    padding: 0 var(--padding) var(--space-4);
  }
  .chart {
    position: relative;
    padding: 28px 0;
  }
  .overlay {
    position: absolute;
    inset: 0 0 0 var(--label);
  }
  .overlay > span {
    position: absolute;
    font-size: 0.75rem;
    white-space: nowrap;
  }
  .tick {
    display: flex;
    align-items: end;
    inset-block: 28px 0;
    padding-left: 5px;
    border-left: 1px solid var(--border);
    color: var(--muted);
  }
  .now {
    right: 0;
    padding-right: 5px;
    border-right: 1px solid var(--border);
    border-left: 0;
  }
  .change,
  .pointer {
    inset-block: 0 24px;
    border-left: 1px dashed var(--accent-fill);
  }
  .change b {
    display: block;
    padding: 1px 7px;
    border-radius: 0 5px 5px 0;
    background: var(--accent-soft);
    color: var(--accent);
    font-weight: 600;
  }
  .pointer {
    z-index: 1;
    border-left: 2px solid var(--text);
  }
  .lane {
    display: grid;
    grid-template-columns: var(--label) minmax(0, 1fr);
    align-items: center;
    padding: 6px 0;
    border-bottom: 1px solid var(--border);
  }
  .lane a {
    overflow: hidden;
    padding-right: var(--space-3);
    font-weight: 500;
    line-height: 24px;
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .faded .tracks {
    filter: grayscale(1);
  }
  .tracks {
    position: relative;
    height: calc(var(--tracks) * var(--height));
  }
  .bar {
    --fill: var(--idle-fill);
    border: 1px solid var(--fill);
    border-radius: 6px;
    background: color-mix(in srgb, var(--fill) 22%, var(--surface));
  }
  .tracks .bar {
    position: absolute;
    top: calc(var(--track, 0) * var(--height) + 2px);
    min-width: 4px;
    height: calc(var(--height) - 4px);
    font-size: 0.75rem;
    line-height: 22px;
  }
  .bar span {
    display: block;
    overflow: hidden;
    text-indent: var(--space-3);
    text-overflow: ellipsis;
    white-space: nowrap;
  }
  .bar b {
    font-weight: 600;
  }
  .bar.open {
    border-right: 0;
    border-radius: 6px 0 0 6px;
  }
  .ok {
    --fill: var(--ok-fill);
  }
  .busy {
    --fill: var(--accent-fill);
  }
  .warning {
    --fill: var(--warning-fill);
  }
  .error {
    --fill: var(--error-fill);
  }
  .bar.unplaced {
    right: 0;
    width: 12%;
    border: 1px dashed var(--warning-fill);
    background: var(--warning-soft);
  }
  .incident {
    position: absolute;
    top: calc(var(--track) * var(--height) + 6px);
    display: grid;
    place-items: center;
    width: 16px;
    height: 16px;
    margin-left: -8px;
    border-radius: 50%;
    background: var(--error);
    color: var(--surface);
  }
  figcaption {
    gap: var(--space-1) var(--space-4);
    margin: var(--space-3) 0 0 var(--label);
  }
  figcaption i {
    display: inline-block;
    width: 12px;
    height: 12px;
    margin-right: 6px;
    vertical-align: -1px;
  }
  figcaption .bar {
    border-radius: 3px;
  }
  .note {
    margin-left: auto;
  }
</style>
