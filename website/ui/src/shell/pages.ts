// Maps URLs to pages. Only the overview is part of the first download.
import Overview from '../pages/Overview.svelte';
import NotFound from './NotFound.svelte';

const loaders = {
  overview: async () => ({ default: Overview }),
  notFound: async () => ({ default: NotFound }),
  jobs: () => page('Jobs'),
  job: () => page('Job'),
  nodes: () => page('Nodes'),
  node: () => page('Node'),
  routes: () => page('Routes'),
  events: () => page('Events'),
  run: () => page('Run'),
  sim: () => page('Sim'),
};

const files = import.meta.glob<any>(['../pages/*.svelte', '!../pages/Overview.svelte']);
const page = (name: string) => files[`../pages/${name}.svelte`]();

/** Returns the loader and the props of the page at a path below /ui. */
export function pageAt([section = '', name = '', tab = '']: string[]) {
  switch (section) {
    case '':
      return { load: loaders.overview };
    case 'jobs':
      return name ? { load: loaders.job, props: { name, tab } } : { load: loaders.jobs };
    case 'nodes':
      return name ? { load: loaders.node, props: { name } } : { load: loaders.nodes };
    case 'routes':
    case 'events':
    case 'run':
    case 'sim':
      return { load: loaders[section] };
  }
  return { load: loaders.notFound };
}

/** The main navigation. Pressing g and then a section's key opens it. */
export const sections = [
  { label: 'Overview', path: '', key: 'o' },
  { label: 'Jobs', path: 'jobs', key: 'j' },
  { label: 'Nodes', path: 'nodes', key: 'n' },
  { label: 'Routes', path: 'routes', key: 'r' },
  { label: 'Events', path: 'events', key: 'e' },
  { label: 'What if', path: 'sim', key: 's' },
];
