/**
 * Vocabulary: the *phrases* that are frequent in one kind of value, and the prefix codes that write them (codec.ts).
 *
 * At first the phrases are the 256 bytes. Two phrases that often follow each other are joined into a new one, as in byte
 * pair encoding. So the fixed text between two fields of a document soon is one symbol, and so is a word of prose.
 *
 * Training has a few rounds, and each ends with a new code. Phrases and codes are only added, so older values stay
 * readable. Afterwards the symbols are still counted, to notice when the code no longer suits the data.
 */
import { widen, wordsOf } from '../../base';
import { ESCAPE, prefixCodeOf, SYMBOLS, wasteOf } from './prefix-code';

/** The symbols of matches lie between the bytes and the longer phrases. Their text is empty. */
export const OWN_MATCHES = 256;
export const SAMPLE_MATCHES = OWN_MATCHES + 16;
const FIRST_JOINED = SAMPLE_MATCHES + 16;
/** Loops read and write whole words, also beyond the end of their data. */
export const SPARE_BYTES = 32;
const PHRASE_BYTES_MAX = 128;
const TEXT_BYTES_MAX = 0xffff;
const TEXT_GROWTH_BYTES = 4096;
const TABLE_BITS = 13;
/** A pair is joined when it has been seen so often, and once more for each so many phrases that exist. */
const JOIN_COUNT = 2;
const PHRASES_PER_COUNT = 256;
/** The compressed bytes in each round of the training, and between the checks afterwards. The last round joins no pairs. */
const ROUND_BYTES = [8, 24, 96, 384, 128].map((kib) => kib * 1024);
const CHECK_BYTES = 256 * 1024;
/** While pairs are joined, about this share of the symbols is newer than the code. */
const NEW_SHARE = 0.15;
/** A code that suits its data stays below 1.05 (measured). */
const WASTE_MAX = 1.15;
const NO_TABLE = new Int32Array(0);

/** The code before any training favours printable bytes and short matches. */
const FIRST_CODE = prefixCodeOf(
  Uint32Array.from({ length: FIRST_JOINED }, (_, symbol) => {
    if (symbol >= OWN_MATCHES) return symbol % 16 >= 2 && symbol % 16 < 8 ? 60 : 5;
    return symbol >= 32 && symbol < 127 ? 20 : 9;
  }),
  NEW_SHARE,
);

const entryOf = (key: number): number => Math.imul(key, 0x9e3779b1) >>> (32 - TABLE_BITS);

export class Vocabulary {
  /** Is shared by all dictionaries that hold too little to pay for a vocabulary. It learns nothing. */
  static readonly BYTES = new Vocabulary();

  /** The text of a symbol lies between its start and that of the next. */
  text = widen(Uint8Array.from({ length: 256 + SPARE_BYTES }, (_, byte) => byte));
  words = wordsOf(this.text)!;
  readonly starts = new Uint16Array(SYMBOLS);
  /** The decoding tables of all codes, and the encoding table of the last one. */
  readonly decodings = [FIRST_CODE.decoding];
  encoding = FIRST_CODE.encoding;
  /** The uses of each symbol in this round. */
  counts = new Uint32Array(SYMBOLS);
  isOutdated = false;

  private size = FIRST_JOINED;
  /** A hash table that leads from a phrase and the next byte to longer phrases: phrase << 20 | byte << 12 | longer. */
  private edges = new Int32Array(1 << TABLE_BITS);
  /** A hash table of frequent pairs: first << 20 | second << 8 | count. */
  private pairs = new Int32Array(1 << TABLE_BITS);
  private roundBytes = 0;

  constructor() {
    for (let symbol = 0; symbol <= FIRST_JOINED; symbol++) this.starts[symbol] = Math.min(symbol, 256);
  }

  get isTrained(): boolean {
    return this.decodings.length > ROUND_BYTES.length;
  }

  get memoryBytes(): number {
    if (this === Vocabulary.BYTES) return 0;
    const { counts, decodings, edges, encoding, pairs, starts, text } = this;
    const encoderBytes = counts.byteLength + edges.byteLength + encoding.byteLength + pairs.byteLength;
    return encoderBytes + text.length + starts.byteLength + (decodings.length - 1) * decodings[0].byteLength;
  }

  lengthOf(symbol: number): number {
    return this.starts[symbol + 1] - this.starts[symbol];
  }

