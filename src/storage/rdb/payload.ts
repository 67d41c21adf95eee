/**
 * Payloads of DUMP: a type and a value, then the RDB version (u16) and the CRC-64 of everything before it,
 * little-endian.
 *
 * The CRC detects accidental damage, but not manipulation: a client that can send a payload can also compute
 * its CRC. Therefore the content is checked while it is read (decode.ts).
 */
import { readInt32, type Bytes, type Output } from '../../base';
import { writeBulk } from '../../resp';
import { writeInt32 } from '../int64';
import { crc64 } from './crc64';
import { RDB_HASH_METADATA_EARLY, RDB_VERSION } from './format';
import { isReadableVersion, versionWithFieldExpiries } from './versions';

const VERSION_BYTES = 2;
const CRC_BYTES = 8;
const FOOTER_BYTES = VERSION_BYTES + CRC_BYTES;

const remainder = new Uint32Array(2);

/**
 * Completes the payload whose type and value are in `out`. Returns it in a new buffer and clears `out`. Its version is
 * the one in which the value was written, or the oldest one that has this type.
 */
export function sealPayload(out: Output, type: number, writtenVersion = RDB_VERSION): Uint8Array {
  writeFooter(out, type, writtenVersion);
  const payload = out.take();
  writeCrc(payload, 0, payload.length);
  return payload;
}

/**
 * Like `sealPayload`, but appends the payload to `to` as a bulk string. Allocates nothing if the payload is in one
 * chunk of `out`; only then may `start`, its position there, be other than 0.
 */
export function sealPayloadInto(to: Output, out: Output, start: number, type: number, writtenVersion: number): void {
  writeFooter(out, type, writtenVersion);
  const { length } = out;
  const payload = length === out.position ? out.buffer : out.take();
  writeCrc(payload, start, length);
  writeBulk(to, payload, start, length);
  // `out` keeps its chunk for the next payload.
  out.position = 0;
}

/** Appends the version, and room for the CRC. */
function writeFooter(out: Output, type: number, writtenVersion: number): void {
  const version = type >= RDB_HASH_METADATA_EARLY ? versionWithFieldExpiries(writtenVersion) : writtenVersion;
  out.reserve(FOOTER_BYTES);
  out.buffer[out.position] = version;
  out.buffer[out.position + 1] = version >>> 8;
  out.position += FOOTER_BYTES;
}

/** Fills in the CRC of the payload `buffer[start, end)`. */
function writeCrc(buffer: Uint8Array, start: number, end: number): void {
  const crcAt = end - CRC_BYTES;
  takeCrc(buffer, start, crcAt);
  writeInt32(buffer, crcAt, remainder[0] | 0);
  writeInt32(buffer, crcAt + 4, remainder[1] | 0);
}

/** The RDB version of a payload; Infinity if it is too short to have one. */
export function payloadVersion({ buffer, start, end }: Bytes): number {
  const at = end - FOOTER_BYTES;
  return at < start ? Infinity : buffer[at] | (buffer[at + 1] << 8);
}

/** Sets `body` to the type and value of a payload. Returns false if its version is foreign or its CRC is wrong. */
export function openPayload(payload: Bytes, body: Bytes): boolean {
  if (!isReadableVersion(payloadVersion(payload))) return false;
  const { buffer, start, end } = payload;
  const crcAt = end - CRC_BYTES;
  takeCrc(buffer, start, crcAt);
  if (readInt32(buffer, crcAt) >>> 0 !== remainder[0] || readInt32(buffer, crcAt + 4) >>> 0 !== remainder[1])
    return false;
  body.set(buffer, start, end - FOOTER_BYTES);
  return true;
}

function takeCrc(buffer: Uint8Array, start: number, end: number): void {
  remainder[0] = remainder[1] = 0;
  crc64(buffer, start, end, remainder);
}
