/**
 * Replaces a file atomically: the contents are written under a temporary name, synced, and then renamed. After a crash
 * the file has all of its old contents or all of the new ones. The temporary name is fixed, so that the next attempt
 * replaces what a crash has left.
 */
import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import { CacheError } from './errors';
import type { Files, WritableFile } from './files';
import { completion } from './wait';

export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
export type Saved = { bytes: number; sha256: string };

/** The file is durable when this returns, unless `syncs` is false. */
export function replaceFile(
  files: Files,
  path: string,
  contents: string | Iterable<Uint8Array>,
  { temporary = `${path}.new`, syncs = true } = {},
): void {
  const pieces = typeof contents === 'string' ? [Buffer.from(contents)] : contents;
  const file = files.create(temporary);
  try {
    for (const piece of pieces) file.write(piece, 0, piece.length);
    if (syncs) file.sync();
  } finally {
    file.close();
  }
  files.rename(temporary, path);
  if (syncs) files.syncDirectory(dirname(path));
}

/** Does the same for a large file, without blocking the event loop. A failure leaves no temporary file. */
export async function replaceFileLater(
  files: Files,
  path: string,
  pieces: Pieces,
  signal?: AbortSignal,
): Promise<Saved> {
  const temporary = `${path}.part`;
  signal?.throwIfAborted();
  try {
    const result = await save(pieces, files.create(temporary));
    await completion((done) => files.renameLater(temporary, path, done));
    await completion((done) => files.syncDirectoryLater(dirname(path), done));
    return result;
  } catch (error) {
    await new Promise((done) => files.removeLater(temporary, done));
    signal?.throwIfAborted();
    throw error;
  }
}

/** The file stays removed after a crash of the machine. */
export async function removeFileLater(files: Files, path: string): Promise<void> {
  await completion((done) => files.removeLater(path, done));
  await completion((done) => files.syncDirectoryLater(dirname(path), done));
}

async function save(pieces: Pieces, file: WritableFile): Promise<Saved> {
  const hash = createHash('sha256');
  try {
    for await (const piece of pieces) {
      hash.update(piece);
      await completion((done) => file.writeLater(piece, done));
    }
    await completion((done) => file.syncLater(done));
    return { bytes: file.size, sha256: hash.digest('hex') };
  } finally {
    file.close();
  }
}

/** Reads a small file into memory. */
export async function collect(pieces: Pieces, bytesMax: number): Promise<Buffer> {
  const all = [];
  let bytes = 0;
  for await (const piece of pieces) {
    bytes += piece.length;
    if (bytes > bytesMax) throw new CacheError('BAD_MESSAGE', `a file has more than ${bytesMax} bytes`);
    all.push(piece);
  }
  return Buffer.concat(all);
}
