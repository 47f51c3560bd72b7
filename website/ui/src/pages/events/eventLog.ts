// Reads the events that the events page shows.
import { ApiError, withQuery } from '../../lib/api';
import { Live, stream } from '../../lib/live.svelte';
import type { EventLine, EventView } from '../../lib/schema';

export const maxEvents = 250;

export interface EventFilter {
  topic: string;
  job: string;
  node: string;
  /** If set, read the events from this index on instead of following the latest ones. */
  index?: number;
}

/** An event with a number that identifies it in the list. Several events can have the same index. */
export type NumberedEvent = EventView & { serial: number };

// Every change causes these, so they are only shown when the user asks for evaluations.
const routine = ['eval-created', 'evaluated'];

let serial = 0;

/** Keeps live.data up to date, oldest event first, until the returned function is called. */
export function readEvents({ index, ...filter }: EventFilter, live: Live<NumberedEvent[]>): () => void {
  const range = index ? { index: index - 1 } : { follow: true, tail: filter.topic ? maxEvents : 4 * maxEvents };
  let events: NumberedEvent[] = [];
  let interruption: ApiError | undefined;

  function receive(line: EventLine) {
    if (line.Error) interruption = new ApiError(line.Error.Code, line.Error.Message);
    else if (!filter.topic && routine.includes(line.Type ?? '')) return;
    else if (line.Type) events.push({ ...(line as EventView), serial: ++serial });
    else {
      // A line without a type marks the end of a batch.
      events = index ? events.slice(0, maxEvents) : events.slice(-maxEvents);
      live.data = [...events];
      if (index && events.length === maxEvents) stop();
    }
  }

  function start() {
    return stream<EventLine>({
      path() {
        events = []; // each connection starts from the beginning of the range
        interruption = undefined;
        return withQuery('/v1/events', { ...filter, ...range });
      },
      lines: (lines) => lines.forEach(receive),
      end(error = interruption) {
        // After falling behind, skip ahead. The page only shows the latest events anyway.
        if (error?.code === 'too_old' && !index) stop = start();
        else if (error) Object.assign(live, { data: undefined, error });
      },
    });
  }

  Object.assign(live, { data: undefined, error: undefined });
  let stop = start();
  return () => stop();
}