  /** Cuts `input` into phrases, and extends each as far as the edges lead. Returns their number. */
  split(input: DataView, end: number, phrases: Uint16Array): number {
    const { edges, starts, words } = this;
    let count = 0;
    for (let at = 0; at < end;) {
      const start = at;
      let phrase = input.getUint8(at++);
      let key = (phrase << 8) | input.getUint8(at);
      for (let i = entryOf(key), edge = edges[i]; edge !== 0; edge = edges[i]) {
        i = (i + 1) & ((1 << TABLE_BITS) - 1);
        if (edge >>> 12 !== key) continue;
        const longer = edge & (SYMBOLS - 1);
        const from = starts[longer] + at - start;
        const rest = starts[longer + 1] - from;
        if (at + rest > end || matchLength(words, from, input, at, rest) < rest) continue;
        phrase = longer;
        at += rest;
        key = (phrase << 8) | input.getUint8(at);
        i = entryOf(key);
      }
      phrases[count++] = phrase;
    }
    return count;
  }

  /** Takes the phrases of a value, and the length that it has got. Its symbols must have been added to `counts`. */
  learn(phrases: Uint16Array, count: number, storedBytes: number): void {
    if (this === Vocabulary.BYTES) return;
    if (this.pairs !== NO_TABLE) for (let i = 1; i < count; i++) this.countPair(phrases[i - 1], phrases[i]);
    this.roundBytes += storedBytes;
    if (this.roundBytes >= (this.isTrained ? CHECK_BYTES : ROUND_BYTES[this.decodings.length - 1])) this.endRound();
  }

  /** Drops what only the compressor needs. */
  close(): void {
    if (this === Vocabulary.BYTES) return;
    this.edges = this.pairs = this.encoding = NO_TABLE;
    this.counts = new Uint32Array(0);
  }

  /** Another pair with the same entry counts down, so an entry goes to the pair that has most of its uses. */
  private countPair(first: number, second: number): void {
    const { pairs } = this;
    const key = (first << 12) | second;
    const i = entryOf(key);
    const count = pairs[i] & 255;
    if (pairs[i] >>> 8 !== key) {
      pairs[i] = count > 1 ? pairs[i] - 1 : (key << 8) | 1;
    } else if (count + 1 < JOIN_COUNT + this.size / PHRASES_PER_COUNT) {
      pairs[i]++;
    } else {
      pairs[i] = 0;
      this.join(first, second);
    }
  }

  private join(first: number, second: number): void {
    const { edges, starts } = this;
    const start = starts[this.size];
    const middle = start + this.lengthOf(first);
    const length = this.lengthOf(first) + this.lengthOf(second);
    if (this.size === ESCAPE || length > PHRASE_BYTES_MAX || start + length > TEXT_BYTES_MAX) return;
    if (start + length + SPARE_BYTES > this.text.length) {
      const old = this.text;
      this.text = widen(new Uint8Array(start + TEXT_GROWTH_BYTES));
      this.text.set(old);
      this.words = wordsOf(this.text)!;
    }
    const { text, words } = this;
    text.copyWithin(start, starts[first], starts[first + 1]);
    text.copyWithin(middle, starts[second], starts[second + 1]);
    const key = (first << 8) | text[middle];
    let i = entryOf(key);
    for (; edges[i] !== 0; i = (i + 1) % edges.length) {
      // The current value was split before its first join, so a long one brings the same pair again.
      const other = edges[i] & (SYMBOLS - 1);
      if (this.lengthOf(other) === length && matchLength(words, starts[other], words, start, length) === length) return;
    }
    edges[i] = (key << 12) | this.size;
    starts[++this.size] = start + length;
  }

  private endRound(): void {
    if (this.isTrained) {
      this.isOutdated = wasteOf(this.encoding, this.counts) > WASTE_MAX;
    } else {
      if (this.decodings.length === ROUND_BYTES.length - 1) this.pairs = NO_TABLE;
      const { decoding, encoding } = prefixCodeOf(this.counts, this.pairs === NO_TABLE ? 0 : NEW_SHARE);
      this.decodings.push(decoding);
      this.encoding = encoding;
    }
    this.counts.fill(0);
    this.roundBytes = 0;
  }
}

export function matchLength(source: DataView, from: number, input: DataView, at: number, lengthMax: number): number {
  for (let length = 0; length < lengthMax; length += 4) {
    const difference = source.getInt32(from + length, true) ^ input.getInt32(at + length, true);
    if (difference !== 0) return Math.min(lengthMax, length + ((31 - Math.clz32(difference & -difference)) >> 3));
  }
  return lengthMax;
}
