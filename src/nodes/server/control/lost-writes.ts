/**
 * Saves the writes that a demoted master has and its successor lacks, for the operator (promise F4).
 *
 * A master that was cut off or frozen may have written what no replica received. When it becomes a replica, its data
 * are replaced and those writes are gone. Before that, they are written to `lost-<epoch>.aof` in the directory `dir`,
 * as commands that redis-cli can replay, and counted. The file is synced and has its final name before any data are
 * replaced. If it cannot be written, the writes are only counted: a full disk may be the cause of the failover, and the
 * group needs its replica.
 *
 * The commands come from the replication backlog. If the backlog does not reach back far enough, as after a restart,
 * they come from the append-only file. If that does not have them either, the available rest is saved, and a snapshot
 * follows (rollback.ts). Commands that only the stream needs (PING, PUBLISH) are not saved. A file whose commands came from the
 * append-only file may begin with a few commands that the new master has, because stream offsets are recorded there
 * once per batch.
 *
 * A file with writes that no client was told of says so at its beginning, and a restore then refuses it.
 */
import { asBuffer, CacheError, copyBytes, LF, replaceFile, STAR, type Files, type World } from '../../../base';
import type { Feeds, History } from '../../../parts/replication';
import {
  COMMAND,
  CommandParser,
  defaultProtocolLimits,
  encodeCommand,
  NEED_MORE,
  type ProtocolLimits,
  type ReceivedCommand,
} from '../../../resp';
import { readAofTail, type AofDirectory, type Journal, type StreamPosition } from '../../../storage';
import { pathIn, reasonOf } from '../persistence/paths';
import type { ServerSettings } from '../settings';

/** What this needs of the node. */
export interface DemotedMaster {
  readonly world: World;
  readonly settings: ServerSettings;
  readonly journal: Journal;
  readonly replication: {
    readonly history: History;
    readonly feeds: Feeds;
    readonly offset: number;
    readonly acknowledgedOffset: number;
    readonly streamPosition?: StreamPosition | null;
  };
  readonly persistence: { readonly appendOnly: { readonly state: string; readonly directory: AofDirectory } };
}

/** What the last demotion discarded. */
export interface Demotion {
  /** Discarded bytes of the stream; −1 if unknown. */
  readonly discardedBytes: number;
  /** Name of the file with the discarded writes; '' if there is none. */
  readonly file: string;
  /** Whether nothing more needs to be saved. */
  readonly isComplete: boolean;
  /**
   * The equivalent position in the successor's stream, if our stream is longer but the rest contains no writes; else
   * null. From there a partial sync is possible.
   */
  readonly successorPosition: StreamPosition | null;
}

/** The first command of a file whose writes were not acknowledged. Any server can run it. */
export const UNACKNOWLEDGED = ['PING', 'unacknowledged'] as const;

const NOTHING: Demotion = { discardedBytes: 0, file: '', isComplete: true, successorPosition: null };
const UNKNOWN: Demotion = { discardedBytes: -1, file: '', isComplete: false, successorPosition: null };

/** Commands in a stream have already passed the limits for clients. */
const LIMITS: ProtocolLimits = { ...defaultProtocolLimits(), bulkBytesMax: 2 ** 32 - 1, queryBytesMax: Infinity };

const SELECT = '*2\r\n$6\r\nSELECT\r\n';
/** Commands in a stream that change no data. */
const NOT_CHANGES: ReadonlySet<string> = new Set(['ECHO', 'PING', 'PUBLISH', 'REPLCONF', 'SELECT', 'SPUBLISH']);
const CHUNK_BYTES = 64 * 1024;

/** The last commands of a stream, and how many of their bytes are writes. */
class StreamTail {
  /** The commands are copied into chunks, because a script can make millions of them. */
  private full: Uint8Array[] = [];
  private chunk = new Uint8Array();
  private used = 0;
  changedBytes = 0;
  selects = false;
  /** Whether a change comes before the first SELECT. */
  needsDatabase = false;

  /** @param database the selected database before the first command */
  constructor(public database: number) {}

