// How full a node is.
import type { Fill, ResourceColumns } from '../../lib/schema';

export type Resource = keyof ResourceColumns;

/** Returns the reserved percentage of a resource. Like the CLI, it rounds up, so that only an empty node shows 0%. */
export const reserved = ({ Held, Total }: Fill, resource: Resource) =>
  Total[resource] > 0 ? Math.ceil((100 * Held[resource]) / Total[resource]) : 0;

/** Returns the resource with the highest reserved percentage. */
export const fullest = (fill: Fill): Resource =>
  (['Memory', 'CPU', 'Disk'] as const).reduce((a, b) => (reserved(fill, b) > reserved(fill, a) ? b : a));

export const resourceNames: Record<Resource, string> = { CPU: 'CPU', Memory: 'memory', Disk: 'disk' };
