/**
 * XXH3 without a seed: the 64 bits that DIGEST returns for a string, and the 128 bits that XADD IDMPAUTO needs.
 *
 * Values of up to 240 bytes take a few multiplications of 64-bit numbers, for which BigInt is good enough. Longer ones
 * are read in stripes of 64 bytes into eight accumulators. There a BigInt for each word would create garbage, so an
 * accumulator is a pair of 32-bit halves: 1 MB takes some milliseconds. Bytes are read in little-endian order on every
 * machine.
 *
 * Source: Yann Collet, xxHash specification, "XXH3 Algorithm Overview".
 */
import { asBuffer, readInt32, type Bytes } from '../../base';

/** The secret that the specification defines for hashes without a secret of their own. */
const SECRET = Buffer.from(
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221b8084674f743248e' +
    'e03590e6813a264c3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8fa763fe39c343ff9dcbbc7c70b4f1d' +
    '8a51e04bcdb45931c89f7ec9d9787364eac5ac8334d3ebc3c581a0fffa1363eb170ddd51b7f0da49d316552629d4689e2b16be587d47a1fc' +
    '8ff8b8d17ad031ce45cb3a8f95160428afd7fbcabb4b407e',
  'hex',
);

const PRIME32_1 = 0x9e3779b1;
const PRIME32_2 = 0x85ebca77n;
const PRIME64_1 = 0x9e3779b185ebca87n;
const PRIME64_2 = 0xc2b2ae3d27d4eb4fn;
const PRIME64_3 = 0x165667b19e3779f9n;
const PRIME64_4 = 0x85ebca77c2b2ae63n;
const PRIME_MIX_1 = 0x165667919e3779f9n;
const PRIME_MIX_2 = 0x9fb21c651e98df25n;

const SHORT_BYTES_MAX = 240;
const STRIPE_BYTES = 64;
const STRIPES_PER_BLOCK = 16;
const ACCUMULATORS = 8;

/** Offsets in the secret. */
const SECRET_OF_SCRAMBLE = 128;
const SECRET_OF_LAST_STRIPE = 121;
const SECRET_OF_MERGE = 11;
const SECRET_OF_UPPER_MERGE = 117;

/** The hash of `value`. */
export function xxh3({ buffer, start, end }: Bytes): bigint {
  const bytes = asBuffer(buffer).subarray(start, end);
  const { length } = bytes;
  if (length > SHORT_BYTES_MAX) return hashLong(bytes);
  if (length > 128) return hashUpTo240(bytes);
  if (length > 16) return hashUpTo128(bytes);
  return hashUpTo16(bytes);
}

// ── short values ─────────────────────────────────────────────────────────────────────────────────────────────────

function hashUpTo16(bytes: Buffer): bigint {
  const { length } = bytes;
  if (length > 8) {
    const low = word(bytes, 0) ^ word(SECRET, 24) ^ word(SECRET, 32);
    const high = word(bytes, length - 8) ^ word(SECRET, 40) ^ word(SECRET, 48);
    return finish(BigInt(length) + swapped(low) + high + foldedProduct(low, high));
  }
  if (length >= 4) {
    const joined = BigInt(bytes.readUInt32LE(length - 4)) + (BigInt(bytes.readUInt32LE(0)) << 32n);
    let hash = joined ^ word(SECRET, 8) ^ word(SECRET, 16);
    hash = wrapped((hash ^ rotated(hash, 49n) ^ rotated(hash, 24n)) * PRIME_MIX_2);
    hash = wrapped((hash ^ ((hash >> 35n) + BigInt(length))) * PRIME_MIX_2);
    return hash ^ (hash >> 28n);
  }
  if (length === 0) return finishAsXxh64(word(SECRET, 56) ^ word(SECRET, 64));
  const joined = ((bytes[0] << 16) | (bytes[length >> 1] << 24) | (length << 8) | bytes[length - 1]) >>> 0;
  return finishAsXxh64(BigInt((joined ^ SECRET.readInt32LE(0) ^ SECRET.readInt32LE(4)) >>> 0));
}

/** Takes pairs of 16 bytes from both ends. */
function hashUpTo128(bytes: Buffer): bigint {
  const { length } = bytes;
  let hash = BigInt(length) * PRIME64_1;
  for (let i = (length - 1) >> 5; i >= 0; i--) {
    hash += mixed(bytes, 16 * i, 32 * i) + mixed(bytes, length - 16 * (i + 1), 32 * i + 16);
  }
  return finish(hash);
}

