import { post } from '../../lib/api';
import type { Problem } from '../../lib/types';
import { jobPath } from './paths';

/** Changes a job. It returns the given confirmation, followed by the server's warnings. */
export async function changeJob(name: string, route: string, body: object, done: string) {
  const { Warnings = [] } = await post<{ Warnings?: Problem[] }>(jobPath(name, route), body);
  return [done, ...Warnings.map((warning) => `Warning: ${warning.Summary}`)].join('. ');
}
