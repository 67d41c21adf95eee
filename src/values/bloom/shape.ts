/**
 * The shape of a Bloom filter: everything about it except its bits.
 *
 * A filter is a list of layers. Items are added to the last one. When that is full, a larger one with half the error
 * rate follows, so the rates of all layers add up to less than the one that the user asked for. The formulas and their
 * rounded constants are those of Redis, because a filter must grow alike on all servers that have it.
 *
 * Invariant: every stored filter passes `isSound` and `isWithinLimit`. So whatever is saved can be loaded.
 */
import { isErrorRate, sum } from '../../base';
import { logarithm } from './logarithm';

/** Filters of early versions of RedisBloom lack this option. The size of their layers is a power of two. */
const OPTION_ANY_SIZE = 1;
/** They may lack this one too, and then have hashes of 32 bits. */
export const OPTION_WIDE_HASH = 4;
export const OPTION_NONSCALING = 8;
const ALL_OPTIONS = OPTION_ANY_SIZE | OPTION_WIDE_HASH | OPTION_NONSCALING;

/** A replica must hold a value of an RDB in one buffer, whose positions have 31 bits. */
export const FILTER_BYTES_MAX = 2_000_000_000;
/** The smallest double is 2^−1074, so no real filter has as many layers, and no real layer as many hashes. */
export const LAYERS_MAX = 1100;
export const HASHES_MAX = 1100;
/** A layer uses whole bytes. */
const POWER_MIN = 3;

// oxlint-disable-next-line approx-constant
const ROUNDED_LN2 = 0.693147180559945;
const ROUNDED_LN2_SQUARED = 0.480453013918201;

/** The sizes of Redis' structures. BF.INFO includes them. */
export const REDIS_FILTER_BYTES = 32;
export const REDIS_LAYER_BYTES = 64;

export interface LayerShape {
  readonly capacity: number;
  readonly items: number;
  readonly errorRate: number;
  readonly bitsPerItem: number;
  /** The number of bits that an item sets. */
  readonly hashes: number;
  readonly bytes: number;
  /** If it is not 0, only the first 2^power bits are used. */
  readonly power: number;
}

export interface FilterShape {
  readonly options: number;
  readonly expansion: number;
  readonly layers: readonly LayerShape[];
}

/** What a command and the settings say about a new filter. */
export interface FilterParameters {
  errorRate: number;
  capacity: number;
  expansion: number;
  isScaling: boolean;
}

/** Returns null if the error rate is too small to be halved. */
export function newShape({ errorRate, capacity, expansion, isScaling }: FilterParameters): FilterShape | null {
  const options = OPTION_ANY_SIZE | OPTION_WIDE_HASH | (isScaling ? 0 : OPTION_NONSCALING);
  return withLayer({ options, expansion, layers: [] }, capacity, isScaling ? errorRate / 2 : errorRate);
}

/** Returns the shape with one more layer, or null if there can be none. */
export function grownShape(shape: FilterShape): FilterShape | null {
  const { capacity, errorRate } = shape.layers.at(-1)!;
  return withLayer(shape, capacity * shape.expansion, errorRate / 2);
}

function withLayer({ options, expansion, layers }: FilterShape, wanted: number, errorRate: number): FilterShape | null {
  if (wanted === 0 || errorRate === 0) return null;
  const bitsPerItem = -logarithm(errorRate) / ROUNDED_LN2_SQUARED;
  const neededBits = wanted * bitsPerItem;
  const power = (options & OPTION_ANY_SIZE) === 0 ? Math.max(POWER_MIN, Math.floor(neededBits).toString(2).length) : 0;
  const bits = power === 0 ? Math.floor(neededBits) : 2 ** power;
  const spareItems = power === 0 ? 0 : Math.floor(Math.floor(bits - neededBits) / bitsPerItem);
  const bytes = Math.ceil(bits / 64) * 8;
  const hashes = hashesFor(bitsPerItem);
  const layer = { capacity: wanted + spareItems, items: 0, errorRate, bitsPerItem, hashes, bytes, power };
  return { options, expansion, layers: [...layers, layer] };
}

function hashesFor(bitsPerItem: number): number {
  return Math.ceil(ROUNDED_LN2 * bitsPerItem);
}

export function totalOf({ layers }: FilterShape, field: 'capacity' | 'items' | 'bytes'): number {
  return sum(layers, (layer) => layer[field]);
}

/** Checks a shape whose counts are whole numbers of at least 0. */
export function isSound({ options, expansion, layers }: FilterShape): boolean {
  return (
    (options & ALL_OPTIONS) === options &&
    expansion < 2 ** 32 &&
    layers.length > 0 &&
    layers.every((layer) => isSoundLayer(layer))
  );
}

export function isSoundLayer({ errorRate, bitsPerItem, hashes, bytes, power }: LayerShape): boolean {
  return (
    isErrorRate(errorRate) &&
    hashes === hashesFor(bitsPerItem) &&
    hashes >= 1 &&
    hashes <= Math.min(HASHES_MAX, bytes * 8) &&
    Number.isSafeInteger(bytes) &&
    (power === 0 || power >= POWER_MIN) &&
    2 ** power <= bytes * 8
  );
}

export function isWithinLimit(shape: FilterShape): boolean {
  const itemsMax = sum(shape.layers, ({ items, capacity }) => Math.max(items, capacity));
  return (
    totalOf(shape, 'bytes') <= FILTER_BYTES_MAX && shape.layers.length <= LAYERS_MAX && Number.isSafeInteger(itemsMax)
  );
}

/** A byte of a filter: the index of its layer, its position there, and the number of bytes from it to the layer's end. */
export interface Place {
  readonly index: number;
  readonly start: number;
  readonly restBytes: number;
}

/** Finds an offset in the bytes of all layers, one after the other. Returns null if it is outside of them. */
export function placeOf({ layers }: FilterShape, offset: number): Place | null {
  for (let index = 0, start = offset; index < layers.length && start >= 0; index++) {
    const { bytes } = layers[index];
    if (start < bytes) return { index, start, restBytes: bytes - start };
    start -= bytes;
  }
  return null;
}