function hashUpTo240(bytes: Buffer): bigint {
  const { length } = bytes;
  let hash = BigInt(length) * PRIME64_1;
  for (let i = 0; i < 8; i++) hash += mixed(bytes, 16 * i, 16 * i);
  hash = finish(hash);
  for (let i = 8; i < length >> 4; i++) hash += mixed(bytes, 16 * i, 16 * (i - 8) + 3);
  return finish(hash + mixed(bytes, length - 16, 119));
}

function word(bytes: Buffer, at: number): bigint {
  return bytes.readBigUInt64LE(at);
}

function wrapped(value: bigint): bigint {
  return BigInt.asUintN(64, value);
}

export function rotated(value: bigint, by: bigint): bigint {
  return wrapped(value << by) | (value >> (64n - by));
}

function swapped(value: bigint): bigint {
  scratch.writeBigUInt64LE(value);
  return scratch.readBigUInt64BE();
}

const scratch = Buffer.alloc(8);

/** The product of two 64-bit numbers, its upper half combined with its lower one. */
function foldedProduct(a: bigint, b: bigint): bigint {
  const product = a * b;
  return wrapped(product) ^ (product >> 64n);
}

function mixed(bytes: Buffer, at: number, secretAt: number): bigint {
  return foldedProduct(word(bytes, at) ^ word(SECRET, secretAt), word(bytes, at + 8) ^ word(SECRET, secretAt + 8));
}

function finish(sum: bigint): bigint {
  let hash = wrapped(sum);
  hash = wrapped((hash ^ (hash >> 37n)) * PRIME_MIX_1);
  return hash ^ (hash >> 32n);
}

function finishAsXxh64(value: bigint): bigint {
  let hash = wrapped((value ^ (value >> 33n)) * PRIME64_2);
  hash = wrapped((hash ^ (hash >> 29n)) * PRIME64_3);
  return hash ^ (hash >> 32n);
}

// ── 128 bits ─────────────────────────────────────────────────────────────────────────────────────────────────────

type Halves = [low: bigint, high: bigint];

/** The hash of at least four bytes. */
export function xxh3Wide(bytes: Buffer): Halves {
  const { length } = bytes;
  if (length <= 16) return length <= 8 ? wideUpTo8(bytes) : wideUpTo16(bytes);
  if (length <= SHORT_BYTES_MAX) return wideUpTo240(bytes);
  const low = hashLong(bytes);
  return [low, merged(~(BigInt(length) * PRIME64_2), SECRET_OF_UPPER_MERGE)];
}

function wideUpTo8(bytes: Buffer): Halves {
  const { length } = bytes;
  const joined = BigInt(bytes.readUInt32LE(0)) + (BigInt(bytes.readUInt32LE(length - 4)) << 32n);
  const product = (joined ^ word(SECRET, 16) ^ word(SECRET, 24)) * (PRIME64_1 + BigInt(4 * length));
  const high = wrapped((product >> 64n) + (product << 1n));
  let low = wrapped(product) ^ (high >> 3n);
  low = wrapped((low ^ (low >> 35n)) * PRIME_MIX_2);
  return [low ^ (low >> 28n), finish(high)];
}

function wideUpTo16(bytes: Buffer): Halves {
  const { length } = bytes;
  const last = word(bytes, length - 8);
  const product = (word(bytes, 0) ^ last ^ word(SECRET, 32) ^ word(SECRET, 40)) * PRIME64_1;
  const keyed = last ^ word(SECRET, 48) ^ word(SECRET, 56);
  const high = wrapped((product >> 64n) + keyed + BigInt.asUintN(32, keyed) * (PRIME32_2 - 1n));
  const low = wrapped(product + (BigInt(length - 1) << 54n)) ^ swapped(high);
  const result = ((high << 64n) + low) * PRIME64_2;
  return [finish(result), finish(result >> 64n)];
}

