/**
 * A destination in a bucket of S3.
 *
 * Large files go up and down in parts, so the memory is that of a few parts, and a failed request repeats only one. The
 * parts of an unfinished upload are invisible but are paid for. So they are dropped after a failure, and after a crash
 * when the file is written again or removed.
 *
 * An object has at most 10,000 parts, which makes 78 GiB. A file that fills its object goes on in *sequels*, the objects
 * `<key>.continued-0001` and so on; the last one is not full, and may be empty. Larger parts would need gigabytes of memory,
 * and still end at the 5 TiB of one object. The first object is completed last, so a file is never visible in part.
 */
import { createHash, type Hash } from 'node:crypto';
import { CacheError, groupBy, MIB, sum, type Pieces, type Saved } from '../../../base';
import type { Destination, ListedFile } from './destination';
import { RANGE_NOT_SATISFIABLE, textsOf, type S3Client } from './s3-client';

const PART_BYTES = 8 * MIB;
const PARTS_MAX = 10_000;
const SEQUEL = /\.continued-\d+$/;
const CLEANING_MS_MAX = 5000;

interface Upload {
  readonly key: string;
  readonly uploadId: string;
  readonly tags: string[];
  /** The hash of a sequel. The first object is checked by the hash of the whole file. */
  readonly hash: Hash | null;
}

export class S3Destination implements Destination {
  /** @param prefix is empty, or ends with a slash */
  constructor(
    private readonly client: S3Client,
    private readonly prefix: string,
    readonly name: string,
    private readonly objectBytesMax = PARTS_MAX * PART_BYTES,
  ) {}

  async write(path: string, pieces: Pieces, signal: AbortSignal): Promise<Saved> {
    const { client, objectBytesMax } = this;
    const hash = createHash('sha256');
    /** The newest comes first. */
    const uploads: Upload[] = [];
    let bytes = 0;
    try {
      for await (const body of partsOf(pieces, (piece) => hash.update(piece))) {
        const key = this.keyOf(path, Math.floor(bytes / objectBytesMax));
        const isFirstPart = bytes % objectBytesMax === 0;
        if (isFirstPart && body.length < PART_BYTES) await client.send({ method: 'PUT', key, body }, signal);
        else if (body.length > 0) {
          if (isFirstPart) {
            const uploadId = await this.beginUpload(key, signal);
            uploads.unshift({ key, uploadId, tags: [], hash: bytes === 0 ? null : createHash('sha256') });
          }
          await this.addPart(uploads[0], body, signal);
        }
        bytes += body.length;
      }
      for (const { hash: own, key, tags, uploadId } of uploads) {
        const body = Buffer.from(`<CompleteMultipartUpload>${tags.join('')}</CompleteMultipartUpload>`);
        await client.send({ method: 'POST', key, query: { uploadId }, body }, signal).catch(async (error: unknown) => {
          // If the reply was lost, the repetition finds no upload. An older file may have the same name.
          const stored = own === null ? this.read(path, signal) : this.readObject(key, signal);
          if (!(await hasHash(stored, own ?? hash))) throw error;
        });
      }
    } catch (error) {
      for (const { key } of uploads) await this.dropUploads(key);
      throw error;
    }
    return { bytes, sha256: hash.digest('hex') };
  }

  async *read(path: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    for (let number = 0, bytes = 0; bytes === number * this.objectBytesMax; number++) {
      for await (const piece of this.readObject(this.keyOf(path, number), signal)) {
        bytes += piece.length;
        yield piece;
      }
    }
  }

  async list(folder: string, signal: AbortSignal): Promise<string[]> {
    const prefix = `${this.prefix}${folder}/`;
    const keys = withoutSequels(await this.keys({ prefix, delimiter: '/' }, signal));
    return keys.map(({ key }) => key.slice(prefix.length).replace(/\/$/, '')).sort();
  }

  async listFiles(folder: string, isWanted: (entry: string) => boolean, signal: AbortSignal): Promise<ListedFile[]> {
    const prefix = `${this.prefix}${folder}/`;
    return withoutSequels(await this.keys({ prefix }, signal))
      .map(({ bytes, key }) => ({
        entry: key.slice(prefix.length).split('/')[0],
        path: key.slice(this.prefix.length),
        bytes,
      }))
      .filter(({ entry }) => isWanted(entry));
  }

  async remove(path: string, signal: AbortSignal): Promise<void> {
    const own = this.prefix + path;
    const keys = (await this.keys({ prefix: `${own}/` }, signal)).map(({ key }) => key);
    if (keys.length === 0) {
      const sequels = await this.keys({ prefix: `${own}.continued-` }, signal);
      keys.push(own, ...sequels.map(({ key }) => key));
    }
    for (const key of keys) await this.client.send({ method: 'DELETE', key }, signal);
    await this.dropUploads(`${own}/`);
  }

