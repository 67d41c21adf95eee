/**
 * Backs a cluster up, as one RDB file for each group that has slots.
 *
 * The files are of different moments, so a backup fails if slots move, a master changes or a restore runs meanwhile. A Problem
 * says that an operator must act; after any other error, a later try may succeed.
 */
import { CacheError, within, type Pieces } from '../../base';
import { RESTORE_REMEDY, type NodeListRow } from '../../nodes/config';
import { infoField, keyCountOf } from '../../parts/metrics';
import { type ClusterView } from '../../slots';
import type { OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { refuseStrays } from '../control/strays';
import { logIn, type NodeLogin } from '../login';
import { Problem } from '../problem';
import { snapshotOf } from './fetch-rdb';

export interface BackupContext extends OperationContext {
  readonly control: ConfigClient;
  /** A replica spares the master, but may lack its last writes. */
  readonly prefersReplicas: boolean;
  loginAt(member: string): NodeLogin;
}

export interface Snapshot {
  readonly group: number;
  readonly member: string;
  /** The memory that the data take. */
  readonly usedBytes: number;
  readonly pieces: Pieces;
}

/**
 * Each snapshot must be read to its end before the next. They are a backup only if the iteration ends without an error.
 * `keys` then says about how many keys they have.
 */
export async function backUp(
  context: BackupContext,
): Promise<{ view: ClusterView; snapshots: AsyncIterable<Snapshot>; keys: () => number }> {
  const { signal, world } = context;
  const { members, stamp, view } = await readSources(context);
  let keys = 0;
  async function* snapshots(): AsyncIterable<Snapshot> {
    for (const member of members) {
      const { group, id } = member;
      const info = await identify(context, member);
      const usedBytes = Number(infoField(info, 'used_memory_dataset'));
      yield { group, member: id, usedBytes, pieces: snapshotOf(world, context.loginAt(id), signal) };
      // The member may have been emptied, or filled, between the first look and the start of its snapshot.
      keys += Math.min(keyCountOf(info), keyCountOf(await identify(context, member)));
    }
    if ((await readSources(context)).stamp !== stamp)
      throw interrupted('slots or masters have changed meanwhile, or a restore has run');
  }
  return { view, snapshots: snapshots(), keys: () => keys };
}

/** The stamp changes with each move, change of master and restore. */
async function readSources({ control, prefersReplicas }: BackupContext) {
  const view = await control.view();
  const list = await control.read('MOVE LIST');
  const rows = await control.read('NODE LIST');
  const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0);
  if (owners.length === 0) throw new Problem('refused', 'the slots have no owners yet');
  if (list.moves.length + list.leftovers.length > 0)
    throw new Problem('conflict', "slots are moving; try again after 'slotcache moves wait'");
  const restoreCount = await refuseUnfinishedRestore(control);
  // In a restore, a stray could replace the key of its owner.
  await refuseStrays(control, 0);
  const replicas = rows.filter(
    (row) => prefersReplicas && row.health === 'up' && row.link === 'up' && row['in-sync'] !== 'no',
  );
  const members = owners.map(({ id, master, state }) => {
    const member = replicas.find(({ group }) => group === id) ?? rows.find((row) => row.id === master?.id);
    if (state !== 'serving' || member === undefined) throw interrupted(`group ${id} is ${state}`);
    return member;
  });
  const epochs = owners.map(({ epoch }) => epoch);
  return { view, members, stamp: JSON.stringify([view.ranges(), list['first-id'], epochs, restoreCount]) };
}

/**
 * Returns how many restores have begun.
 * @param name that of a cluster on the platform, whose verbs differ
 * @throws Problem conflict (rejects)
 */
export async function refuseUnfinishedRestore(control: ConfigClient, name?: string) {
  const { count, running } = await control.read('RESTORE SHOW');
  if (running !== 'yes') return count;
  const remedy =
    name === undefined
      ? RESTORE_REMEDY
      : `Load or delete without a backup (--no-backup), or keep the keys as they are with 'slotcache backups restore --abandon --cluster ${name}'`;
  throw new Problem('conflict', `a restore has not ended. ${remedy}`);
}

/** Returns the INFO of a member. A process that the config servers have not seen yet may be empty, and is refused. */
async function identify(context: BackupContext, { id, 'run-id': runId }: NodeListRow): Promise<string> {
  const { patienceMs: limitMs, world } = context;
  const client = await logIn(world.timers, context.loginAt(id), { protocol: 2, limitMs });
  const info = String(await within(world.timers, limitMs, id, client.command('INFO')).finally(() => client.close()));
  if (infoField(info, 'run_id') !== runId) throw interrupted(`${id} has restarted, or another node answers there`);
  return info;
}

function interrupted(reason: string): CacheError {
  return new CacheError('UNKNOWN_OUTCOME', `${reason}; try again`);
}
