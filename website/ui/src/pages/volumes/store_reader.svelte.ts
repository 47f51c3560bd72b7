// Listings of the backup stores, which are too slow and too costly to watch.
import { slowRequest } from '../../lib/api';
import { compute, type Computed } from '../../lib/compute.svelte';
import { watch } from '../../lib/live.svelte';
import type { BackupError, BackupTarget, ClusterStatus } from '../../lib/schema';

interface Listing<T> {
  Backups: T[] | null;
  Errors: BackupError[] | null;
}

export interface StoreReader<T> {
  listing: Computed<Listing<T>>;
  readonly stores: BackupTarget[];
}

const everyMs = 60_000; // A bucket charges for each request.

/**
 * Lists the backups at a path. It does so again as soon as `changed` returns another text, or the servers notice that
 * backups fail or work again. It has no time limit, because the servers have one, and their error names the store.
 */
export function readStores<T>(
  path: () => string | undefined,
  changed: (stores: BackupTarget[]) => string = () => '',
): StoreReader<T> {
  const status = watch<ClusterStatus>(() => '/v1/status');
  const stores = $derived(status.data?.Backups ?? []);
  const problems = $derived(status.data?.Problems.filter((p) => p.Kind?.includes('backup')) ?? []);
  const state = $derived([changed(stores), ...problems.map((p) => p.ID)].join());
  const current = $derived(path());
  const listing = compute<Listing<T>>(
    (signal) => {
      void state;
      return current ? slowRequest('GET', current, undefined, signal).then(JSON.parse) : undefined;
    },
    { everyMs, hasErrors: ({ Errors }) => !!Errors?.length },
  );
  return {
    listing,
    get stores() {
      return stores;
    },
  };
}
