import { jobPath } from '../pages/job/paths';

/** The route for a job's current version. The response is a list with one job. */
export const currentVersionPath = (name: string) => jobPath(name, 'versions', { limit: 1 });
