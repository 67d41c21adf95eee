/**
 * Sends the contents of an RDB file to a proxy, which spreads the keys over its groups.
 *
 * The file is loaded piece by piece into a keyspace of its own. TransferFormat turns the keys of each piece into
 * commands, and the keyspace is emptied again. So the memory is that of a piece, or a few times the largest value. A
 * large collection is sent in parts, so that it does not block the target; this process still decodes it in one go.
 *
 * A piece, or the whole load, can be repeated after a failure, because the first command for a key replaces or deletes
 * what is there. A single batch cannot: it may have a part of a list, which would then be there twice. Keys that have
 * expired are sent too, and the target drops them. If they were skipped, a value that an earlier attempt had sent without
 * its expiry would stay for ever.
 */
import { createHash } from 'node:crypto';
import { Bytes, CacheError, KIB, MIB, nextTurn, type ReadableFile, type World } from '../../base';
import {
  Dumps,
  forEachKey,
  NO_EXPIRY,
  RdbLoader,
  SnapshotWalk,
  TransferFormat,
  type Keyspace,
  type LargeLimits,
} from '../../storage';
import { StandardKeyspace } from '../../values';
import { errorCodeOf, Sender, type Target } from './sender';

const HASHED_PIECE_BYTES = MIB;
const LOADED_PIECE_BYTES = 512 * KIB;
const BATCH_BYTES = 128 * KIB;
/**
 * Smaller values go as one RESTORE, which is much cheaper than a command for each element. Pending entries always do,
 * because the clients of the target would see the entries with which they are claimed one by one.
 */
const LARGE: LargeLimits = { elements: 8192, nodes: 256, pendingEntries: Infinity };
/** A piece that takes more memory may have a value of few but long elements, so all its collections go in parts. */
const HEAVY_PIECE_BYTES = 8 * MIB;
const LARGE_IF_HEAVY: LargeLimits = { ...LARGE, elements: 1, nodes: 1 };
/** The part of the progress that is for the checksum. */
const CHECKSUM_SHARE = 0.05;
/** Only the target decides which databases exist. This limit is against damaged numbers. */
export const DATABASES_MAX = 65_536;
/** `redis-cli --rdb -` cannot remove the mark that ends a transfer. */
const END_MARK_BYTES = 40;

export interface RdbFile {
  readonly path: string;
  /** A file that this process has just written needs none. */
  readonly sha256?: string;
  readonly skipsUnknownKeys?: boolean;
  /** Whether the target keeps the keys that it has. */
  readonly onlyMissing?: boolean;
}

/**
 * Sends nothing unless the checksum is right. Rejects if the target keeps refusing something; it then has a part of the keys.
 * @param target not used by others meanwhile; it is in database 0 after a success
 * @returns the number of keys that have not expired
 */
export async function loadRdb(
  world: World,
  { path, sha256, skipsUnknownKeys = false, onlyMissing = false }: RdbFile,
  target: Target,
  signal: AbortSignal,
  progress: (share: number) => void,
): Promise<{ keys: number }> {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  const sender = new Sender(world, target, signal);
  /** Lets other work of the process run. */
  const reach = async (share: number): Promise<void> => {
    progress(share);
    await nextTurn(world.timers);
    signal.throwIfAborted();
  };
  try {
    if (sha256 !== undefined && (await sha256Of(file, (share) => reach(share * CHECKSUM_SHARE))) !== sha256) {
      throw new CacheError('BAD_RDB', `'${path}' is damaged: its SHA-256 differs from that of the backup`);
    }
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, skipsUnknownKeys });
    const keys = await send(world, loader, keyspace, sender, onlyMissing, () =>
      reach(CHECKSUM_SHARE + (loader.position / file.size) * (1 - CHECKSUM_SHARE)),
    );
    for (const [type, count] of loader.skippedKeys)
      world.log('warning', `Skipped ${count} keys of the unknown type ${type} in '${path}'`);
    progress(1);
    return { keys };
  } finally {
    sender.close();
    keyspace.flushAll();
    file.close();
  }
}

/** Decodes a whole file, and keeps nothing of it. @throws CacheError BAD_RDB */
export function checkRdb(world: World, path: string, skipsUnknownKeys: boolean): { isEmpty: boolean } {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  try {
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, isTrial: true, skipsUnknownKeys });
    loader.step(() => false);
    const rest = Buffer.alloc(END_MARK_BYTES + 1);
    const text = rest.toString('latin1', 0, file.read(rest, 0, rest.length, loader.position));
    if (text !== '' && !(text.length === END_MARK_BYTES && /^\w+$/.test(text)))
      throw new CacheError('BAD_RDB', 'more data follow the RDB, as in an append-only file or in joined files');
    // A trial loads no key, and counts each as expired.
    return { isEmpty: loader.keysExpired === 0 };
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
  onlyMissing: boolean,
  advanced: () => Promise<void>,
): Promise<number> {
  let keys = 0;
  for (let isDone = false; !isDone;) {
    const pieceEnd = loader.position + LOADED_PIECE_BYTES;
    const isHeavy = (): boolean => keyspace.arena.usedBytes > HEAVY_PIECE_BYTES;
    keyspace.setTime(clock.wallMs());
    isDone = loader.step(() => loader.position >= pieceEnd || isHeavy());
    if (onlyMissing) await sendMissing(keyspace, sender).then(advanced);
    else
      await sender.repeating(async () => {
        const format = new TransferFormat(keyspace);
        format.isRestore = true;
        const walk = new SnapshotWalk(keyspace, format, isHeavy() ? LARGE_IF_HEAVY : LARGE);
        let isSent = false;
        try {
          while (!isSent) {
            isSent = walk.run(() => walk.out.length >= BATCH_BYTES);
            await sender.restore(walk.out.take());
            await advanced();
          }
        } finally {
          if (!isSent) walk.abandon();
        }
      });
    for (const database of keyspace.usedDatabases()) forEachKey(database, () => keys++);
    keyspace.flushAll();
  }
  await sender.repeating(async () => {
    for (const code of loader.functions)
      await sender.command('a function library', 'FUNCTION', 'LOAD', 'REPLACE', code);
    await sender.command('database 0', 'SELECT', 0);
  });
  return keys;
}

/** Even a large value goes as one RESTORE, because a client could create its key between two parts. */
async function sendMissing(keyspace: Keyspace, sender: Sender): Promise<void> {
  const { records } = keyspace;
  const dumps = new Dumps(keyspace);
  for (const database of keyspace.usedDatabases()) {
    const commands: (string | number | Uint8Array)[][] = [];
    forEachKey(database, (record) => {
      const key = records.key(record, new Bytes()).copy();
      const expiry = records.expiry(record);
      commands.push(['RESTORE', key, expiry === NO_EXPIRY ? 0 : expiry, dumps.dump(database, record, false), 'ABSTTL']);
    });
    for (const reply of await sender.ask(database.index, commands))
      if (reply instanceof Error && !reply.message.startsWith('BUSYKEY'))
        throw new CacheError(errorCodeOf(reply), `the cluster refused a key: ${reply.message}`);
  }
}
