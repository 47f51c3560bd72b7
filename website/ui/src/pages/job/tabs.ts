// The tabs of a job. Each is downloaded on first use, and gets the props name and job.

const files = import.meta.glob<any>('./{Instances,Runs,Logs,Charts,Timeline,Why,Versions,File}.svelte');

function tab(label: string, path: string, command: string, key?: string) {
  return { label, path, command, key, load: () => files[`./${label}.svelte`]() };
}

const charts = tab('Charts', 'charts', 'status');
const timeline = tab('Timeline', 'timeline', 'timeline', 't');
const why = tab('Why', 'why', 'explain', 'w');
const versions = tab('Versions', 'versions', 'history');
const file = tab('File', 'file', 'inspect');

const withInstances = [
  tab('Instances', '', 'status'),
  tab('Logs', 'logs', 'logs', 'l'),
  charts,
  timeline,
  why,
  versions,
  file,
];
const withRuns = [tab('Runs', '', 'status'), charts, timeline, why, versions, file];

/** Returns the tabs of a job that either launches other jobs or has instances of its own. */
export const tabsOf = (launches: boolean) => (launches ? withRuns : withInstances);
