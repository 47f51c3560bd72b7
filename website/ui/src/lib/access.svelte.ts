// What the signed-in user may do. The UI uses this to explain what is unavailable. The servers check every request.
import type { CallerInfo, Capability } from './schema';

export const access = $state<{ caller?: CallerInfo }>({});

/** Returns the namespace of a name such as shop:web. */
export const namespaceOf = (name: string) => (name.includes(':') ? name.slice(0, name.indexOf(':')) : 'default');

/** Explains why the user can't use a capability on a job, or on the cluster if there is no job. Empty if they can. */
export function denial(capability: Capability, job?: string): string {
  if (!access.caller) return 'Waiting for the cluster';
  const held = access.caller.Capabilities ?? {};
  const namespace = job === undefined ? '' : namespaceOf(job).split('--')[0]!; // A preview has its parent's grants.
  if ((Object.hasOwn(held, namespace) ? held[namespace] : held[''])?.includes(capability)) return '';
  if (access.caller.LockedOutOf?.includes(namespace)) {
    return `Namespace ${namespace} has host access, so you need the role operator or admin there`;
  }
  return `You need the "${capability}" capability in ${namespace ? `namespace ${namespace}` : 'all namespaces'}`;
}

/** Returns a name with its namespace, in the form that the servers use. */
export const qualified = (namespace: string, name: string) => (namespace === 'default' ? name : `${namespace}:${name}`);

/** Returns a namespace in which the user has a capability, preferably the default one. */
export function namespaceWith(capability: Capability): string | undefined {
  return ['default', ...Object.keys(access.caller?.Capabilities ?? {})].find((name) => !denial(capability, `${name}:`));
}
