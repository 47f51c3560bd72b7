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
  const more = moreSections.find(({ path }) => path === section);
  if (more?.needs && access.caller && !namespaceWith(more.needs.capability)) {
    return { load: loaders.forbidden, props: { title: more.label, role: more.needs.role } };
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
    case 'routes':
    case 'events':
    case 'run':
    case 'sim':
      return { load: loaders[section] };
  }
  return { load: loaders[more?.path ?? 'notFound'] };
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

interface MoreSection {
  label: string;
  path: keyof typeof loaders;
  /** The capability that the page requires, and the role to ask for. */
  needs?: { capability: Capability; role: string };
}

/** The pages in the More menu. */
export const moreSections: MoreSection[] = [
  { label: 'Volumes', path: 'volumes' },
  { label: 'Backups', path: 'backups' },
  { label: 'Secrets', path: 'secrets', needs: { capability: 'secret-use', role: 'developer' } },
  { label: 'Certificates', path: 'certificates' },
  { label: 'Images', path: 'images' },
  { label: 'Namespaces', path: 'namespaces' },
  { label: 'Access', path: 'access', needs: { capability: 'access', role: 'admin' } },
  { label: 'Audit log', path: 'audit', needs: { capability: 'audit', role: 'operator' } },
  { label: 'Doctor', path: 'doctor', needs: { capability: 'node', role: 'operator' } },
];
