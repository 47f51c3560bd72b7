// Maps URLs to pages. Only the overview is part of the first download.
import Overview from '../pages/Overview.svelte';
import NotFound from './NotFound.svelte';

const loaders = {
  overview: async () => ({ default: Overview }),
  notFound: async () => ({ default: NotFound }),
  jobs: () => import('../pages/Jobs.svelte'),
  job: () => import('../pages/Job.svelte'),
  nodes: () => import('../pages/Nodes.svelte'),
  node: () => import('../pages/Node.svelte'),
  routes: () => import('../pages/Routes.svelte'),
  events: () => import('../pages/Events.svelte'),
  run: () => import('../pages/Run.svelte'),
  sim: () => import('../pages/Sim.svelte'),
};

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
