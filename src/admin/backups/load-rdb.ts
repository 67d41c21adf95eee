/**
 * Sends the contents of an RDB file to a proxy, which spreads the keys over its groups.
 *
 * The file is loaded piece by piece into a keyspace of its own. The keys of each piece become RESTORE commands, and the
 * keyspace is emptied again. So the memory is that of two pieces, or a few times the largest value. Every command
 * replaces what is there, so the load can be repeated. A value is converted in one go: a collection of a million
 * elements blocks this process, and then the target, for a second or two.
 */
import { createHash } from 'node:crypto';
import { Bytes, CacheError, nextTurn, quote, type ReadableFile, type World } from '../../base';
import type { Client } from '../../net';
import type { CommandArgument } from '../../resp';
import { Dumps, forEachKey, RdbLoader, type Database, type Keyspace } from '../../storage';
import { StandardKeyspace } from '../../values';

const HASHED_PIECE_BYTES = 1024 * 1024;
const LOADED_PIECE_BYTES = 128 * 1024;
/** The part of the progress that is for the checksum. */
const CHECKSUM_SHARE = 0.05;
/** Only the target decides which databases exist. This limit is against damaged numbers. */
const DATABASES_MAX = 65_536;
const KEY_BYTES_SHOWN = 64;

type Restore = readonly [name: 'RESTORE', key: Uint8Array, ...rest: CommandArgument[]];

/**
 * Sends nothing unless the checksum is right. Rejects if the target refuses anything; it then has a part of the keys.
 * @param target not used by others meanwhile; it is in database 0 after a success
 * @returns the number of keys that were sent; those that have expired are not
 */
export async function loadRdb(
  world: World,
  { path, sha256 }: { path: string; sha256: string },
  target: Client,
  signal: AbortSignal,
  progress: (share: number) => void,
): Promise<{ keys: number }> {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  /** Lets other work of the process run. */
  const reach = async (share: number): Promise<void> => {
    progress(share);
    await nextTurn(world.timers);
    signal.throwIfAborted();
  };
  try {
    if ((await sha256Of(file, (share) => reach(share * CHECKSUM_SHARE))) !== sha256) {
      throw new CacheError('BAD_RDB', `'${path}' is damaged: its SHA-256 differs from that of the backup`);
    }
    const sender = new Sender(target, signal);
    await send(world, file, keyspace, sender, (share) => reach(CHECKSUM_SHARE + share * (1 - CHECKSUM_SHARE)));
    progress(1);
    return { keys: sender.keys };
  } finally {
    keyspace.flushAll();
    file.close();
  }
}

async function sha256Of(file: ReadableFile, reach: (share: number) => Promise<void>): Promise<string> {
  const hash = createHash('sha256');
  const piece = Buffer.allocUnsafe(HASHED_PIECE_BYTES);
  for (let position = 0; ;) {
    const length = file.read(piece, 0, piece.length, position);
    if (length === 0) return hash.digest('hex');
    hash.update(piece.subarray(0, length));
    position += length;
    await reach(position / file.size);
  }
}

async function send(
  { clock }: World,
  file: ReadableFile,
  keyspace: Keyspace,
  sender: Sender,
  reach: (share: number) => Promise<void>,
): Promise<void> {
  const dumps = new Dumps(keyspace);
  const databases = new Set<Database>();
  const into = (index: number): Database => {
    databases.add(keyspace.database(index));
    return keyspace.database(index);
  };
  const loader = new RdbLoader(keyspace, file, { keepsExpired: false, into });
  for (let isDone = false; !isDone;) {
    const pieceEnd = loader.position + LOADED_PIECE_BYTES;
    keyspace.setTime(clock.wallMs());
    isDone = loader.step(() => loader.position >= pieceEnd);
    for (const database of databases) await sender.restore(database.index, restoresOf(keyspace, database, dumps));
    keyspace.flushAll();
    await reach(loader.position / file.size);
  }
  for (const code of loader.functions) await sender.command('a function library', 'FUNCTION', 'LOAD', 'REPLACE', code);
  await sender.command('database 0', 'SELECT', 0);
}

/** Leaves out the keys that have expired. For a record, as for RESTORE, the expiry 0 means none. */
function restoresOf({ records }: Keyspace, database: Database, dumps: Dumps): Restore[] {
  const commands: Restore[] = [];
  const key = new Bytes();
  forEachKey(database, (record) => {
    const payload = dumps.dump(database, record, false);
    commands.push(['RESTORE', records.key(record, key).copy(), records.expiry(record), payload, 'REPLACE', 'ABSTTL']);
  });
  return commands;
}

/** Keeps one batch on its way while the next is prepared. */
class Sender {
  keys = 0;
  private database = -1;
  private unanswered: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly target: Client,
    private readonly signal: AbortSignal,
  ) {}

  async restore(database: number, commands: readonly Restore[]): Promise<void> {
    if (commands.length === 0) return;
    // Not in the pipeline: after a refused SELECT, the keys would replace those of another database.
    if (database !== this.database) await this.command(`database ${database}`, 'SELECT', database);
    this.database = database;
    await this.answered();
    this.start(commands, (i) => `the key ${quote(commands[i][1].subarray(0, KEY_BYTES_SHOWN))}`);
    this.keys += commands.length;
  }

  async command(what: string, ...command: CommandArgument[]): Promise<void> {
    await this.answered();
    this.start([command], () => what);
    await this.answered();
  }

  private start(commands: readonly (readonly CommandArgument[])[], describe: (index: number) => string): void {
    this.unanswered = this.target.pipeline(commands).then((replies) => {
      for (const [i, reply] of replies.entries()) {
        if (reply instanceof CacheError)
          throw new CacheError('REPLY', `the cluster refused ${describe(i)}: ${reply.message}`);
      }
    });
    // `answered` reports the failure.
    this.unanswered.catch(() => {});
  }

  private answered(): Promise<unknown> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', abort, { once: true });
      this.unanswered.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
    });
  }
}
