/**
 * The format of `cachectl dump` and of an exported backup: several files in one stream, whose sizes need not be known in
 * advance. The first file is a manifest in JSON, and the others are RDB files.
 *
 *     archive = "SLOTCACHE-DUMP 1\n" file* end
 *     file    = (length bytes)* 0 sha256       a length has 32 bits, big-endian; the SHA-256 has 32 bytes
 *     end     = an empty file
 *
 * The end is written last, so the output of a dump that has failed is never taken for a backup.
 */
import { createHash, type Hash } from 'node:crypto';
import type { Pieces } from '../../base';
import { Problem } from '../problem';

const MAGIC = Buffer.from('SLOTCACHE-DUMP 1\n');
const KINDS = { rdb: ['REDIS', 'VALKEY'], archive: ['SLOTCA'], gzip: ['\x1f\x8b'] };
const KIND_BYTES = 6;
const LENGTH_BYTES = 4;
const SHA256_BYTES = 32;

export async function* pack(files: AsyncIterable<Pieces> | Iterable<Pieces>): AsyncIterable<Uint8Array> {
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

/** Each file must be read to its end before the next. @throws Problem invalid, unless all is complete and undamaged */
export async function* unpack(input: AsyncIterable<Uint8Array>): AsyncIterable<Pieces> {
  const reader = new ArchiveReader(input[Symbol.asyncIterator]());
  if (!MAGIC.equals(await reader.read(MAGIC.length)))
    throw badInput("is not the unchanged output of 'slotcache backups create' or 'slotcache clusters backups export'");
  for (let length = await reader.length(); length > 0; length = await reader.length()) yield reader.file(length);
  await reader.verify(createHash('sha256'));
}

/** Tells the kind of a file by its first bytes. `all` still has them. */
export async function recognize(
  stream: AsyncIterable<Uint8Array>,
): Promise<{ kind: keyof typeof KINDS | null; all: AsyncIterable<Uint8Array> }> {
  const rest = stream[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < KIND_BYTES) {
    const next = await rest.next();
    if (next.done === true) break;
    head = Buffer.concat([head, next.value]);
  }
  async function* all(): AsyncIterable<Uint8Array> {
    yield head;
    yield* { [Symbol.asyncIterator]: () => rest };
  }
  const magic = head.toString('latin1', 0, KIND_BYTES);
  const kinds = Object.keys(KINDS) as (keyof typeof KINDS)[];
  return { kind: kinds.find((kind) => KINDS[kind].some((start) => magic.startsWith(start))) ?? null, all: all() };
}

class ArchiveReader {
  private unread: Uint8Array = new Uint8Array();

  constructor(private readonly chunks: AsyncIterator<Uint8Array>) {}

  async *file(firstLength: number): AsyncIterable<Uint8Array> {
    const hash = createHash('sha256');
    for (let length = firstLength; length > 0; length = await this.length()) {
      for await (const piece of this.pieces(length)) {
        hash.update(piece);
        yield piece;
      }
    }
    await this.verify(hash);
  }

  async length(): Promise<number> {
    return (await this.read(LENGTH_BYTES)).readUInt32BE();
  }

  async verify(hash: Hash): Promise<void> {
    if (!hash.digest().equals(await this.read(SHA256_BYTES))) throw badInput('is damaged');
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

export function badInput(fault: string): Problem {
  return new Problem('invalid', `the backup ${fault}`);
}
