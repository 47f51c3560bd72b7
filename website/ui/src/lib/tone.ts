/** How good or bad a status is. Each tone has its own shape as well as its own color. */
export type Tone = 'ok' | 'warning' | 'error' | 'busy' | 'idle';

const statuses: Record<Tone, string[]> = {
  ok: ['running', 'healthy', 'ready', 'successful'],
  warning: [
    'paused',
    'update-paused',
    'update-stuck',
    'draining',
    'ineligible',
    'disconnected',
    'reverted',
    'unplaced',
    'unknown',
  ],
  error: ['failed', 'failing', 'degraded', 'unhealthy', 'update-failed', 'last-run-failed', 'blocked', 'down', 'lost'],
  busy: ['pending', 'preparing', 'starting', 'stopping', 'updating', 'initializing'],
  idle: [],
};

/** Returns the tone for the status of a job, instance, deployment or node. */
export const toneOf = (status: string): Tone =>
  (Object.keys(statuses) as Tone[]).find((tone) => statuses[tone].includes(status)) ?? 'idle';
