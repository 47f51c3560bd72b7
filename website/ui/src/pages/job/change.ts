import { post } from '../../lib/api';
import type { Problem, Registered, RestartRequest, RevertRequest, ScaleBody } from '../../lib/schema';
import { jobPath } from './paths';

/** The request body of each route. */
export interface Changes {
  scale: ScaleBody;
  restart: RestartRequest;
  revert: RevertRequest;
}

/** Changes a job. It returns the given confirmation, followed by the warnings that were not shown before. */
export async function changeJob<Route extends keyof Changes>(
  name: string,
  route: Route,
  body: Changes[Route],
  done: string,
  shown: Problem[] = [],
) {
  const { Warnings = [] } = await post<Registered, Changes[Route]>(jobPath(name, route), body);
  const news = Warnings.filter((warning) => !shown.some((old) => old.Summary === warning.Summary));
  return [done, ...news.map((warning) => `Warning: ${warning.Summary}`)].join('. ');
}