  readonly take = ({ buffer, commandEnd, commandStart, ends, starts }: ReceivedCommand): void => {
    const name = asBuffer(buffer).toString('latin1', starts[0], ends[0]).toUpperCase();
    const isChange = !NOT_CHANGES.has(name);
    if (name === 'SELECT') this.selects = true;
    this.needsDatabase ||= isChange && !this.selects;
    if (!isChange && name !== 'SELECT') return;
    if (this.used + commandEnd - commandStart > this.chunk.length) {
      this.full.push(this.chunk.subarray(0, this.used));
      this.chunk = new Uint8Array(Math.max(CHUNK_BYTES, commandEnd - commandStart));
      this.used = 0;
    }
    this.used = copyBytes(buffer, commandStart, commandEnd, this.chunk, this.used);
    if (isChange) this.changedBytes += commandEnd - commandStart;
  };

  get commands(): Uint8Array[] {
    return [...this.full, this.chunk.subarray(0, this.used)].filter(({ length }) => length > 0);
  }

  clear(): void {
    this.full = [];
    this.used = 0;
    this.changedBytes = 0;
  }
}

/**
 * Saves the writes of this node after the fork of its successor. Must run between two commands, before the data are
 * replaced.
 * @param replicationId id of the stream that the successor forked from; '' if unknown
 * @param forkOffset where the successor forked; −1 if unknown
 */
export function writeLostWrites(
  node: DemotedMaster,
  replicationId: string,
  forkOffset: number,
  epoch: number,
): Demotion {
  const { replication, world } = node;
  const { history } = replication;
  const offset = keptOffsetOf(history, replicationId, forkOffset);
  if (offset === null) return UNKNOWN;
  const end = replication.offset;
  if (end <= offset) return NOTHING;
  try {
    return saveTail(node, replicationId, offset, epoch);
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    const loss = `${end - offset} bytes that the new master does not have are discarded`;
    world.log('warning', `${loss}, and cannot be saved: ${reasonOf(error)}`);
    return { ...UNKNOWN, discardedBytes: end - offset };
  }
}

/** Up to which offset the successor has the stream of this node; null if that is unknown. */
export function keptOffsetOf(history: History, replicationId: string, forkOffset: number): number | null {
  if ((replicationId !== history.id && replicationId !== history.formerId) || forkOffset < 0) return null;
  // This node may have left that stream even earlier.
  return replicationId === history.id ? forkOffset : Math.min(forkOffset, history.formerEnd);
}

/** @throws CacheError FILE_FAILED */
function saveTail(node: DemotedMaster, replicationId: string, offset: number, epoch: number): Demotion {
  const { journal, replication, world } = node;
  const { history, offset: end } = replication;
  const start = Math.max(offset, Math.min(replication.feeds.backlog?.start ?? end, end));
  const bytes = bytesFrom(node, start);
  const whole = start === offset ? parseTail(node, bytes) : readTailFromDisk(node, replicationId, offset);
  const tail = whole ?? parseFromFirstCommand(node, bytes);
  if (whole?.changedBytes === 0) {
    const isUnchanged = start === offset && !whole.selects && replicationId === history.id;
    return isUnchanged
      ? { ...NOTHING, successorPosition: { id: replicationId, offset, database: journal.selectedDatabase } }
      : NOTHING;
  }
  const discardedBytes = start === offset && whole !== null ? whole.changedBytes : end - offset;
  if (tail === null || tail.changedBytes === 0) {
    world.log(
      'warning',
      `${discardedBytes} bytes that the new master does not have are discarded, and could not be saved as commands`,
    );
    return { ...UNKNOWN, discardedBytes };
  }
  if (start === offset && tail.selects && tail.needsDatabase) tail.database = databaseAt(node, replicationId, offset);
  const name = writeTail(node, tail, epoch, mayBeAcknowledged(node, offset));
  const saved = whole === null ? `only the last ${tail.changedBytes}` : 'they';
  world.log(
    'warning',
    `${discardedBytes} bytes that the new master does not have are discarded; ${saved} are saved in ${name}`,
  );
  return { discardedBytes, file: name, isComplete: whole !== null, successorPosition: null };
}

/**
 * Whether a write after the fork may have been acknowledged. Only the process that was the master knows it. Any other goes by its
 * setting, because with a quorum only a forced failover loses such a write.
 */
