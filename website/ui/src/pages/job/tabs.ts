// The tabs of a job. Each is downloaded on first use, and gets the props name and job.

const files = import.meta.glob<any>(
  './{Instances,Runs,Logs,Charts,Requests,Variables,Timeline,Why,Versions,File}.svelte',
);

function tab(label: string, path: string, command: string, key?: string) {
  return { label, path, command, key, load: () => files[`./${label}.svelte`]() };
}

const charts = tab('Charts', 'charts', 'task status');
const timeline = tab('Timeline', 'timeline', 'task timeline', 't');
const why = tab('Why', 'why', 'task explain', 'w');
const versions = tab('Versions', 'versions', 'task history');
const file = tab('File', 'file', 'task inspect');
const logs = tab('Logs', 'logs', 'task logs', 'l');
const requests = tab('Requests', 'requests', 'route paths');
const variables = tab('Variables', 'variables', 'task inspect');

const common = [charts, timeline, why, versions, variables, file];
const withInstances = [tab('Instances', '', 'task status'), logs, requests, ...common];
const withRuns = [tab('Runs', '', 'task status'), logs, ...common];

/** Returns the tabs of a job that either launches other jobs or has instances of its own. */
export const tabsOf = (launches: boolean) => (launches ? withRuns : withInstances);
