/**
 * Reads an RDB file piece by piece into a keyspace of its own, which is emptied again. So the memory is that of a piece, or a
 * few times the largest value.
 *
 * `loadRdb` applies the differences of each piece at once. It is for a restore that nobody looks at first.
 */
import { createHash } from 'node:crypto';
import { CacheError, KIB, MIB, nextTurn, type ReadableFile, type World } from '../../base';
import { RdbLoader, type Keyspace } from '../../storage';
import { StandardKeyspace } from '../../values';
import { Applier, type ApplyOptions } from './applier';
import { Differences } from './differences';
import { applyLibraries, planLibraries } from './libraries';
import { Sender, type Target } from './sender';

const HASHED_PIECE_BYTES = MIB;
const LOADED_PIECE_BYTES = 512 * KIB;
const HEAVY_PIECE_BYTES = 8 * MIB;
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
}

export interface Piece {
  readonly keyspace: Keyspace;
  readonly loader: RdbLoader;
}

export interface LoadOptions extends ApplyOptions {
  /** Whether the target was empty, so that any key in it is newer than the restore, and stays. */
  readonly isEmpty?: boolean;
}

export interface Loaded {
  /** The keys that are as in the file, and those that stay because clients have written them meanwhile. */
  readonly keys: number;
  readonly kept: number;
  /** Says what the target has refused; '' if nothing. */
  readonly failure: string;
}

/** A piece is there until the next is asked for. The checksum is tested before the first. */
export async function* piecesOf(
  world: World,
  { path, sha256, skipsUnknownKeys = false }: RdbFile,
  signal: AbortSignal,
  progress: (share: number) => void = () => undefined,
): AsyncIterable<Piece> {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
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
    for (let isDone = false; !isDone; keyspace.flushAll()) {
      const end = loader.position + LOADED_PIECE_BYTES;
      keyspace.setTime(world.clock.wallMs());
      isDone = loader.step(() => loader.position >= end || keyspace.arena.usedBytes > HEAVY_PIECE_BYTES);
      yield { keyspace, loader };
      await reach(isDone ? 1 : CHECKSUM_SHARE + (loader.position / file.size) * (1 - CHECKSUM_SHARE));
    }
    for (const [type, count] of loader.skippedKeys)
      world.log('warning', `Skipped ${count} keys of the unknown type ${type} in '${path}'`);
  } finally {
    keyspace.flushAll();
    file.close();
  }
}

/**
 * Sends nothing unless the checksum is right. It may be repeated.
 * @param target not used by others meanwhile; it is in database 0 after a success
 */
export async function loadRdb(
  world: World,
  file: RdbFile,
  target: Target,
  signal: AbortSignal,
  progress: (share: number) => void,
  options: LoadOptions = {},
): Promise<Loaded> {
  const sender = new Sender(world, target, signal);
  const differences = new Differences(sender, { isEmpty: options.isEmpty === true, isForced: true });
  const applier = new Applier(sender, options);
  let codes: readonly Uint8Array[] = [];
  try {
    for await (const { keyspace, loader } of piecesOf(world, file, signal, progress)) {
      for await (const batch of differences.of(keyspace)) await applier.apply(batch);
      codes = loader.functions;
    }
    const libraries = await planLibraries(sender, codes, { flushes: options.isEmpty === true });
    const refusal = await applyLibraries(sender, libraries);
    await sender.ask(0, []);
    const failure = failureText(applier, refusal || (libraries.obstacles.at(0) ?? ''));
    return { keys: applier.keys + differences.tallies.same.count, kept: applier.kept.count, failure };
  } finally {
    sender.close();
  }
}

/** @param other what else has failed */
export function failureText({ failed, failure }: Applier, other: string): string {
  return [failure && `${failed.text('were refused', false)}; ${failure}`, other].filter(Boolean).join('. ');
}

export function sumOfLoads(one: Loaded, other: Loaded): Loaded {
  return { keys: one.keys + other.keys, kept: one.kept + other.kept, failure: one.failure || other.failure };
}

export const NOTHING_LOADED: Loaded = { keys: 0, kept: 0, failure: '' };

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
