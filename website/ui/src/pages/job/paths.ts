import { segment, withQuery } from '../../lib/api';
import { jobURL, router } from '../../lib/router.svelte';
import type { InstanceOutput } from '../../lib/schema';

/** Returns the API path of something that belongs to a job. */
export const jobPath = (job: string, route: string, query: Parameters<typeof withQuery>[1] = {}) =>
  withQuery(`/v1/jobs/${segment(job)}/${route}`, query);

/** Returns the URL of a tab that is narrowed down to one instance. */
export const instanceURL = (job: string, tab: string, task: string, slot: number) =>
  withQuery(jobURL(job, tab), { task, instance: slot });

/** Returns the URL of one instance's logs, even if it has been replaced. */
export const outputURL = ({ Job, Allocation, Part }: InstanceOutput) =>
  withQuery(jobURL(Job, 'logs'), { allocation: Allocation, part: Part });

/** The task and instance that the current URL selects. */
export const selection = () => ({ task: router.param('task'), instance: router.param('instance') });

/** Changes a filter and returns to the first page. */
export const setFilter = (changes: Record<string, string | undefined>) => router.set({ ...changes, page: undefined });

/** Returns the URL of what one instance printed up to a moment, such as a crash. The node's clock may be ahead. */
export const logsUntilURL = (job: string, allocation: string | undefined, at: string) =>
  withQuery(jobURL(job, 'logs'), { allocation, until: new Date(Date.parse(at) + 2000).toISOString() });
