/**
 * Restores a backup through a proxy, so that the cluster may have other groups than the backup.
 *
 * A move or a failover loses no write, and the Sender repeats what is refused meanwhile. Only a master without a write quorum or
 * without an append-only file may take acknowledged keys with it. Then the changes are sent once more, which leaves each key
 * alone that a client has written (changes.ts).
 */
import { CacheError, MINUTE_MS, within } from '../../base';
import type { Client } from '../../net';
import { infoField } from '../../parts/metrics';
import type { CommandArgument, Reply } from '../../resp';
import { poll, type OperationContext } from '../context';
import type { ConfigClient } from '../control/client';
import { Problem } from '../problem';
import type { SlotFinder } from './large-values';
import { whyNotRestorable, type Layout } from './layout';
import type { Loaded } from './load-rdb';
import { isPassing } from './sender';

export interface RestoreContext extends OperationContext {
  /** It is null for a single server. */
  readonly control: ConfigClient | null;
  /** Opens a connection in RESP2 to a proxy, or to the single server. */
  readonly connect: (options?: { binary: boolean }) => Promise<Client>;
}

export interface RestorePlan {
  readonly layout: Layout;
  /** Whether keys that were in one group may be divided. */
  readonly isForced: boolean;
  /** Whether all present keys are deleted first. The caller must have checked the files by then. */
  readonly flushes: boolean;
  /** A restore of some keys neither stops backups, nor counts as the end of an interrupted restore. */
  readonly isPartial?: boolean;
  /** Sends all changes. It may be called again. */
  load(): Promise<Loaded>;
}

export interface Restored extends Loaded {
  /** How many keys a full cache has evicted meanwhile, old ones or restored ones. Unless that was accepted, it is no success. */
  readonly evicted: number;
}

const LOADS_MAX = 3;

export async function restore(given: RestoreContext, plan: RestorePlan): Promise<Restored> {
  // The failover of a silent master takes longer than one request of cachectl may.
  const context = { ...given, patienceMs: Math.max(given.patienceMs, MINUTE_MS / 2) };
  const { control, world } = context;
  if (control !== null) await applyLayout(control, plan);
  let before = await poll(context, () => readState(context));
  if (plan.isPartial !== true) await markRestore(context, 'RESTORE BEGIN');
  try {
    if (plan.flushes) await poll(context, () => ask(context, 'FLUSHALL'));
    // Until the flush, a full cache may still evict keys that nobody wants to keep.
    const evictedBefore = plan.flushes ? await evictedKeysOf(context) : before.evicted;
    for (let loads = 1; loads <= LOADS_MAX; loads++) {
      const loaded = await plan.load();
      const after = await poll(context, () => readState(context));
      if (after.stamp === before.stamp || before.losesNothing) {
        if (plan.isPartial !== true && loaded.failure === '') await markRestore(context, 'RESTORE END');
        return { ...loaded, evicted: Math.max(0, after.evicted - evictedBefore) };
      }
      world.log('warning', 'A master has changed, and may lack restored keys. So those are sent again.');
      before = after;
    }
    throw new CacheError('UNKNOWN_OUTCOME', `a master has changed during each of ${LOADS_MAX} tries`);
  } catch (error) {
    if (!context.signal.aborted) (error as Error).message += '\nOnly a part is restored.';
    throw error;
  }
}

/** Between the two marks, `backUp` refuses. */
async function markRestore(context: RestoreContext, mark: 'RESTORE BEGIN' | 'RESTORE END'): Promise<void> {
  const { control } = context;
  if (control === null) return;
  await poll(context, () => control.change(mark));
}

/** Notes the uses of the databases, so that no later plan divides them unasked. */
async function applyLayout(control: ConfigClient, { flushes, isForced, layout }: RestorePlan): Promise<void> {
  const view = await control.view();
  if (view.ranges().length === 0) throw new Problem('refused', 'the slots have no owners yet');
  if (flushes && view.dualWrite !== null)
    throw new Problem(
      'conflict',
      'during a dual write, --flush would empty the other server too; end the dual write first',
    );
  const reason = isForced ? null : whyNotRestorable(layout, view);
  if (reason !== null) throw new Problem('refused', `${reason} first, or give --force`);
  for (const { database, mayDivide, uses = {} } of layout.databases ?? []) {
    for (const [use, example] of Object.entries(uses)) await control.change('DATABASES NOTE', database, use, example);
    if (mayDivide && view.databases.modeOf(database) !== 'whole') await control.change('DATABASES DIVIDE', database);
  }
}

