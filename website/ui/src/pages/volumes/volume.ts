import { namespaceOf, qualified } from '../../lib/access.svelte';
import { bytes, percent, shellQuote } from '../../lib/format';
import type { VolumeView } from '../../lib/schema';
import type { Tone } from '../../lib/tone';

export const jobsOf = ({ Claims = [], Bindings = [] }: VolumeView) => [...Bindings, ...Claims].map(({ Job }) => Job);

/** Returns the job that owns a volume, as a list that is empty if no job has written to it. */
export const ownerOf = ({ Label }: VolumeView) => (Label?.Owner ? [Label.Owner] : []);

/** Reports whether nothing is left of a volume but its trash. */
export const isDeleted = (volume: VolumeView) => !!volume.Gone && jobsOf(volume).length === 0;

/** Returns a volume's name with the namespace that its backups belong to. */
export function fullName(volume: VolumeView): string {
  const [job] = [...ownerOf(volume), ...jobsOf(volume)];
  const namespaces = volume.Namespaces ?? volume.Trash?.at(-1)?.Namespaces;
  return qualified(job ? namespaceOf(job) : (namespaces?.find((name) => name !== '*') ?? 'default'), volume.Name);
}

/** Returns the arguments that select a volume in a command, given its full name. */
export const argumentsFor = (name: string) =>
  (name.includes(':') ? '-namespace ' : '') + name.split(':').map(shellQuote).join(' ');

export function sizeOf(volume: VolumeView): string {
  const { Size, Empty, NodeStatus } = volume;
  if (isDeleted(volume)) return 'in the trash';
  if (Size) return bytes(Size);
  return Empty && NodeStatus !== 'down' ? 'empty' : 'unknown';
}

export function statusOf(volume: VolumeView): { tone: Tone; status: string } {
  const { Move, State, NodeStatus, Gone, Claims, Problem, Emptied } = volume;
  if (Move?.Promotion) return { tone: 'busy', status: `switching to ${Move.ToName}` };
  if (Move) {
    const verb = Move.Backup ? 'restoring' : 'moving';
    return { tone: 'busy', status: `${verb} to ${Move.ToName}, ${percent(Move.Copied, Move.Total)}%` };
  }
  if (isDeleted(volume)) return { tone: 'idle', status: 'deleted' };
  if (State === 'replaced' || State === 'conflicting') {
    return { tone: Problem?.Severity ?? 'idle', status: `${State} copy` };
  }
  if (Problem) return { tone: Problem.Severity, status: Emptied ? 'emptied or swapped' : 'second copy' };
  if (!NodeStatus || NodeStatus === 'down') return { tone: 'error', status: `node ${NodeStatus || 'removed'}` };
  if (volume.Unknown) return { tone: 'warning', status: 'unknown' };
  if (State === 'pending') return { tone: 'busy', status: 'being created' };
  if (Gone || State === 'missing') return { tone: 'error', status: 'missing' };
  return Claims?.length ? { tone: 'ok', status: 'in use' } : { tone: 'idle', status: 'unused' };
}
