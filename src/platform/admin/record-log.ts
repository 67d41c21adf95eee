/**
 * RecordLog: a file of JSON values, one per line, each after its CRC-32 in hexadecimal.
 *
 * A value is durable when `append` returns. A crash during an append leaves a damaged end, so that is cut off. Damage
 * before an intact line is refused. After a failed write the state of the file is unknown, so all later
 * writes fail too.
 */
import { dirname } from 'node:path';
import { CacheError, KIB, LF, replaceFile, type Files, type ReadableFile, type WritableFile } from '../../base';
import { crc32 } from '../../slots';

const CRC_DIGITS = 8;
const READ_BYTES = 256 * KIB;

export class RecordLog<Value> {
  private file: WritableFile;
  private failure: Error | null = null;

  /** @param take gets each stored value. @throws CacheError BAD_LOG, FILE_FAILED */
  constructor(
    private readonly files: Files,
    private readonly path: string,
    take: (value: Value, offset: number) => void,
    private readonly onFailure: (error: Error) => void,
  ) {
    const intactBytes = readRecords(files, path, take);
    this.file = files.append(path);
    if (this.file.size > intactBytes) this.file.truncate(intactBytes);
    this.file.sync();
    files.syncDirectory(dirname(path));
  }

  get size(): number {
    return this.file.size;
  }

  append(value: Value): void {
    this.guarded(() => {
      const line = lineOf(value);
      this.file.write(line, 0, line.length);
      this.file.sync();
    });
  }

  /** Replaces the contents atomically. */
  rewrite(values: readonly Value[]): void {
    this.guarded(() => {
      this.file.close();
      replaceFile(this.files, this.path, values.map(lineOf));
      this.file = this.files.append(this.path);
    });
  }

  /** Adds values to another such file, which then replaces this one atomically. */
  replaceBy(other: string, values: readonly Value[]): void {
    const { files, path } = this;
    this.guarded(() => {
      this.file.close();
      this.file = files.append(other);
      for (const line of values.map(lineOf)) this.file.write(line, 0, line.length);
      this.file.sync();
      this.file.close();
      files.rename(other, path);
      files.syncDirectory(dirname(path));
      this.file = files.append(path);
    });
  }

  close(): void {
    if (this.failure === null) this.file.close();
    this.failure ??= new CacheError('CLOSED', `'${this.path}' is closed`);
  }

  private guarded(write: () => void): void {
    if (this.failure !== null) throw this.failure;
    try {
      write();
    } catch (error) {
      this.failure = error as Error;
      this.onFailure(this.failure);
      throw error;
    }
  }
}

/** Returns the length of the intact part. A missing file is empty. @throws CacheError BAD_LOG, FILE_FAILED */
export function readRecords<Value>(files: Files, path: string, take: (value: Value, offset: number) => void): number {
  let intactBytes = 0;
  for (const { end, value } of recordsOf<Value>(files, path)) {
    take(value, intactBytes);
    intactBytes = end;
  }
  return intactBytes;
}

/** Reads the values in a range of the file, each with the offset after it. @throws CacheError BAD_LOG, FILE_FAILED */
export function* recordsOf<Value>(
  files: Files,
  path: string,
  from = 0,
  to = Infinity,
): Generator<{ value: Value; end: number }> {
  if (files.size(path) === null) return;
  const file = files.open(path);
  let end = from;
  let intactEnd = from;
  let intactLines = 0;
  try {
    for (const line of linesOf(file, from, Math.min(to, file.size))) {
      const isAfterDamage = end > intactEnd;
      end += line.length + 1;
      const json = line.subarray(CRC_DIGITS + 1);
      if (json.length === 0 || line.toString('latin1', 0, CRC_DIGITS) !== checksumOf(json)) continue;
      if (isAfterDamage) {
        const place = `${from === 0 ? `in line ${intactLines + 1}, ` : ''}at offset ${intactEnd}`;
        throw new CacheError('BAD_LOG', `'${path}' is damaged ${place}`);
      }
      yield { value: JSON.parse(json.toString()) as Value, end };
      intactEnd = end;
      intactLines++;
    }
  } finally {
    file.close();
  }
}

/** A last line without its end is left out. */
function* linesOf(file: ReadableFile, from: number, to: number): Generator<Buffer> {
  let rest = Buffer.alloc(0);
  for (let position = from; position < to;) {
    const room = Buffer.concat([rest], rest.length + Math.min(to - position, Math.max(READ_BYTES, rest.length)));
    const count = file.read(room, rest.length, room.length, position);
    if (count === 0) return;
    position += count;
    rest = room.subarray(0, rest.length + count);
    for (let end; (end = rest.indexOf(LF)) >= 0; rest = rest.subarray(end + 1)) yield rest.subarray(0, end);
  }
}

export function lineOf(value: unknown): Buffer {
  const json = JSON.stringify(value);
  return Buffer.from(`${checksumOf(Buffer.from(json))} ${json}\n`);
}

function checksumOf(bytes: Uint8Array): string {
  return (crc32(bytes, 0, bytes.length) >>> 0).toString(16).padStart(CRC_DIGITS, '0');
}
