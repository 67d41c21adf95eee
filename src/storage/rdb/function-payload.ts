/**
 * Payloads of FUNCTION DUMP: the libraries as they are in an RDB file, and the footer of a DUMP payload.
 */
import { Bytes, Output } from '../../base';
import { OPCODE_FUNCTION, RDB_STRING } from './format';
import { openPayload, sealPayload } from './payload';
import { RdbReader } from './reader';
import { RdbWriter } from './writer';

export function payloadOfLibraries(libraries: readonly Uint8Array[], compresses: boolean): Uint8Array {
  const writer = new RdbWriter(new Output());
  writer.compresses = compresses;
  for (const code of libraries) {
    writer.byte(OPCODE_FUNCTION);
    writer.stringAt(code, 0, code.length);
  }
  return sealPayload(writer.out, RDB_STRING);
}

/** Returns the code of each library, or which part of the payload is invalid. */
export function readLibraries(payload: Bytes): Uint8Array[] | 'footer' | 'type' | 'code' {
  const body = new Bytes();
  if (!openPayload(payload, body)) return 'footer';
  const reader = new RdbReader().over(body);
  const libraries: Uint8Array[] = [];
  while (reader.left > 0 && !reader.isFailed) {
    if (reader.byte() !== OPCODE_FUNCTION) return 'type';
    libraries.push(reader.string(new Bytes()).copy());
  }
  return reader.isFailed ? 'code' : libraries;
}
