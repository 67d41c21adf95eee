/**
 * The format of `cachectl dump`: several files in one stream, whose sizes need not be known in advance.
 *
 *     archive = "SLOTCACHE-DUMP 1\n" file* end
 *     file    = (length bytes)* 0 sha256       a length has 32 bits, big-endian; the SHA-256 has 32 bytes
 *     end     = an empty file
 *
 * The end is written last, so the output of a dump that has failed is never taken for a backup.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import { replaceFileLater, type Files } from '../../base';
import { EXIT, Failure } from '../failure';

const MAGIC = Buffer.from('SLOTCACHE-DUMP 1\n');
const LENGTH_BYTES = 4;
const SHA256_BYTES = 32;

export type Pieces = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

export interface UnpackedFile {
  readonly path: string;
  readonly sha256: string;
}

export async function* pack(files: AsyncIterable<Pieces>): AsyncIterable<Uint8Array> {
  yield MAGIC;
  for await (const file of files) yield* packFile(file);
  yield* packFile([]);
}

async function* packFile(pieces: Pieces): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256');
  for await (const piece of pieces) {
    if (piece.length === 0) continue;
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(piece.length);
    hash.update(piece);
    yield Buffer.concat([length, piece]);
  }
  yield Buffer.concat([Buffer.alloc(LENGTH_BYTES), hash.digest()]);
}

/** Writes the files into a directory. Rejects unless the archive is complete and undamaged. */
export async function unpack(
  input: AsyncIterable<Uint8Array>,
  files: Files,
  directory: string,
): Promise<UnpackedFile[]> {
  const reader = new ArchiveReader(input[Symbol.asyncIterator]());
  if (!MAGIC.equals(await reader.read(MAGIC.length))) throw badInput("is not the unchanged output of 'cachectl dump'");
  const unpacked: UnpackedFile[] = [];
  for (;;) {
    const path = join(directory, String(unpacked.length));
    const { bytes, sha256 } = await replaceFileLater(files, path, reader.file());
    if ((await reader.read(SHA256_BYTES)).toString('hex') !== sha256) throw badInput('is damaged');
    if (bytes === 0) return unpacked;
    unpacked.push({ path, sha256 });
  }
}

class ArchiveReader {
  private unread: Uint8Array = new Uint8Array();

  constructor(private readonly chunks: AsyncIterator<Uint8Array>) {}

  async *file(): AsyncIterable<Uint8Array> {
    for (;;) {
      const length = (await this.read(LENGTH_BYTES)).readUInt32BE();
      if (length === 0) return;
      yield* this.pieces(length);
    }
  }

  async read(length: number): Promise<Buffer> {
    const pieces = [];
    for await (const piece of this.pieces(length)) pieces.push(piece);
    return Buffer.concat(pieces);
  }

  private async *pieces(length: number): AsyncIterable<Uint8Array> {
    for (let left = length; left > 0;) {
      if (this.unread.length === 0) {
        const next = await this.chunks.next();
        if (next.done === true) throw badInput('is empty or incomplete');
        this.unread = next.value;
      }
      const piece = this.unread.subarray(0, left);
      this.unread = this.unread.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }
}

function badInput(fault: string): Failure {
  return new Failure(EXIT.usage, `the backup ${fault}; nothing was restored`);
}