function mayBeAcknowledged({ replication, settings }: DemotedMaster, forkOffset: number): boolean {
  if (replication.feeds.isMasterStream) return replication.acknowledgedOffset > forkOffset;
  return settings.getText('write-quorum') === '0';
}

/** The bytes of the backlog from this offset on. */
function bytesFrom(node: DemotedMaster, offset: number): Buffer {
  const { backlog } = node.replication.feeds;
  if (backlog === null || offset >= backlog.end) return Buffer.alloc(0);
  const parts: Uint8Array[] = [];
  backlog.send(offset, backlog.end - offset, { write: (bytes) => parts.push(bytes) > 0 });
  return Buffer.concat(parts);
}

/** The database that the stream has selected at this offset of the backlog; 0 if that is unknown. */
function databaseAt(node: DemotedMaster, replicationId: string, offset: number): number {
  const { start } = node.replication.feeds.backlog!;
  const before = bytesFrom(node, start).subarray(0, offset - start);
  const at = before.lastIndexOf(SELECT);
  if (at < 0) return readTailFromDisk(node, replicationId, offset)?.database ?? 0;
  return Number(before.toString('latin1', at + SELECT.length, at + SELECT.length + 20).split('\r\n')[1]) || 0;
}

/** Parses bytes of the stream. Null if they do not begin with a command, or are invalid. */
function parseTail(node: DemotedMaster, bytes: Buffer): StreamTail | null {
  if (bytes.length > 0 && bytes[0] !== STAR) return null;
  const tail = new StreamTail(node.replication.streamPosition?.database ?? node.journal.selectedDatabase);
  const parser = new CommandParser(LIMITS);
  parser.feed(bytes, 0, bytes.length);
  let answer = parser.next();
  for (; answer === COMMAND; answer = parser.next()) tail.take(parser);
  // These bytes do not show the database before their first SELECT.
  if (tail.selects) tail.database = 0;
  return answer === NEED_MORE ? tail : null;
}

/** The same from the first possible beginning of a command. The bytes before it may be the end of another command. */
function parseFromFirstCommand(node: DemotedMaster, bytes: Buffer): StreamTail | null {
  for (let at = bytes.indexOf(STAR); at >= 0; at = bytes.indexOf(STAR, at + 1)) {
    if (at > 0 && bytes[at - 1] !== LF) continue;
    const tail = parseTail(node, bytes.subarray(at));
    if (tail !== null) return tail;
  }
  return null;
}

/** The commands of the append-only file after the last recorded offset before the fork; null if there is none. */
function readTailFromDisk(
  { persistence, world }: DemotedMaster,
  replicationId: string,
  offset: number,
): StreamTail | null {
  const { appendOnly } = persistence;
  if (appendOnly.state !== 'on') return null;
  const tail = new StreamTail(0);
  const paths = appendOnly.directory.parts.filter(({ kind }) => kind === 'incremental').map(({ path }) => path);
  const found = readAofTail(world.files, paths, LIMITS, replicationId, offset, () => tail.clear(), tail.take);
  if (found === null) return null;
  tail.database = found.database;
  return tail;
}

/** Writes the file completely, or not at all. */
function writeTail(
  { settings, world }: DemotedMaster,
  { commands, database }: StreamTail,
  epoch: number,
  isAcknowledged: boolean,
): string {
  const { files } = world;
  const directory = settings.values['dir'];
  const name = freeName(files, directory, epoch, 'aof');
  const path = pathIn(directory, name);
  const head = [...(isAcknowledged ? [] : [UNACKNOWLEDGED]), ['SELECT', database]].map((words) => encodeCommand(words));
  replaceFile(files, path, [...head, ...commands], { temporary: `${path}.temp` });
  return name;
}

/** A new name: a second file for the same epoch must not replace the first. */
export function freeName(files: Files, directory: string, epoch: number, ending: 'aof' | 'rdb'): string {
  let name = `lost-${epoch}.${ending}`;
  for (let i = 2; files.size(pathIn(directory, name)) !== null; i++) name = `lost-${epoch}-${i}.${ending}`;
  return name;
}
