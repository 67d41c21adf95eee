/**
 * StoredBacklog: lets the recent history of a node outlast its orderly stop, so that replicas which stopped before it can
 * continue. Every node stores it, because any member may be the master after a restart of the whole group.
 *
 *   length of the description (4 bytes) | description (JSON) | the backlog that was in memory | CRC-64 of all that
 *
 * The description names the earlier streams (history.ts), and the files with the older part of the backlog
 * (disk-backlog.ts). The file counts only if the loaded data have a position within it, and a start removes it. It is not
 * synced, because the worst result of its loss is a full synchronisation.
 */
import * as v from 'valibot';
import { MIB, objectOf, readJson, replaceFile, type Parsed, type ReadableFile } from '../../../base';
import type { BacklogFilesState } from '../../../parts/replication';
import { crc64, type StreamPosition } from '../../../storage';
import type { DataNode } from '../data-node';
import { BACKLOG_FILE, namesIn, pathIn, reasonOf } from '../persistence/paths';

const FILE = 'slotcache-backlog';
const FORMAT = 1;
const LENGTH_BYTES = 4;
const CRC_BYTES = 8;

type Description = Parsed<typeof DESCRIPTION>;
const DESCRIPTION = v.object({
  v: v.literal(FORMAT, 'is that of a newer version'),
  id: v.string(),
  forks: v.array(v.object({ id: v.string(), end: v.number() })),
  /** The offsets of the bytes that follow. */
  start: v.number(),
  end: v.number(),
  /** How many replicas the node expected. */
  replicas: v.number(),
  files: v.nullable(
    objectOf<BacklogFilesState>({
      start: v.number(),
      end: v.number(),
      segments: v.array(v.object({ name: v.string(), checksums: v.array(v.number()) })),
    }),
  ),
});

export class StoredBacklog {
  constructor(private readonly node: DataNode) {}

  /** Must be called when the node stops. Returns whether the files of the backlog must stay. */
  write(): boolean {
    const { persistence, replication, world } = this.node;
    const { diskBacklog, feeds, history, streamPosition } = replication;
    const { backlog } = feeds;
    const hasFiles = persistence.hasStarted && persistence.usesDirectory && !persistence.isSuspended;
    if (!hasFiles || backlog === null || streamPosition === null) return false;
    const { start, end } = backlog;
    const { id, forks } = history;
    const description: Description = { v: FORMAT, id, forks, start, end, ...diskBacklog.state };
    const text = Buffer.from(JSON.stringify(description));
    const pieces: Uint8Array[] = [bytesOfWords(text.length), text];
    backlog.send(start, end - start, { write: (bytes) => pieces.push(bytes) > 0 });
    const crc = new Uint32Array(2);
    for (const piece of pieces) crc64(piece, 0, piece.length, crc);
    try {
      replaceFile(world.files, this.path, [...pieces, bytesOfWords(...crc)], { syncs: false });
      return true;
    } catch (error) {
      world.log('warning', `The replication backlog cannot be stored: ${reasonOf(error)}`);
      return false;
    }
  }

  /** Must be called when the loaded data have got this position, before the stream continues. */
  read(position: StreamPosition): void {
    const { persistence, world } = this.node;
    if (!persistence.directoryLock.isHeld || !this.exists) return;
    try {
      const file = world.files.open(this.path);
      try {
        this.restore(file, position);
      } finally {
        file.close();
      }
    } catch (error) {
      this.node.replication.feeds.startOver(position.offset);
      world.log('warning', `The stored replication backlog is not used: ${reasonOf(error)}`);
    }
  }

  get exists(): boolean {
    return this.names.includes(FILE);
  }

  /** Whether the directory has files for `removeUnused`. */
  get hasLeftovers(): boolean {
    return this.names.some(this.isUnused);
  }

  /** The directory must be locked. */
  removeUnused(): void {
    this.node.persistence.saves.removeLeftovers({ test: this.isUnused });
  }

  private readonly isUnused = (name: string): boolean =>
    BACKLOG_FILE.test(name) ? !this.node.replication.diskBacklog.uses(name) : [FILE, `${FILE}.new`].includes(name);

  private restore(file: ReadableFile, { id, offset }: StreamPosition): void {
    const { diskBacklog, feeds, history } = this.node.replication;
    const crc = new Uint32Array(2);
    const crcAt = Math.max(0, file.size - CRC_BYTES);
    for (const piece of piecesOf(file, 0, crcAt)) crc64(piece, 0, piece.length, crc);
    if (!bytesOfWords(...crc).equals(bytesAt(file, crcAt, CRC_BYTES))) throw new Error('it is damaged');
    const length = bytesAt(file, 0, LENGTH_BYTES).readUInt32LE();
    const stored = readJson(DESCRIPTION, bytesAt(file, LENGTH_BYTES, length).toString(), 'its description');
    if (stored.id !== id || offset < stored.start || offset > stored.end) throw new Error('it does not fit the data');
    // A replica goes on applying the stream after its last save.
    history.forks = stored.forks.map((fork) => ({ id: fork.id, end: Math.min(fork.end, offset) }));
    feeds.startOver(stored.start);
    diskBacklog.resume(stored.replicas, stored.files !== null && stored.files.end <= offset ? stored.files : null);
    const bytesStart = LENGTH_BYTES + length;
    for (const piece of piecesOf(file, bytesStart, bytesStart + offset - stored.start))
      feeds.relay(piece, 0, piece.length);
  }

  private get names(): string[] {
    return namesIn(this.node.world.files, this.node.settings.values['dir']);
  }

  private get path(): string {
    return pathIn(this.node.settings.values['dir'], FILE);
  }
}

function bytesOfWords(...words: number[]): Buffer {
  const bytes = Buffer.alloc(4 * words.length);
  for (const [i, word] of words.entries()) bytes.writeUInt32LE(word, 4 * i);
  return bytes;
}

function bytesAt(file: ReadableFile, position: number, length: number, buffer = Buffer.alloc(length)): Buffer {
  if (file.read(buffer, 0, length, position) < length) throw new Error('it is cut short');
  return buffer.subarray(0, length);
}

/** Each piece is valid until the next. The whole backlog might not fit into memory a second time. */
function* piecesOf(file: ReadableFile, start: number, end: number): Iterable<Buffer> {
  const buffer = Buffer.alloc(Math.min(MIB, end - start));
  for (let at = start; at < end; at += buffer.length)
    yield bytesAt(file, at, Math.min(buffer.length, end - at), buffer);
}
