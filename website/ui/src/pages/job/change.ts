import { post } from '../../lib/api';
import type { Registered, RestartRequest, RevertRequest, ScaleBody } from '../../lib/schema';
import { jobPath } from './paths';

/** The request body of each route. */
export interface Changes {
  scale: ScaleBody;
  restart: RestartRequest;
  revert: RevertRequest;
}

/** Changes a job. It returns the given confirmation, followed by the server's warnings. */
export async function changeJob<Route extends keyof Changes>(
  name: string,
  route: Route,
  body: Changes[Route],
  done: string,
) {
  const { Warnings = [] } = await post<Registered, Changes[Route]>(jobPath(name, route), body);
  return [done, ...Warnings.map((warning) => `Warning: ${warning.Summary}`)].join('. ');
}
