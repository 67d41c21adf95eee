/**
 * Preview: compares the keys of a restore with those that are there now. Clients go on writing, so its numbers are those of one moment.
 */
import { Bytes, MIB } from '../../base';
import { Payloads } from '../../nodes/mirror';
import { Dumps, memoryUsage, NO_EXPIRY, scan, type Database, type Keyspace } from '../../storage';
import { completeInfo, type RestoreContext } from '../backup/restore';
import { Sender } from '../backup/sender';
import { poll } from '../context';
import { KeySet } from './key-set';

export interface Outcome {
  count: number;
  readonly examples: { readonly database: number; readonly key: Buffer }[];
}

const KEYS_AT_ONCE = 1000;
const EXAMPLES_MAX = 5;
const SAMPLES = 5;
/** DUMP of a larger value would block its server, so such a key counts as changed. */
const COMPARED_BYTES_MAX = MIB;
const DUMPED_BYTES_MAX = 8 * MIB;

export class Preview {
  /** Keys that are missing now, keys with another value or expiry, equal keys, and keys that the restore lacks. */
  readonly outcomes: Record<'return' | 'change' | 'same' | 'go', Outcome> = {
    return: { count: 0, examples: [] },
    change: { count: 0, examples: [] },
    same: { count: 0, examples: [] },
    go: { count: 0, examples: [] },
  };
  private readonly sender: Sender;
  private readonly payloads: Payloads;
  private readonly restored = new KeySet();

  /** @param onlyMissing whether `add` removes the keys that exist now from its keyspace, and counts them as the same */
  constructor(
    private readonly context: RestoreContext,
    private readonly onlyMissing: boolean,
  ) {
    this.sender = new Sender(context.world, () => context.connect({ binary: true }), context.signal);
    this.payloads = new Payloads(context.world.random);
  }

  /** Compares some of the keys that would be restored. */
  async add(keyspace: Keyspace): Promise<void> {
    const filled = await filledDatabases(this.context);
    const name = new Bytes();
    for (const database of keyspace.usedDatabases()) {
      let cursor = 0;
      do {
        const keys: Buffer[] = [];
        cursor = scan(database, cursor, KEYS_AT_ONCE, (record) => {
          this.restored.add(database.index, keyspace.records.key(record, name));
          keys.push(Buffer.from(name.copy()));
        });
        if (filled.includes(database.index)) await this.compare(keyspace, database, keys);
        else for (const key of keys) this.note('return', database.index, key);
      } while (cursor !== 0);
    }
  }

  /** Counts the keys that `--flush` would delete. It must be called after the last `add`. */
  addFlush(pattern: string | null): Promise<void> {
    return this.visitOthers(pattern, (database, keys) => keys.forEach((key) => this.note('go', database, key)));
  }

  /** Deletes those keys. The others stay until the restore replaces them, so clients never miss them. */
  flush(pattern: string | null): Promise<void> {
    return this.visitOthers(pattern, async (database, keys) => {
      const replies = await this.sender.ask(
        database,
        keys.map((key) => ['UNLINK', key]),
      );
      const refusal = replies.find((reply) => reply instanceof Error);
      if (refusal !== undefined) throw refusal;
    }).finally(() => this.close());
  }

  close(): void {
    this.sender.close();
  }

  /** Visits the present keys that match and that the restore lacks. */
  private async visitOthers(
    pattern: string | null,
    visit: (database: number, keys: Buffer[]) => Promise<void> | void,
  ): Promise<void> {
    for (const database of await filledDatabases(this.context)) {
      let cursor = '0';
      do {
        const [reply] = await this.sender.ask(database, [
          ['SCAN', cursor, 'MATCH', pattern ?? '*', 'COUNT', KEYS_AT_ONCE],
        ]);
        if (reply instanceof Error) throw reply;
        const [next, keys] = reply as [Buffer, Buffer[]];
        await visit(
          database,
          keys.filter((key) => !this.restored.has(database, new Bytes(key))),
        );
        cursor = String(next);
      } while (cursor !== '0');
    }
  }

  private async compare(keyspace: Keyspace, database: Database, keys: readonly Buffer[]): Promise<void> {
    const sizes = await this.sender.sizesOf(database.index, keys, SAMPLES);
    let compared: Buffer[] = [];
    let bytes = 0;
    for (const [i, key] of keys.entries()) {
      const record = sizes[i] === 0 ? 0 : database.peek(new Bytes(key));
      if (record === 0) {
        this.note('return', database.index, key);
      } else if (this.onlyMissing) {
        this.note('same', database.index, key);
        database.evict(record);
      } else if (Math.max(sizes[i], memoryUsage({ keyspace }, database, record, SAMPLES)) > COMPARED_BYTES_MAX) {
        this.note('change', database.index, key);
      } else {
        compared.push(key);
        bytes += sizes[i];
      }
      if (bytes < DUMPED_BYTES_MAX && i < keys.length - 1) continue;
      await this.compareValues(keyspace, database, compared);
      [compared, bytes] = [[], 0];
    }
  }

  private async compareValues(keyspace: Keyspace, database: Database, keys: readonly Buffer[]): Promise<void> {
    const dumps = new Dumps(keyspace);
    const replies = await this.sender.ask(
      database.index,
      keys.flatMap((key) => [
        ['DUMP', key],
        ['PEXPIRETIME', key],
      ]),
    );
    for (const [i, key] of keys.entries()) {
      const record = database.peek(new Bytes(key));
      const expiry = keyspace.records.expiry(record);
      const payload = replies[2 * i];
      const isSame =
        payload instanceof Buffer &&
        replies[2 * i + 1] === (expiry === NO_EXPIRY ? -1 : expiry) &&
        this.payloads.areEqual(Buffer.from(dumps.dump(database, record, true)), payload) === true;
      this.note(isSame ? 'same' : 'change', database.index, key);
    }
  }

  private note(kind: keyof Preview['outcomes'], database: number, key: Buffer): void {
    const outcome = this.outcomes[kind];
    if (outcome.count++ < EXAMPLES_MAX) outcome.examples.push({ database, key });
  }
}

async function filledDatabases(context: RestoreContext): Promise<number[]> {
  const info = await poll(context, () => completeInfo(context));
  return [...info.matchAll(/^db(\d+):keys=[1-9]/gm)].map(([, index]) => Number(index));
}
