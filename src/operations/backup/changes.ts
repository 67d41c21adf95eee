/**
 * A *change* says what one key shall become, and what a preview has found there. It applies only while the key is still like
 * that. So no change can overwrite a later write of a client, and each may be sent again.
 *
 * A *plan* is a file of changes. It lives only as long as its restore.
 */
import { asBuffer, type Files, type WritableFile } from '../../base';
import { keyText } from './sender';

/**
 * The SHA-1 of a payload of DUMP, and the reply to PEXPIRETIME. Another member may dump an equal value in another order, so a
 * collection also has a digest of its elements.
 */
export type Fingerprint = readonly [sha1: string, expiry: number, digest: string];

export interface Change {
  readonly key: Buffer;
  /** A payload for RESTORE, or ONLY_EXPIRY. It is empty if the key shall go. */
  readonly payload: Buffer;
  /** It is 0 if the key does not expire. */
  readonly expiryMs: number;
  /** Whether it must be sent in parts. */
  readonly isLarge: boolean;
  /** It is null for a missing key, and 'any' for one that is replaced whatever it has. */
  readonly found: Fingerprint | 'any' | null;
}

/** Changes of one database that are sent together. */
export interface Batch {
  readonly database: number;
  readonly changes: readonly Change[];
}

/** The key keeps its value. No real payload is so short. */
export const ONLY_EXPIRY = Buffer.of(0);

const EXAMPLES_MAX = 5;
const LENGTH_BYTES = 4;

/** Counts keys, and keeps the first names. */
export class Tally {
  count = 0;
  private readonly examples: string[] = [];

  add(database: number, key: Uint8Array): void {
    if (this.count++ < EXAMPLES_MAX) this.examples.push(keyText(database, key));
  }

  /** As in `3 keys return, such as "a", "b", "c"`. */
  text(predicate: string, namesThem = true): string {
    const names = namesThem && this.count > 0 ? `, such as ${this.examples.join(', ')}` : '';
    return `${this.count.toLocaleString('en-US')} keys ${predicate}${names}`;
  }
}

type Head = [database: number, changes: [key: number, payload: number, number, boolean, Change['found']][]];

/** Each batch is the length of its head, that head as JSON, and then its keys and payloads. */
export class PlanFile {
  private file: WritableFile | null = null;
  bytes = 0;

  constructor(
    private readonly files: Files,
    private readonly path: string,
  ) {}

  /** @throws CacheError FILE_FAILED */
  add({ changes, database }: Batch): void {
    if (changes.length === 0) return;
    const rows = changes.map((each) => [each.key.length, each.payload.length, each.expiryMs, each.isLarge, each.found]);
    const head = Buffer.from(JSON.stringify([database, rows]));
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32LE(head.length);
    const bytes = Buffer.concat([length, head, ...changes.flatMap(({ key, payload }) => [key, payload])]);
    (this.file ??= this.files.create(this.path)).write(bytes, 0, bytes.length);
    this.bytes += bytes.length;
  }

  close(): void {
    this.file?.close();
    this.file = null;
  }

  /** Yields each batch with its size in the file. */
  *batches(): Iterable<readonly [Batch, number]> {
    if (this.bytes === 0) return;
    const file = this.files.open(this.path);
    let position = 0;
    const read = (length: number): Buffer => {
      const bytes = asBuffer(Buffer.allocUnsafe(length));
      for (let at = 0, count = 1; at < length && count > 0; at += count)
        count = file.read(bytes, at, length, position + at);
      position += length;
      return bytes;
    };
    try {
      while (position < this.bytes) {
        const start = position;
        const [database, rows] = JSON.parse(read(read(LENGTH_BYTES).readUInt32LE()).toString()) as Head;
        const body = read(rows.reduce((all, [key, payload]) => all + key + payload, 0));
        let at = 0;
        const next = (length: number): Buffer => body.subarray(at, (at += length));
        const changes = rows.map(([key, payload, expiryMs, isLarge, found]) => ({
          key: next(key),
          payload: next(payload),
          expiryMs,
          isLarge,
          found,
        }));
        yield [{ database, changes }, position - start];
      }
    } finally {
      file.close();
    }
  }
}
