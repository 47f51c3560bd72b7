import { segment } from '../../lib/api';
import type { Secret, SecretChange } from '../../lib/schema';

export const secretPath = (name: string) => `/v1/secrets/${segment(name)}`;

export const usersOf = (secret: Secret) => [...new Set(secret.Versions.flatMap((v) => v.UsedBy ?? []))];

export function describe({ Name, Version, Changed, Skipped, Warnings }: SecretChange): string {
  if (!Changed) return `No changes: ${Name} already has this value`;
  const notes = (Warnings ?? []).map((warning) => `Warning: ${warning.Summary}`);
  if (Skipped) notes.push(`Still on the old value: ${Skipped.join(', ')}`);
  return [`${Name} is now at version ${Version}`, ...notes].join('. ');
}
