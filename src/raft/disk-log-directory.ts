/**
 * Loads the directory of a disk log at a start: who owns it, which files are in it, and which of them are valid.
 *
 * The order in which files are created tells a new directory from a damaged one. The identity becomes durable first,
 * then the first segment, then everything else. A directory that has other files but no identity has therefore lost it
 * and is refused. A file that must be complete or absent (identity, snapshot, copy of the last segment) is written
 * under another name, synced, then renamed.
 */
import { join } from 'node:path';
import { assert, CacheError, readWhole, type Files, type Random } from '../base';
import {
  badLog,
  decodeIdentity,
  decodeSavedSnapshot,
  encodeIdentity,
  encodeRecord,
  readRecord,
  type RecordKind,
} from './disk-log-format';
import { replaySegments, type Replay, type SegmentFile } from './disk-log-replay';
import type { HardState, NodeId, Snapshot } from './types';

const SEGMENT_NAME = /^segment-(\d{10})$/;
const SEGMENT_DIGITS = 10;

/** What a start has loaded from the directory. */
export interface LoadedDirectory {
  readonly incarnation: string;
  readonly replay: Replay;
  readonly saved: { readonly snapshot: Snapshot; readonly hardState: HardState } | null;
  /** Removes files that are no longer needed. Call this when all the others are durable. */
  readonly removeLeftovers: () => void;
}

export function segmentName(number: number): string {
  return `segment-${String(number).padStart(SEGMENT_DIGITS, '0')}`;
}

export function namesOf(directory: string): Record<'identity' | 'snapshot' | 'snapshotDraft' | 'draft', string> {
  return {
    identity: join(directory, 'identity'),
    snapshot: join(directory, 'snapshot'),
    snapshotDraft: join(directory, 'snapshot.new'),
    draft: join(directory, 'draft.new'),
  };
}

/**
 * Reads the directory and makes durable what the log relies on. Sets up an empty directory,
 * except for its first segment.
 * @throws CacheError BAD_LOG, FILE_FAILED
 */
export function loadDirectory(files: Files, directory: string, id: NodeId, random: Random): LoadedDirectory {
  const names = namesOf(directory);
  // The log builds on the files that this start sees, so the next start must see them too.
  files.syncDirectory(directory);
  const found = files.list(directory).filter((name) => SEGMENT_NAME.test(name));
  const isNew = files.size(names.identity) === null;
  if (isNew && (found.length > 0 || files.size(names.snapshot) !== null)) {
    throw badLog(names.identity, 0, 'it is missing, but the directory contains a log');
  }
  const incarnation = isNew ? random.identifier() : incarnationOf(files, names.identity, id);
  if (isNew) {
    const identity = encodeRecord(SINGLE_RECORD_POSITION, 'identity', 0, 0, encodeIdentity({ id, incarnation }));
    replaceFile(files, directory, names.identity, identity);
  }
  const saved = readSnapshotFile(files, names.snapshot, incarnation);
  const segments = found.map((name): SegmentFile => {
    const path = join(directory, name);
    return { number: Number(name.slice(-SEGMENT_DIGITS)), path, bytes: readWhole(files, path) };
  });
  const replay = replaySegments(segments, incarnation);
  checkComplete(replay, saved?.snapshot ?? null, names.snapshot, segments);
  const oldest = replay.segments[0]?.number ?? 0;
  const last = replay.segments[replay.segments.length - 1]?.number;
  const copied = segments.find(({ number }) => number === last);
  if (copied !== undefined) replaceFile(files, directory, copied.path, copied.bytes.subarray(0, replay.end));
  return {
    incarnation,
    replay,
    saved,
    removeLeftovers() {
      for (const { number, path } of segments) if (number < oldest) files.remove(path);
      files.remove(names.draft);
      files.remove(names.snapshotDraft);
    },
  };
}

/** Removes a log that is not open, with its identity. After a crash in between, the caller must repeat it. */
export function eraseLog(files: Files, directory: string): void {
  for (const name of files.list(directory)) if (SEGMENT_NAME.test(name)) files.remove(join(directory, name));
  for (const path of Object.values(namesOf(directory))) files.remove(path);
  files.syncDirectory(directory);
}

/** Checks that the snapshot which the log builds on is there, and every entry after it. */
function checkComplete(
  replay: Replay,
  snapshot: Snapshot | null,
  snapshotPath: string,
  files: readonly SegmentFile[],
): void {
  const { base } = replay.contents;
  if (replay.segments.length === 0) {
    const isNew = snapshot === null && files.every(({ number }) => number === 1);
    if (!isNew) throw badLog(snapshotPath, 0, 'the log after this snapshot is missing');
    return;
  }
  const { index, term } = snapshot ?? { index: 0, term: 0 };
  if (index < base.index || (index === base.index && term !== base.term)) {
    throw badLog(snapshotPath, 0, `the log needs the snapshot of entry ${base.index}`);
  }
  if (!replay.contents.isComplete) throw badLog(files[0].path, 0, 'entries before it are missing');
}

const SINGLE_RECORD_POSITION = { incarnation: '', segment: 0, offset: 0 };

function incarnationOf(files: Files, path: string, id: NodeId): string {
  const { id: owner, incarnation } = readSingleRecord(files, path, '', 'identity', decodeIdentity);
  if (owner !== id)
    throw new CacheError('BAD_LOG', `'${path}' says that this is the log of node ${owner}, not of node ${id}`);
  return incarnation;
}

function readSnapshotFile(files: Files, path: string, incarnation: string): LoadedDirectory['saved'] {
  if (files.size(path) === null) return null;
  return readSingleRecord(files, path, incarnation, 'snapshot', decodeSavedSnapshot);
}

/** Reads a file that consists of one record, and decodes its body. */
function readSingleRecord<T>(
  files: Files,
  path: string,
  incarnation: string,
  kind: RecordKind,
  decode: (body: Uint8Array) => T,
): T {
  const bytes = readWhole(files, path);
  const record = readRecord(bytes, { ...SINGLE_RECORD_POSITION, incarnation });
  if (record?.kind !== kind || record.end !== bytes.length)
    throw badLog(path, 0, 'it is incomplete, or from another incarnation of the directory');
  try {
    return decode(record.body);
  } catch (error) {
    assert(error instanceof CacheError, 'decoding throws only CacheErrors');
    throw badLog(path, 0, error.message);
  }
}

/** Creates or replaces a file, which is durable when this returns. */
function replaceFile(files: Files, directory: string, path: string, bytes: Buffer): void {
  const { draft } = namesOf(directory);
  const file = files.create(draft);
  try {
    file.write(bytes, 0, bytes.length);
    file.sync();
  } finally {
    file.close();
  }
  files.rename(draft, path);
  files.syncDirectory(directory);
}