  /** Four digits are enough for 16,384 full groups, so the names sort in the order of the file. */
  private keyOf(path: string, number: number): string {
    return this.prefix + path + (number === 0 ? '' : `.continued-${String(number).padStart(4, '0')}`);
  }

  private async addPart({ hash, key, tags, uploadId }: Upload, body: Buffer<ArrayBuffer>, signal: AbortSignal) {
    const query = { uploadId, partNumber: String(tags.length + 1) };
    const { etag } = (await this.client.send({ method: 'PUT', key, query, body }, signal)).headers;
    tags.push(`<Part><PartNumber>${query.partNumber}</PartNumber><ETag>${etag}</ETag></Part>`);
    hash?.update(body);
  }

  private async *readObject(key: string, signal: AbortSignal): AsyncIterable<Uint8Array> {
    let sameVersion = {};
    for (let start = 0, size = 1; start < size; start += PART_BYTES) {
      const range = { range: `bytes=${start}-${start + PART_BYTES - 1}`, ...sameVersion };
      const { body, headers, status } = await this.client.send({ method: 'GET', key, headers: range }, signal);
      // An empty file has no range.
      if (status === RANGE_NOT_SATISFIABLE) return;
      size = Number(headers['content-range']?.split('/')[1] ?? 0);
      if (headers.etag !== undefined) sameVersion = { 'if-match': headers.etag };
      yield body;
    }
  }

  private async keys(filter: { prefix: string; delimiter?: string }, signal: AbortSignal) {
    const keys: { key: string; bytes: number }[] = [];
    for (let page = {}; ;) {
      const query = { 'list-type': '2', ...filter, ...page };
      const { body } = await this.client.send({ method: 'GET', query }, signal);
      if (!body.includes('<ListBucketResult'))
        throw new CacheError('FILE_FAILED', `the endpoint of ${this.name} does not answer like S3`);
      const sizes = textsOf(body, 'Size');
      for (const [i, key] of [...textsOf(body, 'Key'), ...textsOf(body, 'Prefix')].entries())
        keys.push({ key, bytes: Number(sizes[i] ?? 0) });
      const [token] = textsOf(body, 'NextContinuationToken');
      if (!token) return keys.filter(({ key }) => key !== filter.prefix);
      page = { 'continuation-token': token };
    }
  }

  private async beginUpload(key: string, signal: AbortSignal): Promise<string> {
    await this.dropUploads(key);
    const { body } = await this.client.send({ method: 'POST', key, query: { uploads: '' } }, signal);
    return textsOf(body, 'UploadId')[0];
  }

  /** @param prefix the key of a file, or that of a folder with its slash */
  private async dropUploads(prefix: string): Promise<void> {
    const signal = AbortSignal.timeout(CLEANING_MS_MAX);
    try {
      const { body } = await this.client.send({ method: 'GET', query: { uploads: '', prefix } }, signal);
      const ids = textsOf(body, 'UploadId');
      for (const [i, key] of textsOf(body, 'Key').entries()) {
        if (key === prefix || prefix.endsWith('/'))
          await this.client.send({ method: 'DELETE', key, query: { uploadId: ids[i] } }, signal);
      }
    } catch {
      // Parts that stay only take space, which is no reason to fail a backup.
    }
  }
}

/** Counts the bytes of sequels for their files. */
function withoutSequels(objects: readonly { key: string; bytes: number }[]): { key: string; bytes: number }[] {
  const files = groupBy(objects, ({ key }) => key.replace(SEQUEL, ''));
  return objects
    .filter(({ key }) => !SEQUEL.test(key))
    .map(({ key }) => ({ key, bytes: sum(files.get(key)!, ({ bytes }) => bytes) }));
}

async function hasHash(pieces: AsyncIterable<Uint8Array>, wanted: Hash): Promise<boolean> {
  const hash = createHash('sha256');
  try {
    for await (const piece of pieces) hash.update(piece);
  } catch {
    return false;
  }
  return hash.digest('hex') === wanted.copy().digest('hex');
}

/** All parts are full but the last, which may be empty. A part is valid until the next one is asked for. */
async function* partsOf(pieces: Pieces, onPiece: (piece: Uint8Array) => void): AsyncIterable<Buffer<ArrayBuffer>> {
  const part = Buffer.allocUnsafe(PART_BYTES);
  let filled = 0;
  for await (const piece of pieces) {
    onPiece(piece);
    for (let start = 0; start < piece.length;) {
      const fitting = piece.subarray(start, start + PART_BYTES - filled);
      part.set(fitting, filled);
      start += fitting.length;
      filled = (filled + fitting.length) % PART_BYTES;
      if (filled === 0) yield part;
    }
  }
  yield part.subarray(0, filled);
}
