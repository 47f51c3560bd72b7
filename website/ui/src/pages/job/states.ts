import type { JobRow, JobSummary, Problem } from '../../lib/schema';
import { toneOf } from '../../lib/tone';

/** The states of instances, worst first. See api.InstanceStates. */
export const instanceStates = [
  ...['failed', 'lost', 'failing', 'unhealthy', 'unplaced', 'disconnected', 'unknown'],
  ...['starting', 'stopping', 'running', 'complete', 'queued', 'stopped'],
];

/** Returns the states that occur, worst first, with their counts. */
export const present = (counts: Record<string, number>) =>
  instanceStates.filter((state) => counts[state] > 0).map((state) => ({ state, count: counts[state] }));

export const total = (counts: Record<string, number>) => Object.values(counts).reduce((a, b) => a + b, 0);

export function fillOf(state: string): string {
  const tone = state === 'complete' ? 'ok' : toneOf(state);
  return `var(--${tone === 'busy' ? 'accent' : tone}-fill)`;
}

/** Approximates the states of a job's instances from its summary, which the servers can produce without a scan. */
export const statesOf = ({
  Status,
  Counts: c,
  Healthy,
  Failing = 0,
  Unhealthy = 0,
}: JobSummary): Record<string, number> => ({
  failed: c.Failed,
  lost: c.Lost,
  failing: Failing,
  unhealthy: Unhealthy,
  [Status === 'running' || Status === 'queued' ? 'queued' : 'unplaced']: c.Queued,
  [Status === 'unknown' ? 'unknown' : 'starting']:
    c.Pending + c.Preparing + c.Running + (c.Unknown ?? 0) - Healthy - Failing - Unhealthy,
  running: Healthy,
  complete: c.Complete,
});

export const runsToCompletion = (job: JobSummary) => job.Type === 'batch' || job.Type === 'sysbatch';

/** Reports whether a problem only repeats that the job's update has failed. Where space is short, it is left out. */
export const repeatsFailedUpdate = ({ FailedUpdate }: JobSummary, { Object, Impact }: Problem) =>
  !!FailedUpdate && !FailedUpdate.RolledBackTo && Object === 'job' && !Impact;

/** A job with a problem or a failed update never looks fine, even if its status is "running" or "pending". */
export function jobTone({ Status, Problem, FailedUpdate }: JobRow) {
  const tone = toneOf(Status);
  return (Problem || FailedUpdate) && tone !== 'error' ? 'warning' : tone;
}
