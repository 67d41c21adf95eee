/**
 * Deletes the keys that match a pattern, or lets them expire, in a cluster that is in use.
 *
 * A first pass finds the keys, for a preview. The second one changes only those, so a key that is created while somebody reads the
 * preview stays. Both go in short steps, and rest after each for as long as it took. So they slow down when the cluster does.
 */
import { Bytes, CacheError, quote } from '../base';
import { filledDatabases, type RestoreContext } from './backup/restore';
import { Sender, type Answer } from './backup/sender';
import { rest } from './context';
import { KeySet } from './history/key-set';

const SCAN_COUNT = 500;
const EXAMPLES = 5;
const EXAMPLE_BYTES_MAX = 60;

export interface SweepOptions {
  readonly pattern: string;
  /** The default is all that have keys. */
  readonly databases?: readonly number[] | undefined;
  /** Null deletes the keys. A key that expires sooner keeps its expiry. */
  readonly ttlMs: number | null;
}

export interface FoundKeys {
  readonly database: number;
  /** SCAN may return a key twice while slots move, so this can be a little too high. */
  readonly count: number;
  readonly examples: readonly string[];
}

export class KeySweep {
  readonly found: FoundKeys[] = [];
  private readonly chosen = new KeySet();

  private constructor(
    private readonly context: RestoreContext,
    private readonly options: SweepOptions,
  ) {}

  static async prepare(context: RestoreContext, options: SweepOptions): Promise<KeySweep> {
    const sweep = new KeySweep(context, options);
    for (const database of await filledDatabases(context, options.databases)) await sweep.find(database);
    return sweep;
  }

  /** Resolves with the number of keys that it has changed. @param record is told of keys before they change */
  async run(record: ((database: number, keys: readonly Buffer[]) => Promise<void>) | undefined): Promise<number> {
    const { ttlMs } = this.options;
    let count = 0;
    for (const { database } of this.found) {
      await this.scan(database, async (all, sender) => {
        const keys = all.filter((key) => this.chosen.has(database, new Bytes(key)));
        if (keys.length === 0) return;
        await record?.(database, keys);
        const commands = keys.map((key) => (ttlMs === null ? ['UNLINK', key] : ['PEXPIRE', key, ttlMs, 'LT']));
        for (const answer of await sender.ask(database, commands)) count += Number(replyIn(answer));
        this.context.report(`${count} keys changed so far`);
      });
    }
    return count;
  }

  private async find(database: number): Promise<void> {
    const examples: string[] = [];
    const sizeBefore = this.chosen.size;
    await this.scan(database, (keys) => {
      for (const key of keys) this.chosen.add(database, new Bytes(key));
      examples.push(
        ...keys.slice(0, EXAMPLES - examples.length).map((key) => quote(key.subarray(0, EXAMPLE_BYTES_MAX))),
      );
      this.context.report(`${this.chosen.size} keys found so far`);
    });
    if (examples.length > 0) this.found.push({ database, count: this.chosen.size - sizeBefore, examples });
  }

  private async scan(database: number, take: (keys: Buffer[], sender: Sender) => Promise<void> | void): Promise<void> {
    const { connect, signal, world } = this.context;
    const sender = new Sender(world, connect, signal);
    let cursor = '0';
    try {
      do {
        const startMs = world.clock.monotonicMs();
        const page = await sender.command(database, 'SCAN', cursor, 'MATCH', this.options.pattern, 'COUNT', SCAN_COUNT);
        const [next, keys] = page as [Buffer, Buffer[]];
        cursor = String(next);
        await take(keys, sender);
        await rest(this.context, world.clock.monotonicMs() - startMs);
      } while (cursor !== '0');
    } finally {
      sender.close();
    }
  }
}

function replyIn(answer: Answer): Exclude<Answer, CacheError> {
  if (answer instanceof CacheError) throw answer;
  return answer;
}