function wideUpTo240(bytes: Buffer): Halves {
  const { length } = bytes;
  let low = BigInt(length) * PRIME64_1;
  let high = 0n;
  const mix = (first: number, second: number, secretAt: number): void => {
    low = (low + mixed(bytes, first, secretAt)) ^ (word(bytes, second) + word(bytes, second + 8));
    high = (high + mixed(bytes, second, secretAt + 16)) ^ (word(bytes, first) + word(bytes, first + 8));
  };
  if (length <= 128) {
    for (let i = (length - 1) >> 5; i >= 0; i--) mix(16 * i, length - 16 * (i + 1), 32 * i);
  } else {
    for (let at = 0; at < 128; at += 32) mix(at, at + 16, at);
    low = finish(low);
    high = finish(high);
    for (let at = 128; at + 32 <= length; at += 32) mix(at, at + 16, at - 128 + 3);
    mix(length - 16, length - 32, 103);
  }
  return [finish(low + high), wrapped(-finish(low * PRIME64_1 + high * PRIME64_4 + BigInt(length) * PRIME64_2))];
}

// ── long values ──────────────────────────────────────────────────────────────────────────────────────────────────

/** The accumulators at the beginning: their lower and upper halves. */
const LOWS = [0xc2b2ae3d, 0x85ebca87, 0x27d4eb4f, 0x9e3779f9, 0xc2b2ae63, 0x85ebca77, 0x165667c5, 0x9e3779b1];
const HIGHS = [0, 0x9e3779b1, 0xc2b2ae3d, 0x165667b1, 0x85ebca77, 0, 0x27d4eb2f, 0];

const lows = new Uint32Array(ACCUMULATORS);
const highs = new Uint32Array(ACCUMULATORS);

function hashLong(bytes: Buffer): bigint {
  const { length } = bytes;
  lows.set(LOWS);
  highs.set(HIGHS);
  const stripes = Math.floor((length - 1) / STRIPE_BYTES);
  for (let i = 0; i < stripes; i++) {
    const inBlock = i % STRIPES_PER_BLOCK;
    addStripe(bytes, i * STRIPE_BYTES, inBlock * 8);
    if (inBlock === STRIPES_PER_BLOCK - 1) scramble();
  }
  addStripe(bytes, length - STRIPE_BYTES, SECRET_OF_LAST_STRIPE);
  return merged(BigInt(length) * PRIME64_1, SECRET_OF_MERGE);
}

function merged(hash: bigint, secretStart: number): bigint {
  for (let i = 0; i < ACCUMULATORS; i += 2) {
    const secretAt = secretStart + 8 * i;
    hash += foldedProduct(accumulator(i) ^ word(SECRET, secretAt), accumulator(i + 1) ^ word(SECRET, secretAt + 8));
  }
  return finish(hash);
}

function accumulator(i: number): bigint {
  return (BigInt(highs[i]) << 32n) | BigInt(lows[i]);
}

function addStripe(bytes: Buffer, at: number, secretAt: number): void {
  for (let i = 0; i < ACCUMULATORS; i++) {
    const low = readInt32(bytes, at + 8 * i);
    const high = readInt32(bytes, at + 8 * i + 4);
    add(i ^ 1, low, high);
    const a = low ^ readInt32(SECRET, secretAt + 8 * i);
    const b = high ^ readInt32(SECRET, secretAt + 8 * i + 4);
    add(i, Math.imul(a, b), productHigh(a, b));
  }
}

function add(i: number, low: number, high: number): void {
  const sum = lows[i] + (low >>> 0);
  lows[i] = sum;
  highs[i] += sum > 0xffffffff ? high + 1 : high;
}

/** Bits 32–63 of the product of two unsigned 32-bit numbers, from products of 16-bit parts. */
function productHigh(a: number, b: number): number {
  const aLow = a & 0xffff;
  const bLow = b & 0xffff;
  const middle = (a >>> 16) * bLow + ((aLow * bLow) >>> 16);
  const rest = aLow * (b >>> 16) + (middle & 0xffff);
  return (a >>> 16) * (b >>> 16) + (middle >>> 16) + (rest >>> 16);
}

/** Runs after each block of stripes. */
function scramble(): void {
  for (let i = 0; i < ACCUMULATORS; i++) {
    const low = lows[i] ^ (highs[i] >>> 15) ^ readInt32(SECRET, SECRET_OF_SCRAMBLE + 8 * i);
    const high = highs[i] ^ readInt32(SECRET, SECRET_OF_SCRAMBLE + 8 * i + 4);
    lows[i] = Math.imul(low, PRIME32_1);
    highs[i] = Math.imul(high, PRIME32_1) + productHigh(low, PRIME32_1);
  }
}
