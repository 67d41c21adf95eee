/**
 * The record of a restore: the hashes of the keys that it has changed, so that its undo can leave all others alone.
 *
 * The members of one group keep it with their history. So it lasts as long as it is useful, and any machine can read it.
 */
import { Bytes, SECOND_MS, sleep } from '../../base';
import { HISTORY_READ_BYTES, RESTORED_FILE } from '../../storage';
import { Problem } from '../problem';
import { KeySet } from './key-set';
import { askMember, readHistories, secondText, withMember, type HistoryContext, type Member } from './members';

const KEYS_AT_ONCE = 16_384;
const WRITE_EVERY_MS = 250;
/** The clocks of the members may differ by so much before the cluster corrects them. */
const CLOCKS_DIFFER_MS = 300;

export class RestoreRecord {
  private hashes = new KeySet();
  private writtenMs = 0;

  private constructor(
    private readonly context: HistoryContext,
    private readonly keepers: readonly Member[],
    /** The restore has this second to itself, so the state before it can be named. */
    readonly second: number,
  ) {}

  static async isPossible(context: HistoryContext): Promise<boolean> {
    return haveHistory(await readHistories(context));
  }

  /** Waits for the next second. Returns null if a group keeps no history, or is too old for a record. */
  static async begin(context: HistoryContext): Promise<RestoreRecord | null> {
    const members = await readHistories(context);
    const masters = members.filter(({ isCurrent }) => isCurrent);
    if (!haveHistory(members)) return null;
    const nowMs = Math.max(...masters.map((member) => member.nowMs));
    const second = Math.floor(nowMs / SECOND_MS) + 1;
    await sleep(context.world.timers, second * SECOND_MS - nowMs + (masters.length > 1 ? CLOCKS_DIFFER_MS : 0));
    const group = Math.min(...masters.map((member) => member.group));
    const record = new RestoreRecord(
      context,
      members.filter((member) => member.group === group),
      second,
    );
    await record.write();
    return record;
  }

  readonly add = async (database: number, keys: readonly Buffer[]): Promise<void> => {
    for (const key of keys) this.hashes.add(database, new Bytes(key));
    const isDue = this.context.world.clock.monotonicMs() - this.writtenMs > WRITE_EVERY_MS;
    if (isDue || this.hashes.size >= KEYS_AT_ONCE) await this.write();
  };

  /** Like `add`, for keys that are about to change. The record has them even if the process is killed a moment later. */
  readonly addAtOnce = (database: number, keys: readonly Buffer[]): Promise<void> => {
    for (const key of keys) this.hashes.add(database, new Bytes(key));
    return this.write();
  };

  /** Must be called at the end too. A member that is away is left out, because the undo joins what all of them have. */
  async write(): Promise<void> {
    const { context, hashes, keepers, second } = this;
    this.hashes = new KeySet();
    const words = ['SLOTCACHE', 'HISTORY', second, hashes.bytes];
    const tell = ({ id }: Member) => withMember(context, id, (client) => askMember(context, client, id, words));
    // A frozen member must not slow the restore down.
    await Promise.any(keepers.map(tell)).catch(() =>
      context.world.log('warning', 'Some changes cannot be recorded, so the undo of this restore will leave them'),
    );
    this.writtenMs = context.world.clock.monotonicMs();
  }
}

function haveHistory(members: readonly Member[]): boolean {
  const masters = members.filter(({ isCurrent }) => isCurrent);
  return masters.length > 0 && masters.every(({ restored, sets }) => restored !== undefined && sets.length > 0);
}

/** @throws Problem refused (rejects) */
export async function readRecord(context: HistoryContext, members: readonly Member[], second: number): Promise<KeySet> {
  const changed = new KeySet();
  const keepers = members.flatMap(({ id, restored = [] }) =>
    restored.filter((each) => each.second === second).map(({ size }) => ({ id, size })),
  );
  if (keepers.length === 0) throw new Problem('refused', `no restore is recorded that began at ${secondText(second)}`);
  for (const { id, size } of keepers) {
    await withMember(context, id, async (client) => {
      for (let at = 0; at < size; at += HISTORY_READ_BYTES) {
        const words = ['SLOTCACHE', 'HISTORY', second, RESTORED_FILE, at];
        changed.addBytes((await askMember(context, client, id, words)) as Buffer);
      }
    });
  }
  return changed;
}
