// Simulations, and the assumptions that they start from. In the URL, each assumption is a query parameter.
import { post } from '../../lib/api';
import { shellQuote } from '../../lib/format';
import type { Simulation, SimulationRequest } from '../../lib/schema';

export interface Assumption {
  kind: 'down' | 'drain' | 'scale';
  /** A node or, for scale, NAME=COUNT as in the CLI. */
  target: string;
}

const subcommands = { down: 'node-down', drain: 'drain', scale: 'scale' };

export const assumptionsIn = (params: [string, string][]) =>
  params.flatMap(([kind, target]) =>
    Object.hasOwn(subcommands, kind) && target ? [{ kind, target } as Assumption] : [],
  );

export const commandFor = (assumptions: Assumption[]) =>
  ['cube sim', ...assumptions.map(({ kind, target }) => `${subcommands[kind]} ${shellQuote(target)}`)].join(' ');

/** Splits the target of a scale assumption. The count is undefined if it isn't a number. */
export function parseScale(target: string): { name: string; count?: number } {
  const [, name, count] = /^(.+)=(\d{1,9})$/.exec(target) ?? [];
  return name ? { name, count: Number(count) } : { name: target };
}

function changeFor({ kind, target }: Assumption): SimulationRequest['Changes'][number] {
  if (kind !== 'scale') return kind === 'down' ? { NodeDown: target } : { Drain: target };
  const { name, count } = parseScale(target);
  if (count === undefined) throw new Error(`invalid scale "${target}": use a name and a count, such as web=12`);
  const [Job, Task] = name.split('/');
  return { Scale: { Job, Task, Count: count } };
}

export const simulate = async (assumptions: Assumption[], signal: AbortSignal) =>
  post<Simulation, SimulationRequest>('/v1/simulate', { Changes: assumptions.map(changeFor) }, signal);

/** Lists the affected tasks of all jobs, each with the name that the CLI shows. */
export const tasksOf = (simulation: Simulation) =>
  (simulation.Jobs ?? []).flatMap(({ Name, Tasks }) =>
    (Tasks ?? []).map((task) => {
      const sameName = Tasks!.length === 1 && Name.slice(Name.indexOf(':') + 1) === task.Task;
      return { ...task, job: Name, name: sameName ? Name : `${Name}/${task.Task}` };
    }),
  );
