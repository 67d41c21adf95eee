/**
 * The format of the Raft log on the disk: segments of records, and two files of one record each.
 *
 *     identity             the node that owns the directory, and the incarnation of the directory
 *     snapshot             the last complete snapshot
 *     segment-0000000001   a header, then saves and seals, in the order in which they were written
 *
 *     record = mark (4)  bytes of body (4)  sum of the previous (4)  synced to (4)  kind (1)  zeros (3)  sum (4)  body
 *
 * A *sum* is the CRC-32 of the record's position (incarnation, segment, offset), its head and its body. Each record
 * can therefore be checked on its own, and is invalid if it is copied to another position. A command whose bytes look
 * like a record is not taken for one, because clients do not know the incarnation. Each record also contains the sum
 * of the previous one, so none can be left out.
 *
 * *Synced to* is the number of bytes of the segment that were known to be durable when the record was written. A
 * **save** contains the hard state and the entries of one `append`, and is valid as a whole or not at all. A **seal**
 * contains only *synced to*. It is written after each sync, without a sync of its own, and separates what was promised
 * from what was only written. A **header** summarizes the whole log (hard state, end of the snapshot, last index), so
 * earlier segments are needed only for their entries.
 */
import { crc32 } from 'node:zlib';
import { CacheError } from '../base';
import type { EntryId } from './log-contents';
import type { Entry, HardState, NodeId, Snapshot } from './types';
import { readEntries, readHardState, readSnapshot, writeEntries, writeHardState, writeSnapshot } from './wire';
import { WireReader, WireWriter } from './wire-bytes';

/** Version of this format. */
const FORMAT_VERSION = 1;
/** "SLRL". */
const RECORD_MARK = 0x534c524c;
const RECORD_HEAD_BYTES = 24;
const SUM_AT = 20;
const INCARNATION_BYTES = 40;
/** Bytes of the header that each segment begins with. */
export const HEADER_BYTES = RECORD_HEAD_BYTES + 1 + INCARNATION_BYTES + 4 + 20 + 3 * 8;

const KINDS = ['header', 'save', 'seal', 'snapshot', 'identity'] as const;
export type RecordKind = (typeof KINDS)[number];

/** The position of a record, which is part of its sum. */
export interface RecordPosition {
  /** Incarnation of the directory; empty for the two kinds of record that contain it. */
  readonly incarnation: string;
  /** Number of the segment; 0 for a file of one record. */
  readonly segment: number;
  readonly offset: number;
}

export interface LogRecord {
  readonly kind: RecordKind;
  readonly previousSum: number;
  readonly syncedTo: number;
  readonly sum: number;
  readonly body: Uint8Array;
  /** Offset of the first byte after the record. */
  readonly end: number;
}

export interface SegmentHeader {
  readonly incarnation: string;
  /** Durable bytes of the previous segment when this one began; 0 in the first segment. */
  readonly previousSegmentBytes: number;
  readonly hardState: HardState;
  readonly base: EntryId;
  readonly lastIndex: number;
}

/** The owner of a directory. */
export interface LogIdentity {
  readonly id: NodeId;
  readonly incarnation: string;
}

/** The error for a damaged file; `offset` is where the damage begins. */
export function badLog(path: string, offset: number, reason: string): CacheError {
  const advice = 'this node must not vote again: empty its directory and let it join under a new id';
  return new CacheError('BAD_LOG', `'${path}' is damaged at byte ${offset}: ${reason}; ${advice}`);
}

export function encodeRecord(
  position: RecordPosition,
  kind: RecordKind,
  previousSum: number,
  syncedTo: number,
  body: Uint8Array,
): Buffer {
  const record = Buffer.alloc(RECORD_HEAD_BYTES + body.length);
  record.writeUInt32BE(RECORD_MARK, 0);
  record.writeUInt32BE(body.length, 4);
  record.writeUInt32BE(previousSum, 8);
  record.writeUInt32BE(syncedTo, 12);
  record[16] = KINDS.indexOf(kind);
  record.set(body, RECORD_HEAD_BYTES);
  record.writeUInt32BE(checksum(record, 0, record.length, position), SUM_AT);
  return record;
}

/** The sum of a record that was just encoded; the next record contains it. */
export function readSum(record: Buffer): number {
  return record.readUInt32BE(SUM_AT);
}

/**
 * The record at `position.offset`, with its body as a view; null if there is none or its sum is wrong.
 * `skipsChecksum` is for a failpoint.
 */
