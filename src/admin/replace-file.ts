/**
 * Replaces a file atomically and durably, without blocking the event loop.
 */
import { createHash } from 'node:crypto';
import { dirname } from 'node:path';
import type { Files, WritableFile } from '../base';

type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
export type Saved = { bytes: number; sha256: string };

/** If it rejects, it has written nothing at `path`. */
export async function replaceFile(files: Files, path: string, pieces: Pieces, signal?: AbortSignal): Promise<Saved> {
  // The name is fixed, so that the next attempt replaces what a crash has left.
  const temporary = `${path}.part`;
  signal?.throwIfAborted();
  try {
    const result = await save(pieces, files.create(temporary));
    await later((done) => files.renameLater(temporary, path, done));
    await later((done) => files.syncDirectoryLater(dirname(path), done));
    return result;
  } catch (error) {
    await new Promise((done) => files.removeLater(temporary, done));
    signal?.throwIfAborted();
    throw error;
  }
}

async function save(pieces: Pieces, file: WritableFile): Promise<Saved> {
  const hash = createHash('sha256');
  try {
    for await (const piece of pieces) {
      hash.update(piece);
      await later((done) => file.writeLater(piece, done));
    }
    await later((done) => file.syncLater(done));
    return { bytes: file.size, sha256: hash.digest('hex') };
  } finally {
    file.close();
  }
}

function later(start: (done: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))));
}
