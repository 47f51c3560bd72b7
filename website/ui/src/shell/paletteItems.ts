// Decides what the palette offers for a search text.
import { denial } from '../lib/access.svelte';
import { withQuery } from '../lib/api';
import { shortID } from '../lib/format';
import { preferences, type Theme } from '../lib/preferences.svelte';
import { jobURL, nodeURL, terminalURL } from '../lib/router.svelte';
import type { SearchResult } from '../lib/schema';
import { allSections } from './pages';

export interface DocsResult {
  Title: string;
  Section: string;
  URL: string;
}

export interface Item {
  group: string;
  label: string;
  detail?: string;
  status?: string;
  /** A URL to open, or a function to call. */
  target: string | (() => void);
}

const maxDocs = 5;
const setTheme = (theme: Theme) => () => preferences.setTheme(theme);

const commands: Item[] = [
  ...allSections.map((s) => ({ group: 'Pages', label: s.label, target: `/ui/${s.path}` })),
  { group: 'Pages', label: 'Services', target: '/ui/routes?tab=services' },
  { group: 'Pages', label: 'Tokens', target: '/ui/access?tab=tokens' },
  { group: 'Pages', label: 'Documentation', target: '/docs' },
  { group: 'Actions', label: 'Run a job', target: '/ui/run' },
  { group: 'Actions', label: 'Use the dark theme', target: setTheme('dark') },
  { group: 'Actions', label: 'Use the light theme', target: setTheme('light') },
  { group: 'Actions', label: 'Use the system theme', target: setTheme('') },
];

function itemFor({ Kind, Name: label, ID = '', Job = '', Status: status }: SearchResult): Item {
  switch (Kind) {
    case 'job':
      return { group: 'Jobs', label, status, target: jobURL(label) };
    case 'task':
      return { group: 'Tasks', label, detail: `in ${Job}`, target: jobURL(Job) };
    case 'secret':
      return { group: 'Secrets', label, target: withQuery('/ui/secrets', { search: label }) };
    case 'node':
      return { group: 'Nodes', label, status, target: nodeURL(label) };
    case 'instance':
      return { group: 'Instances', label, status, detail: shortID(ID), target: jobURL(Job) };
    case 'route':
      return { group: 'Routes', label, detail: `to ${Job}`, target: withQuery('/ui/routes', { search: label }) };
  }
}

function actionsFor({ Kind, Name, ID = '', Status }: SearchResult): Item[] {
  const action = (label: string, target: string) => ({ group: 'Actions', label, target });
  if (Kind === 'node' && !denial('read'))
    return [action(`What if ${Name} goes down?`, withQuery('/ui/sim', { down: Name }))];
  if (Kind === 'instance' && Status === 'running') return [action(`Open a terminal in ${Name}`, terminalURL(ID))];
  if (Kind !== 'job') return [];
  return [
    action(`Show the logs of ${Name}`, jobURL(Name, 'logs')),
    action(`Explain the placement of ${Name}`, jobURL(Name, 'why')),
    action(`Edit ${Name}`, jobURL(Name, 'file')),
  ];
}

/** Returns the items in display order. Items of the same group are next to each other. */
export function paletteItems(text: string, found: SearchResult[], docs: DocsResult[]): Item[] {
  const matching = commands.filter((c) => c.label.toLowerCase().includes(text.toLowerCase()));
  return [
    ...found.map(itemFor),
    ...matching,
    ...found.slice(0, 1).flatMap(actionsFor),
    ...docs.slice(0, maxDocs).map(({ Title, Section, URL }) => ({
      group: 'Documentation',
      label: Section || Title,
      detail: Section ? Title : undefined,
      target: URL,
    })),
  ];
}
