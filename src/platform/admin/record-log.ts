/**
 * RecordLog: a file of JSON values, one per line, each after its CRC-32 in hexadecimal.
 *
 * A value is durable when `append` returns. A crash during an append leaves a damaged end, so that is cut off. Damage
 * before an intact line is refused. After a failed write the state of the file is unknown, so all later
 * writes fail too.
 */
import { dirname } from 'node:path';
import { CacheError, readWhole, replaceFile, type Files, type WritableFile } from '../../base';
import { crc32 } from '../../slots';

const NEWLINE = 10;
const CRC_DIGITS = 8;

export class RecordLog<Value> {
  private file: WritableFile;
  private failure: Error | null = null;

  /** @param take gets each stored value. @throws CacheError BAD_LOG, FILE_FAILED */
  constructor(
    private readonly files: Files,
    private readonly path: string,
    take: (value: Value) => void,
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
export function readRecords<Value>(files: Files, path: string, take: (value: Value) => void): number {
  if (files.size(path) === null) return 0;
  const bytes = readWhole(files, path);
  let intactBytes = 0;
  let intactLines = 0;
  for (let start = 0, end; (end = bytes.indexOf(NEWLINE, start)) >= 0; start = end + 1) {
    const json = bytes.subarray(start + CRC_DIGITS + 1, end);
    if (json.length === 0 || bytes.toString('latin1', start, start + CRC_DIGITS) !== checksumOf(json)) continue;
    if (start > intactBytes)
      throw new CacheError('BAD_LOG', `'${path}' is damaged in line ${intactLines + 1}, at offset ${intactBytes}`);
    take(JSON.parse(json.toString()) as Value);
    intactBytes = end + 1;
    intactLines++;
  }
  return intactBytes;
}

function lineOf(value: unknown): Buffer {
  const json = JSON.stringify(value);
  return Buffer.from(`${checksumOf(Buffer.from(json))} ${json}\n`);
}

function checksumOf(bytes: Uint8Array): string {
  return (crc32(bytes, 0, bytes.length) >>> 0).toString(16).padStart(CRC_DIGITS, '0');
}
