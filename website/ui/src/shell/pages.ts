// Maps URLs to pages. Only the overview is part of the first download.
import { access, namespaceWith } from '../lib/access.svelte';
import type { Capability } from '../lib/schema';
import Overview from '../pages/Overview.svelte';
import Forbidden from './Forbidden.svelte';
import NotFound from './NotFound.svelte';

const loaders = {
  overview: async () => ({ default: Overview }),
  notFound: async () => ({ default: NotFound }),
  forbidden: async () => ({ default: Forbidden }),
  jobs: () => import('../pages/Jobs.svelte'),
  job: () => import('../pages/Job.svelte'),
  nodes: () => import('../pages/Nodes.svelte'),
  node: () => import('../pages/Node.svelte'),
  routes: () => import('../pages/Routes.svelte'),
  events: () => import('../pages/Events.svelte'),
  run: () => import('../pages/Run.svelte'),
  sim: () => import('../pages/Sim.svelte'),
  volumes: () => import('../pages/Volumes.svelte'),
  volume: () => import('../pages/Volume.svelte'),
  backups: () => import('../pages/Backups.svelte'),
  secrets: () => import('../pages/Secrets.svelte'),
  certificates: () => import('../pages/Certificates.svelte'),
  images: () => import('../pages/Images.svelte'),
  namespaces: () => import('../pages/Namespaces.svelte'),
  access: () => import('../pages/Access.svelte'),
  audit: () => import('../pages/Audit.svelte'),
  doctor: () => import('../pages/Doctor.svelte'),
};

/** Returns the loader and the props of the page at a path below /ui. */
export function pageAt([section = '', name = '', tab = '']: string[]) {
  const listed = allSections.find(({ path }) => path === section);
  if (listed?.needs && access.caller && !namespaceWith(listed.needs.capability)) {
    return { load: loaders.forbidden, props: { title: listed.label, role: listed.needs.role } };
  }
  switch (section) {
    case '':
      return { load: loaders.overview };
    case 'jobs':
      return name ? { load: loaders.job, props: { name, tab } } : { load: loaders.jobs };
    case 'nodes':
      return name ? { load: loaders.node, props: { name } } : { load: loaders.nodes };
    case 'volumes':
      return name ? { load: loaders.volume, props: { name } } : { load: loaders.volumes };
    case 'run':
      return { load: loaders.run };
  }
  return { load: loaders[listed?.path || 'notFound'] };
}

export interface Section {
  label: string;
  path: keyof typeof loaders | '';
  /** Pressing g and then this key opens the page. */
  key?: string;
  /** On a phone, the link moves into the More menu. */
  spare?: boolean;
  /** The capability that the page requires, and the role to ask for. */
  needs?: { capability: Capability; role: string };
}

/** The main navigation. */
export const sections: Section[] = [
  { label: 'Overview', path: '', key: 'o' },
  { label: 'Jobs', path: 'jobs', key: 'j' },
  { label: 'Nodes', path: 'nodes', key: 'n' },
  { label: 'Routes', path: 'routes', key: 'r' },
  { label: 'Events', path: 'events', key: 'e' },
  { label: 'Secrets', path: 'secrets', spare: true, needs: { capability: 'secret-use', role: 'developer' } },
  { label: 'Backups', path: 'backups', spare: true },
];

/** The pages in the More menu. */
export const moreSections: Section[] = [
  { label: 'Volumes', path: 'volumes' },
  { label: 'Certificates', path: 'certificates' },
  { label: 'Images', path: 'images' },
  { label: 'Namespaces', path: 'namespaces' },
  { label: 'Access', path: 'access', needs: { capability: 'access', role: 'admin' } },
  { label: 'Audit log', path: 'audit', needs: { capability: 'audit', role: 'operator' } },
  { label: 'What if', path: 'sim', key: 's' },
  { label: 'Doctor', path: 'doctor', needs: { capability: 'node', role: 'operator' } },
];

export const allSections = [...sections, ...moreSections];
