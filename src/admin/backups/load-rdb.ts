/**
 * Sends the contents of an RDB file to a proxy, which spreads the keys over its groups.
 *
 * The file is loaded piece by piece into a keyspace of its own. TransferFormat turns the keys of each piece into
 * commands, and the keyspace is emptied again. So the memory is that of two pieces, or a few times the largest value. A
 * large collection is sent in parts, so that it does not block the target; this process still decodes it in one go.
 *
 * The load can be repeated after an interruption, because the first command for a key replaces or deletes what is
 * there. Keys that have expired are sent too, and the target drops them. If they were skipped, a value that an earlier
 * attempt had sent without its expiry would stay for ever.
 */
import { createHash } from 'node:crypto';
import { CacheError, KIB, MIB, nextTurn, quote, type ReadableFile, type World } from '../../base';
import type { Client } from '../../net';
import { decodeReply, replyEnd, type CommandArgument } from '../../resp';
import { forEachKey, RdbLoader, SnapshotWalk, TransferFormat, type Keyspace, type LargeLimits } from '../../storage';
import { StandardKeyspace } from '../../values';

const HASHED_PIECE_BYTES = MIB;
const LOADED_PIECE_BYTES = 128 * KIB;
const BATCH_BYTES = 256 * KIB;
/**
 * Smaller values go as one RESTORE, which is much cheaper than a command for each element. So does every stream, because
 * commands cannot express all of its consumer groups.
 */
const LARGE: LargeLimits = { elements: 8192, nodes: 256, streamNodes: Infinity };
/** The part of the progress that is for the checksum. */
const CHECKSUM_SHARE = 0.05;
/** Only the target decides which databases exist. This limit is against damaged numbers. */
const DATABASES_MAX = 65_536;
const KEY_BYTES_SHOWN = 64;

/**
 * Sends nothing unless the checksum is right. Rejects if the target refuses anything; it then has a part of the keys.
 * @param target not used by others meanwhile; it is in database 0 after a success
 * @returns the number of keys that have not expired
 */
export async function loadRdb(
  world: World,
  { path, sha256, skipsUnknownKeys = false }: { path: string; sha256: string; skipsUnknownKeys?: boolean },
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
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, skipsUnknownKeys });
    const keys = await send(world, loader, keyspace, sender, () =>
      reach(CHECKSUM_SHARE + (loader.position / file.size) * (1 - CHECKSUM_SHARE)),
    );
    for (const [type, count] of loader.skippedKeys)
      world.log('warning', `Skipped ${count} keys of the unknown type ${type} in '${path}'`);
    progress(1);
    return { keys };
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
  loader: RdbLoader,
  keyspace: Keyspace,
  sender: Sender,
  advanced: () => Promise<void>,
): Promise<number> {
  const format = new TransferFormat(keyspace);
  let keys = 0;
  for (let isDone = false; !isDone;) {
    const pieceEnd = loader.position + LOADED_PIECE_BYTES;
    keyspace.setTime(clock.wallMs());
    isDone = loader.step(() => loader.position >= pieceEnd);
    const walk = new SnapshotWalk(keyspace, format, LARGE);
    try {
      for (let isSent = false; !isSent;) {
        isSent = walk.run(() => walk.out.length >= BATCH_BYTES);
        await sender.restore(walk.out.take());
        await advanced();
      }
    } catch (error) {
      walk.abandon();
      throw error;
    }
    for (const database of keyspace.usedDatabases()) forEachKey(database, () => keys++);
    keyspace.flushAll();
  }
  for (const code of loader.functions) await sender.command('a function library', 'FUNCTION', 'LOAD', 'REPLACE', code);
  await sender.command('database 0', 'SELECT', 0);
  return keys;
}

/** Keeps one batch on its way while the next is prepared. */
class Sender {
  private database = '';
  private unanswered: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly target: Client,
    private readonly signal: AbortSignal,
  ) {}

  /** Sends whole commands in RESP. */
  async restore(bytes: Buffer): Promise<void> {
    const batch: Buffer[][] = [];
    for (let start = 0, end; start < bytes.length; start = end) {
      end = replyEnd(bytes, start, bytes.length);
      const command = decodeReply(bytes, start, end, { binary: true }) as Buffer[];
      if (String(command[0]) !== 'SELECT') batch.push(command);
      else if (String(command[1]) !== this.database) {
        await this.sendBatch(batch.splice(0));
        this.database = String(command[1]);
        // The reply is awaited, because after a refused SELECT the keys would replace those of another database.
        await this.command(`database ${this.database}`, ...command);
      }
    }
    await this.sendBatch(batch);
  }

  private async sendBatch(commands: readonly Buffer[][]): Promise<void> {
    if (commands.length === 0) return;
    await this.answered();
    this.start(commands, (i) => `the key ${quote(commands[i][1].subarray(0, KEY_BYTES_SHOWN))}`);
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
