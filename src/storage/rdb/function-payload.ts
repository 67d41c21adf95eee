/**
 * Payloads of FUNCTION DUMP: the libraries as they are in an RDB file, and the footer of a DUMP payload.
 */
import { Bytes } from '../../base';
import { OPCODE_FUNCTION } from './format';
import { openPayload } from './payload';
import { RdbReader } from './reader';

/** Returns the code of each library; null if the payload is invalid. */
export function librariesOfPayload(payload: Bytes): Uint8Array[] | null {
  const body = new Bytes();
  if (!openPayload(payload, body)) return null;
  const reader = new RdbReader().over(body);
  const libraries: Uint8Array[] = [];
  while (reader.left > 0 && !reader.isFailed) {
    if (reader.byte() !== OPCODE_FUNCTION) return null;
    libraries.push(reader.string(new Bytes()).copy());
  }
  return reader.isFailed ? null : libraries;
}