export async function hasKeys(context: RestoreContext): Promise<boolean> {
  return /^db\d+:keys=[1-9]/m.test(await poll(context, () => completeInfo(context)));
}

export async function evictedKeysOf(context: RestoreContext): Promise<number> {
  return Number(infoField(await poll(context, () => completeInfo(context)), 'evicted_keys'));
}

export async function slotFinderOf(context: RestoreContext): Promise<SlotFinder | undefined> {
  const { control } = context;
  if (control === null) return undefined;
  const view = await poll(context, () => control.view());
  return (database, key) => view.slotOf(database, key, 0, key.length);
}

/** The stamp changes with each change or restart of a master. */
async function readState(context: RestoreContext): Promise<{ stamp: string; losesNothing: boolean; evicted: number }> {
  // The masters are asked first, because the config servers learn of a crash a moment later.
  await ask(context, 'DBSIZE');
  const info = await completeInfo(context);
  const evicted = Number(infoField(info, 'evicted_keys'));
  // The config servers of 0.6.0 do not pass these fields on, so there the defaults are assumed.
  const hasLog = (own: string): boolean => infoField(own, 'aof_enabled') !== '0';
  if (context.control === null) return { stamp: infoField(info, 'run_id') ?? '', losesNothing: hasLog(info), evicted };
  const rows = await context.control.read('NODE LIST');
  const view = await context.control.view();
  const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0);
  const changing = owners.find(({ state }) => state !== 'serving');
  if (changing !== undefined) throw new CacheError('TIMEOUT', `group ${changing.id} is ${changing.state}`);
  const masters = view.groups.map(({ epoch, master }) => [epoch, rows.find(({ id }) => id === master?.id)?.['run-id']]);
  const losesNothing = (await context.control.read('DUALWRITE FACTS')).masters.every(
    (master) =>
      hasLog(master.info) &&
      /^slotcache_/m.test(master.info) &&
      infoField(master.info, 'slotcache_write_quorum') !== '0',
  );
  return { stamp: JSON.stringify(masters), losesNothing, evicted };
}

/** The INFO of a proxy lacks the groups that answer late. */
export async function completeInfo(context: RestoreContext): Promise<string> {
  const info = String(await ask(context, 'INFO'));
  const missing = infoField(info, 'slotcache_missing_groups');
  if (missing !== null) throw new CacheError('TIMEOUT', `these groups do not answer: ${missing}`);
  // A gateway hides this section from a tenant. It would also put the tenant's prefix in front of each restored key.
  if (context.control !== null && !info.includes('# Keyspace'))
    throw new Problem(
      'refused',
      "the proxy's keyPrefix would rename the restored keys. Name another proxy with --proxy, or let keyPrefix return null for the user default",
    );
  return info;
}

async function ask({ connect, patienceMs, world }: RestoreContext, ...command: CommandArgument[]): Promise<Reply> {
  const client = await connect();
  const [reply] = await within(world.timers, patienceMs, 'the cluster', client.pipeline([command])).finally(() =>
    client.close(),
  );
  if (reply instanceof CacheError) throw new CacheError(isPassing(reply) ? 'UNKNOWN_OUTCOME' : 'REPLY', reply.message);
  return reply;
}

/** The databases that have keys now. @param chosen the default is all */
export async function filledDatabases(context: RestoreContext, chosen?: readonly number[]): Promise<number[]> {
  const info = await poll(context, () => completeInfo(context));
  const all = Array.from(info.matchAll(/^db(\d+):keys=[1-9]/gm), ([, index]) => Number(index));
  return all.filter((database) => chosen?.includes(database) !== false);
}
