import type { EventView } from '../../lib/schema';
import type { Tone } from '../../lib/tone';

const tones: Record<string, Tone> = {
  failed: 'error',
  lost: 'error',
  unhealthy: 'error',
  restarted: 'error',
  down: 'error',
  fault: 'error',
  'route-failing': 'error',
  'route-recovered': 'ok',
  killed: 'warning',
  unplaced: 'warning',
  skipped: 'warning',
  healthy: 'ok',
  ready: 'ok',
  completed: 'ok',
};

/** Returns the tone of an event that is good or bad news. */
export const toneOfEvent = (event: EventView): Tone | undefined => (event.Failed ? 'error' : tones[event.Type ?? '']);

export const isProblem = (event: EventView) => ['error', 'warning'].includes(toneOfEvent(event) ?? '');

/** Returns a short label for a change to the job, which is what causes most other events. */
export function changeLabel({ Type, Version }: EventView): string | undefined {
  if (Type === 'submitted') return `v${Version}`;
  return Type === 'scaled' || Type === 'stopped' ? Type : undefined;
}

/** Reports whether an event names the given instance. */
export const names = (event: EventView, task: string, slot: number) =>
  event.Task === task && !!event.Slots?.some(({ From, To }) => From <= slot && slot <= To);
