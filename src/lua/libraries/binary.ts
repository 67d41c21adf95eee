/**
 * Numbers as bytes in strings, with the most significant byte first. For cmsgpack and struct.
 */
import { byteAt, stringOfBytes } from '../../base';
import { toUnsigned } from '../runtime/numbers';

const bytes = new Uint8Array(8);
const view = new DataView(bytes.buffer);

/** The low bytes of a 64-bit integer; more than eight begin with zeros. */
export function packInteger(value: number, size: number): string {
  if (size <= 4 && Math.abs(value) < 2 ** 32) view.setInt32(4, value);
  else view.setBigUint64(0, toUnsigned(value));
  return stringOfBytes(bytes, Math.max(0, 8 - size)).padStart(size, '\0');
}

export function packFloat(value: number, size: number): string {
  if (size === 4) view.setFloat32(0, value);
  else view.setFloat64(0, value);
  return stringOfBytes(bytes, 0, size);
}

/** Only the last eight bytes count. */
export function unpackInteger(text: string, start: number, size: number, isSigned: boolean): number {
  const end = start + size;
  let high = isSigned && size > 0 && byteAt(text, start) >= 0x80 ? -1 : 0;
  let low = high;
  for (let at = start; at < end; at++) {
    high = (high << 8) | (low >>> 24);
    low = (low << 8) | byteAt(text, at);
  }
  return high === 0 && low >= 0 ? low : (isSigned ? high : high >>> 0) * 2 ** 32 + (low >>> 0);
}

export function unpackFloat(text: string, start: number, size: number): number {
  for (let i = 0; i < size; i++) bytes[i] = byteAt(text, start + i);
  return size === 4 ? view.getFloat32(0) : view.getFloat64(0);
}
