// Each type has the same name in the Go package api.
import { namespaceOf, qualified } from '../../lib/access.svelte';
import { bytes, percent, shellQuote } from '../../lib/format';
import type { Tone } from '../../lib/tone';

export interface VolumeView {
  Name: string;
  Path: string;
  ReadOnly?: boolean;
  Shared?: boolean;
  SingleWriter?: boolean;
  Namespaces?: string[];
  NodeID: string;
  NodeName: string;
  NodeStatus: string;
  Gone?: boolean;
  Empty?: boolean;
  Size?: number;
  Backups?: { To: string; Every: number; LastGood?: string; Error?: string; Damage?: string }[];
  BackupFault?: string;
  Claims?: { Job: string }[];
  Bindings?: { Job: string }[];
  Move?: { ToName: string; Copied: number; Total: number; Backup?: object };
  Replaced?: boolean;
}

export interface VolumeBackup {
  ID: string;
  To: string;
  Volume: string;
  Instance: string;
  NodeName: string;
  Time: string;
  Size: number;
  Dump?: boolean;
  Expires: string;
  Earlier?: boolean;
  Foreign?: boolean;
  Missed?: string;
  Damaged?: boolean;
}

export interface BackupError {
  To: string;
  Message: string;
}

export const jobsOf = ({ Claims = [], Bindings = [] }: VolumeView) => [...Bindings, ...Claims].map(({ Job }) => Job);

/** Returns a volume's name with the namespace that its backups belong to. */
export function fullName(volume: VolumeView): string {
  const [job] = jobsOf(volume);
  return qualified(
    job ? namespaceOf(job) : (volume.Namespaces?.find((name) => name !== '*') ?? 'default'),
    volume.Name,
  );
}

/** Returns the arguments that select a volume in a command, given its full name. */
export const argumentsFor = (name: string) =>
  (name.includes(':') ? '-namespace ' : '') + name.split(':').map(shellQuote).join(' ');

export function sizeOf({ Size, Empty, NodeStatus }: VolumeView): string {
  if (Size) return bytes(Size);
  return Empty && NodeStatus !== 'down' ? 'empty' : 'unknown';
}

export function statusOf({ Move, Replaced, NodeStatus, Gone, Claims }: VolumeView): { tone: Tone; status: string } {
  if (Move) {
    const verb = Move.Backup ? 'restoring' : 'moving';
    return { tone: 'busy', status: `${verb} to ${Move.ToName}, ${percent(Move.Copied, Move.Total)}%` };
  }
  if (Replaced) return { tone: 'idle', status: 'replaced by a restore' };
  if (!NodeStatus || NodeStatus === 'down') return { tone: 'error', status: `node ${NodeStatus || 'removed'}` };
  if (Gone) return { tone: 'error', status: 'missing' };
  return Claims?.length ? { tone: 'ok', status: 'in use' } : { tone: 'idle', status: 'unused' };
}

export const lastGoodBackup = ({ Backups = [] }: VolumeView): string | undefined =>
  Backups.flatMap((store) => (store.LastGood && !store.Damage ? [store.LastGood] : [])).sort(
    (a, b) => Date.parse(b) - Date.parse(a),
  )[0];
