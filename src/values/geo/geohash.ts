/**
 * Geohashes: places on earth as 52-bit numbers, which are scores of sorted sets and therefore doubles.
 *
 * Longitude and latitude are each divided into 2^26 equal intervals. The numbers of the two intervals are
 * interleaved, each bit of the longitude above that of the latitude. So places with the same leading bits are in
 * the same *cell* of a grid. A cell of step n has n bits of each. Latitudes end at ±85.05112878° as on a Mercator
 * map (EPSG:3857). The textual geohashes that people exchange reach to the poles and have different cells. (G. M.
 * Morton, A computer oriented geodetic data base, 1966; G. Niemeyer, geohash.org, 2008.)
 *
 * Bits are processed as two halves of 32 bits, because JavaScript's bit operators have no more. The largest
 * longitude and latitude, and values that round to them, belong to no interval and get the number 2^26, one more
 * than the last interval. Their scores have 54 bits. Redis does the same, so we keep it.
 */

export const LONGITUDE_MAX = 180;
export const LATITUDE_MAX = 85.05112878;

/** Bits of longitude and of latitude in a score. */
export const STEP_MAX = 26;

const LONGITUDE_RANGE = LONGITUDE_MAX - -LONGITUDE_MAX;
const LATITUDE_RANGE = LATITUDE_MAX - -LATITUDE_MAX;

const TWO_32 = 2 ** 32;
/** Number of intervals of each coordinate in a score. */
const INTERVALS = 2 ** STEP_MAX;

/** For textual geohashes. */
const POLE = 90;
const ALPHABET = Buffer.from('0123456789bcdefghjkmnpqrstuvwxyz', 'latin1');
export const TEXT_LENGTH = 11;

/** A place on earth, in degrees. */
export class Place {
  longitude = 0;
  latitude = 0;
}

/** Whether these degrees can be encoded as a score. */
export function isEncodable(longitude: number, latitude: number): boolean {
  return Math.abs(longitude) <= LONGITUDE_MAX && Math.abs(latitude) <= LATITUDE_MAX;
}

/** The number of the interval that contains a longitude, of 2^step intervals. */
export function columnOf(longitude: number, step: number): number {
  return pieceOf(longitude, LONGITUDE_MAX, LONGITUDE_RANGE, step);
}

/** The number of the interval that contains a latitude, of 2^step intervals. */
export function rowOf(latitude: number, step: number): number {
  return pieceOf(latitude, LATITUDE_MAX, LATITUDE_RANGE, step);
}

function pieceOf(degrees: number, max: number, range: number, step: number): number {
  return Math.floor(((degrees + max) / range) * 2 ** step);
}

/** The longitude at which interval `column` of 2^step begins, and the one before it ends. */
export function longitudeAt(column: number, step: number): number {
  return -LONGITUDE_MAX + (column / 2 ** step) * LONGITUDE_RANGE;
}

/** The latitude at which interval `row` of 2^step begins, and the one before it ends. */
export function latitudeAt(row: number, step: number): number {
  return -LATITUDE_MAX + (row / 2 ** step) * LATITUDE_RANGE;
}

/** The score of a place. */
export function encode(longitude: number, latitude: number): number {
  return interleave(rowOf(latitude, STEP_MAX), columnOf(longitude, STEP_MAX), 0);
}

/** Decodes a score to the middle of its cell. As in Redis, scores of any size and sign have a cell. */
export function decode(score: number, into: Place): Place {
  const isInteger = isInteger64(score);
  const low = isInteger ? score | 0 : 0;
  const high = isInteger ? Math.floor(Math.trunc(score) / TWO_32) | 0 : score < 0 ? 1 << 31 : 0;
  const row = (evenBits(low) | (evenBits(high) << 16)) >>> 0;
  const column = (evenBits(low >>> 1) | (evenBits(high >>> 1) << 16)) >>> 0;
  into.longitude = middleOf(column, LONGITUDE_MAX, LONGITUDE_RANGE);
  into.latitude = middleOf(row, LATITUDE_MAX, LATITUDE_RANGE);
  return into;
}

/** The degrees in the middle of an interval of a score, limited to ±`max`. */
function middleOf(interval: number, max: number, range: number): number {
  const from = -max + (interval / INTERVALS) * range;
  const to = -max + (((interval + 1) >>> 0) / INTERVALS) * range;
  const middle = (from + to) / 2;
  return middle > max ? max : middle < -max ? -max : middle;
}

/**
 * Whether C on x86 converts a score to a 64-bit integer (a negative one to its two's complement). All other scores
 * become the same number.
 */
function isInteger64(score: number): boolean {
  return score >= -(2 ** 63) && score < 2 ** 64;
}

/**
 * Interleaves the bits of two numbers, with those of `row` at the even positions, and adds `added` (0 or 1).
 * Results above 2^53 are rounded.
 */
export function interleave(row: number, column: number, added: number): number {
  return interleaveHalf(row >>> 16, column >>> 16) * TWO_32 + (interleaveHalf(row, column) + added);
}

/** Interleaves the lower 16 bits of two numbers. */
function interleaveHalf(row: number, column: number): number {
  return (spread(row & 0xffff) | (spread(column & 0xffff) << 1)) >>> 0;
}

/** Inserts a 0 before each of 16 bits. */
function spread(bits: number): number {
  bits = (bits | (bits << 8)) & 0x00ff00ff;
  bits = (bits | (bits << 4)) & 0x0f0f0f0f;
  bits = (bits | (bits << 2)) & 0x33333333;
  return (bits | (bits << 1)) & 0x55555555;
}

/** Extracts the 16 bits at the even positions of 32 bits. */
function evenBits(bits: number): number {
  bits &= 0x55555555;
  bits = (bits | (bits >>> 1)) & 0x33333333;
  bits = (bits | (bits >>> 2)) & 0x0f0f0f0f;
  bits = (bits | (bits >>> 4)) & 0x00ff00ff;
  return (bits | (bits >>> 8)) & 0xffff;
}

/**
 * Writes the textual geohash of a place, {@link TEXT_LENGTH} characters, at the beginning of `target`. The last
 * character would need 55 bits. Since there are only 52, it is always "0", as in Redis.
 */
export function writeText({ longitude, latitude }: Place, target: Uint8Array): void {
  const row = pieceOf(latitude, POLE, 2 * POLE, STEP_MAX);
  const column = columnOf(longitude, STEP_MAX);
  // The upper half has 20 of the 52 bits, which are exactly the first four characters.
  const high = interleaveHalf(row >>> 16, column >>> 16);
  const low = interleaveHalf(row, column);
  for (let i = 0; i < 4; i++) target[i] = ALPHABET[(high >>> (15 - 5 * i)) & 31];
  for (let i = 0; i < 6; i++) target[4 + i] = ALPHABET[(low >>> (27 - 5 * i)) & 31];
  target[TEXT_LENGTH - 1] = ALPHABET[0];
}
