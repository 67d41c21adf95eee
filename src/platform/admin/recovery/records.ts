/**
 * What cache-admin stores so that it can be lost.
 *
 * The hosts of a cluster always have its latest record (copies.ts), so records come back from there (adoption.ts), and never
 * from a backup. A cluster without such a copy is read from its nodes (rebuild.ts). All else, such as accounts and hosts,
 * is in the backups of the state (state-backups.ts).
 */
import type { Revision } from '../../agent';
import type { ClusterRecord } from '../clusters/records';
import type { Deferred } from '../hosts/deployer';
import { HOSTS, type HostRecord } from '../hosts/records';
import type { Plan } from '../plans/plan';
import type { Platform } from '../platform';
import { Table, type Change } from '../store';
import type { Task } from '../tasks/machine';

/** It must grow when an older admin would misread a record or a plan. */
export const CONTENTS_FORMAT = 1;

/** All that the admin needs to manage a cluster. */
export interface Contents {
  readonly cluster: ClusterRecord;
  readonly open: { readonly task: Task; readonly plan: Plan } | null;
  readonly deferred: readonly Deferred[];
}

/** Contents that were found, with what an operator should know about them. */
export interface Finding extends Contents {
  readonly warnings: readonly string[];
  /** Reasons to refuse the adoption unless it is forced. */
  readonly objections: readonly string[];
}

/** For each cluster, the last revision of each epoch in which it was changed, oldest first. It outlasts the cluster. */
export const REVISIONS = new Table<readonly Revision[]>('revisions');
/** Clusters that an older state had. They are adopted without an operator, if nothing is in doubt. */
export const AWAITED = new Table<{ readonly name: string; readonly business: string }>('awaited');
export const EPOCH = new Table<number>('epoch');

/** With the time in it, an admin that starts from an older state has the highest epoch too. */
export function beginEpoch({ store, world }: Pick<Platform, 'store' | 'world'>, above = 0): void {
  const last = Math.max(store.get(EPOCH, '') ?? 0, above);
  store.commit(EPOCH.put('', Math.max(last + 1, Math.floor(world.clock.wallMs()))));
}

/** The drain in an older state may have ended long ago, and the host may have new nodes. */
export function withoutDrain({ drainedBy: _drainedBy, ...host }: HostRecord): Change {
  return HOSTS.put(host.name, host);
}

export function compareRevisions(a: Revision, b: Revision): number {
  return a.epoch - b.epoch || a.number - b.number;
}
