// Turns the columns of GET /v1/map into the rows that the map and the table show.
import type { Fill, NodeMap, ResourceColumns } from '../../lib/schema';

export interface NodeRow extends Fill {
  /** Identifies the node in URLs: its name or, if other nodes have the same name, its ID. */
  key: string;
  name: string;
  datacenter: string;
  version: string;
  state: string;
  problem: string;
  instances: number;
  /** Instances of the outlined job, if there is one. */
  jobInstances?: number;
}

// Unlike the server's order, this puts n9 before n10.
export const naturalOrder = new Intl.Collator('en', { numeric: true }).compare;

export function rowsOf(map: NodeMap): NodeRow[] {
  const resources = (c: ResourceColumns, i: number) => ({ CPU: c.CPU[i], Memory: c.Memory[i], Disk: c.Disk[i] });
  const rows = map.Name.map((name, i) => ({
    key: map.ID[i] || name,
    name,
    datacenter: map.Datacenter[i],
    version: map.Version[i],
    state: map.State[i],
    problem: map.Problem[i],
    Total: resources(map.Total, i),
    Held: resources(map.Held, i),
    instances: map.Instances[i],
    jobInstances: map.JobInstances?.[i],
  }));
  return rows.sort((a, b) => naturalOrder(a.name, b.name));
}

/** Keeps the nodes whose name contains the search text and that have the state. "problem" is also a state here. */
export function filterRows(rows: NodeRow[], search: string, state: string): NodeRow[] {
  const text = search.trim().toLowerCase();
  const hasState = (row: NodeRow) => !state || (state === 'problem' ? !!row.problem : row.state === state);
  return rows.filter((row) => hasState(row) && row.name.toLowerCase().includes(text));
}

export interface Group {
  name: string;
  rows: NodeRow[];
}

// Nodes choose their own datacenters. Thousands of headings would make the map taller than a canvas can be.
const maxGroups = 40;

/** Splits the rows by datacenter, version or state. Any other property gives a single group without a name. */
export function groupRows(rows: NodeRow[], by: string): Group[] {
  if (by !== 'datacenter' && by !== 'version' && by !== 'state') return [{ name: '', rows }];
  const byName = new Map<string, NodeRow[]>();
  for (const row of rows) {
    if (!byName.has(row[by])) byName.set(row[by], []);
    byName.get(row[by])!.push(row);
  }
  const groups = [...byName].map(([name, rows]) => ({ name, rows })).sort((a, b) => naturalOrder(a.name, b.name));
  if (groups.length <= maxGroups) return groups;
  const others = groups.splice(maxGroups - 1).flatMap((group) => group.rows);
  return [...groups, { name: 'All others', rows: others }];
}
