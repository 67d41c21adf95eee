/**
 * Divides an RDB file by its keys, without decoding any value. The memory is that of the largest value.
 */
import { Bytes, CacheError, MIB, widen, type ReadableFile } from '../../base';
import type { ValueType } from '../value-type';
import { crc64 } from './crc64';
import * as rdb from './format';
import { ItemScanner } from './item-scanner';
import { RdbReader } from './reader';
import { parseHeader } from './versions';

const WINDOW_BYTES = 4 * MIB;
const CHECKSUM_BYTES = 8;
const OF_NEXT_KEY: readonly number[] = [
  rdb.OPCODE_EXPIRY_MS,
  rdb.OPCODE_EXPIRY_SECONDS,
  rdb.OPCODE_IDLE,
  rdb.OPCODE_FREQUENCY,
];

/**
 * Passes each key with its value and its expiry to `take`, and everything else with the key null. The items of any choice
 * of keys, together with those others, are an RDB file without a checksum. It yields after each few megabytes.
 * @returns the offset after the RDB
 * @throws CacheError BAD_RDB
 */
export function* splitRdb(
  file: ReadableFile,
  types: readonly ValueType[],
  take: (item: Bytes, key: Bytes | null) => void,
): Generator<void, number> {
  const scanner = new ItemScanner(types);
  const reader = new RdbReader();
  const [item, key] = [new Bytes(), new Bytes()];
  const crc = new Uint32Array(2);
  let window = widen(Buffer.allocUnsafeSlow(WINDOW_BYTES));
  // The window has the file from `base` on. Its bytes before `start` were passed on, and the next item begins at `at`.
  let [base, start, at, filled, version] = [0, 0, 0, 0, 0];
  while (version === 0 || at === filled || window[at] !== rdb.OPCODE_END) {
    if (!scanner.isComplete(window, at, filled)) {
      crc64(window, 0, start, crc);
      const former = window;
      const neededBytes = at - start + scanner.neededBytes;
      if (base + start + neededBytes > file.size) throw damaged('it ends too early');
      if (neededBytes > window.length) window = widen(Buffer.allocUnsafeSlow(Math.min(2 * neededBytes, file.size)));
      former.copy(window, 0, start, filled);
      [base, start, at, filled] = [base + start, 0, at - start, filled - start];
      filled += file.read(window, filled, window.length, base + filled);
      yield;
      continue;
    }
    const type = window[at];
    const end = scanner.itemEnd;
    if (end < 0) throw damaged(`it is invalid at byte ${base + at}`);
    if (version === 0) {
      const parsed = parseHeader(window.toString('latin1', 0, end));
      if (typeof parsed === 'string') throw damaged(parsed);
      scanner.expectVersion((version = parsed));
      take(item.set(window, 0, end), null);
      start = end;
    } else if (!OF_NEXT_KEY.includes(type)) {
      const name = type < rdb.OPCODE_MIN ? reader.over(key.set(window, at + 1, end)).string(key) : null;
      take(item.set(window, start, end), name);
      start = end;
    }
    at = end;
  }
  crc64(window, 0, at + 1, crc);
  const ending = Buffer.alloc(1 + (version >= rdb.RDB_VERSION_CHECKSUM ? CHECKSUM_BYTES : 0));
  file.read(ending, 0, ending.length, base + at);
  const hasChecksum = ending.subarray(1).some((byte) => byte !== 0);
  if (hasChecksum && (ending.readUInt32LE(1) !== crc[0] || ending.readUInt32LE(5) !== crc[1]))
    throw damaged('the checksum is wrong');
  take(new Bytes(ending.fill(0, 1)), null);
  return base + at + ending.length;
}

function damaged(reason: string): CacheError {
  return new CacheError('BAD_RDB', `an RDB file is damaged: ${reason}`);
}