export function readRecord(bytes: Buffer, position: RecordPosition, skipsChecksum = false): LogRecord | null {
  const { offset } = position;
  if (offset + RECORD_HEAD_BYTES > bytes.length || bytes.readUInt32BE(offset) !== RECORD_MARK) return null;
  const end = offset + RECORD_HEAD_BYTES + bytes.readUInt32BE(offset + 4);
  const kind = KINDS[bytes[offset + 16]];
  if (end > bytes.length || kind === undefined) return null;
  const sum = bytes.readUInt32BE(offset + SUM_AT);
  if (!skipsChecksum && sum !== checksum(bytes, offset, end, position)) return null;
  return {
    kind,
    previousSum: bytes.readUInt32BE(offset + 8),
    syncedTo: bytes.readUInt32BE(offset + 12),
    sum,
    body: bytes.subarray(offset + RECORD_HEAD_BYTES, end),
    end,
  };
}

/** Whether a valid record at or after `from` says that bytes past `position.offset` were synced. */
export function isKnownSynced(bytes: Buffer, position: RecordPosition, from: number): boolean {
  const mark = Buffer.alloc(4);
  mark.writeUInt32BE(RECORD_MARK, 0);
  for (let at = bytes.indexOf(mark, from); at >= 0; at = bytes.indexOf(mark, at + 1)) {
    const record = readRecord(bytes, { ...position, offset: at });
    if (record !== null && record.syncedTo > position.offset) return true;
  }
  return false;
}

export function encodeHeader({
  incarnation,
  previousSegmentBytes,
  hardState,
  base,
  lastIndex,
}: SegmentHeader): Uint8Array {
  const writer = new WireWriter();
  writer.byte(FORMAT_VERSION);
  writer.raw(Buffer.from(incarnation, 'latin1'));
  writer.uint32(previousSegmentBytes);
  writeHardState(writer, hardState);
  writer.integer(base.index);
  writer.integer(base.term);
  writer.integer(lastIndex);
  return writer.finish();
}

/** @throws CacheError BAD_MESSAGE, as all `decode` here do */
export function decodeHeader(body: Uint8Array): SegmentHeader {
  const reader = new WireReader(body);
  checkVersion(reader);
  const header = {
    incarnation: readIncarnation(reader),
    previousSegmentBytes: reader.uint32(),
    hardState: readHardState(reader),
    base: { index: reader.integer(), term: reader.integer() },
    lastIndex: reader.integer(),
  };
  reader.finish();
  return header;
}

export function encodeSave(hardState: HardState | null, entries: readonly Entry[]): Uint8Array {
  const writer = new WireWriter();
  writer.flag(hardState !== null);
  if (hardState !== null) writeHardState(writer, hardState);
  writeEntries(writer, entries);
  return writer.finish();
}

export function decodeSave(body: Uint8Array): { hardState: HardState | null; entries: Entry[] } {
  const reader = new WireReader(body);
  const hardState = reader.flag() ? readHardState(reader) : null;
  const entries = readEntries(reader);
  reader.finish();
  return { hardState, entries };
}

/** A snapshot and the hard state saved with it. The file has both, because a crash may prevent every later write. */
export function encodeSavedSnapshot(snapshot: Snapshot, hardState: HardState): Uint8Array {
  const writer = new WireWriter();
  writer.byte(FORMAT_VERSION);
  writeHardState(writer, hardState);
  writeSnapshot(writer, snapshot);
  return writer.finish();
}

export function decodeSavedSnapshot(body: Uint8Array): { snapshot: Snapshot; hardState: HardState } {
  const reader = new WireReader(body);
  checkVersion(reader);
  const hardState = readHardState(reader);
  const snapshot = readSnapshot(reader);
  reader.finish();
  return { snapshot, hardState };
}

export function encodeIdentity({ id, incarnation }: LogIdentity): Uint8Array {
  const writer = new WireWriter();
  writer.byte(FORMAT_VERSION);
  writer.uint32(id);
  writer.raw(Buffer.from(incarnation, 'latin1'));
  return writer.finish();
}

export function decodeIdentity(body: Uint8Array): LogIdentity {
  const reader = new WireReader(body);
  checkVersion(reader);
  const identity = { id: reader.uint32(), incarnation: readIncarnation(reader) };
  reader.finish();
  return identity;
}

function checkVersion(reader: WireReader): void {
  const version = reader.byte();
  if (version !== FORMAT_VERSION) reader.refuse(`version ${version} is not ${FORMAT_VERSION}`);
}

function readIncarnation(reader: WireReader): string {
  return Buffer.from(reader.raw(INCARNATION_BYTES)).toString('latin1');
}

/** The sum of the record at `bytes[start, end)`, without its own field for the sum. */
function checksum(bytes: Buffer, start: number, end: number, { incarnation, segment, offset }: RecordPosition): number {
  const where = crc32(`${incarnation} ${segment} ${offset}`);
  const head = crc32(bytes.subarray(start, start + SUM_AT), where);
  return crc32(bytes.subarray(start + RECORD_HEAD_BYTES, end), head);
}
