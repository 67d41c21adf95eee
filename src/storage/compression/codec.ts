/**
 * The codec of compressed values: learned phrases (vocabulary.ts) and LZ77 matches, written with a prefix code.
 *
 * After its header (compressed-values.ts), a value is a stream of bits. It begins with the number of its code, and the symbols follow. Most symbols are phrases, and
 * reading one takes a look into a table and a copy. A *match* repeats text that is too rare to be a phrase:
 *
 *   symbol   whether the text is in the value itself or in the samples of the dictionary, and how many bits its length has
 *   length   those bits
 *   source   the position of the text, in as many bits as the last possible position needs
 *
 * The stream runs from the last byte to the first. The decoder reads four bytes at a time, and so it ends in the header of
 * the value, and never beyond a segment of the arena.
 *
 * The format never leaves the process, so any version may change it, and the decoder trusts its input.
 */
import { Bytes, copyBytes, widen, wordsOf } from '../../base';
import { hashOfEight, SAMPLE_BITS, type Dictionary } from './dictionary';
import { ESCAPE, SYMBOL_BITS } from './prefix-code';
import { matchLength, OWN_MATCHES, SAMPLE_MATCHES, SPARE_BYTES } from './vocabulary';

/** A longer value would take more than about a millisecond. */
export const VALUE_BYTES_MAX = 32 * 1024;
const HEADER_BYTES = 4;
const CODE_NUMBER_BITS = 3;
const MATCH_MIN = 8;
/** The choice of a match assumes these costs. With the true ones, a symbol that is rare so far could never become frequent. */
const MATCH_SYMBOL_BITS = 8;
const PHRASE_BITS_MAX = 11;
const RECENT_SHIFT = 20;

const input = widen(new Uint8Array(VALUE_BYTES_MAX + SPARE_BYTES));
const inputWords = wordsOf(input)!;
const phrases = new Uint16Array(VALUE_BYTES_MAX);
/** What is to be written, up to 24 bits each: the bits << 5 | their number. There is at most one field for each byte. */
const fields = new Int32Array(1 + VALUE_BYTES_MAX);
/** At worst, each byte is an escaped symbol. */
const OUTPUT_BYTES = (VALUE_BYTES_MAX * 2 * SYMBOL_BITS) / 8 + SPARE_BYTES + HEADER_BYTES;
const output = widen(new Uint8Array(OUTPUT_BYTES));
const outputWords = wordsOf(output)!;
/** The last position of eight bytes in the value. An entry of an earlier value is harmless, because matches are compared. */
const recent = new Uint16Array(2 ** (32 - RECENT_SHIFT));
const result = new Bytes();

/** Also trains the vocabulary. The result may be longer than the value, and is valid until the next call. */
export function compress(value: Bytes, dictionary: Dictionary): Bytes {
  const { heads, length: samplesEnd, shift, vocabulary, words } = dictionary;
  const { counts, encoding } = vocabulary;
  const end = copyBytes(value.buffer, value.start, value.end, input, 0);
  const count = vocabulary.split(inputWords, end, phrases);
  let fieldCount = 0;
  fields[fieldCount++] = ((vocabulary.decodings.length - 1) << 5) | CODE_NUMBER_BITS;
  for (let i = 0, at = 0; i < count;) {
    const word = inputWords.getInt32(at, true);
    const hash = hashOfEight(word, inputWords.getInt32(at + 4, true));
    const sample = heads[hash >>> shift];
    const own = recent[hash >>> RECENT_SHIFT];
    recent[hash >>> RECENT_SHIFT] = at;
    let ownLength = 0;
    let longest = 0;
    if (words.getInt32(sample, true) === word)
      longest = matchLength(words, sample, inputWords, at, Math.min(end - at, samplesEnd - sample));
    if (inputWords.getInt32(own, true) === word && own < at) {
      ownLength = matchLength(inputWords, own, inputWords, at, end - at);
      longest = Math.max(longest, ownLength);
    }
    if (longest >= MATCH_MIN) {
      // A match replaces whole phrases, and only if those take more bits.
      let length = 0;
      let phraseBits = 0;
      let next = i;
      for (; next < count && length + vocabulary.lengthOf(phrases[next]) <= longest; next++) {
        length += vocabulary.lengthOf(phrases[next]);
        phraseBits += Math.min(PHRASE_BITS_MAX, encoding[phrases[next]] & 31);
      }
      const isOwn = ownLength >= length;
      const lengthBits = 31 - Math.clz32(length);
      const sourceBits = isOwn ? 32 - Math.clz32(at) : SAMPLE_BITS;
      if (phraseBits > MATCH_SYMBOL_BITS + lengthBits + sourceBits) {
        const symbol = (isOwn ? OWN_MATCHES : SAMPLE_MATCHES) + lengthBits;
        counts[symbol]++;
        fields[fieldCount++] = encoding[symbol];
        fields[fieldCount++] = ((length - (1 << lengthBits)) << 5) | lengthBits;
        fields[fieldCount++] = ((isOwn ? own : sample) << 5) | sourceBits;
        at += length;
        i = next;
        continue;
      }
    }
    counts[phrases[i]]++;
    fields[fieldCount++] = encoding[phrases[i]];
    at += vocabulary.lengthOf(phrases[i++]);
  }
  const bytes = pack(fieldCount);
  vocabulary.learn(phrases, count, bytes);
  const start = OUTPUT_BYTES - bytes - HEADER_BYTES;
  outputWords.setInt32(start, dictionary.id | (end << 16), true);
  return result.set(output, start, OUTPUT_BYTES);
}

/**
 * Writes the `length` bytes of a value to `target` from `first` on, where there must be SPARE_BYTES more. The compressed
 * value ends at `end`.
 */
export function decompress(
  source: DataView,
  end: number,
  dictionary: Dictionary,
  target: DataView,
  first: number,
  length: number,
): void {
  const { decodings, starts, words } = dictionary.vocabulary;
  const decoding = decodings[read(source, end, 0, CODE_NUMBER_BITS)];
  for (let at = CODE_NUMBER_BITS, out = first, last = first + length; out < last;) {
    const entry = decoding[read(source, end, at, SYMBOL_BITS)];
    let symbol = entry >> 4;
    at += entry & 15;
    if (symbol === ESCAPE) {
      symbol = read(source, end, at, SYMBOL_BITS);
      at += SYMBOL_BITS;
    }
    let from = starts[symbol];
    let count = starts[symbol + 1] - from;
    if (count > 0) {
      copyWord(words, from, target, out);
      if (count > 8) copyWords(words, from + 8, target, out + 8, count - 8);
    } else {
      const lengthBits = symbol & 15;
      const sourceBits = symbol < SAMPLE_MATCHES ? 32 - Math.clz32(out - first) : SAMPLE_BITS;
      count = (1 << lengthBits) + read(source, end, at, lengthBits);
      from = read(source, end, at + lengthBits, sourceBits);
      at += lengthBits + sourceBits;
      if (symbol >= SAMPLE_MATCHES) copyWords(dictionary.words, from, target, out, count);
      else if (out - first - from >= 8) copyWords(target, first + from, target, out, count);
      else for (let i = 0; i < count; i++) target.setUint8(out + i, target.getUint8(first + from + i));
    }
    out += count;
  }
}

/** Writes the first `count` fields to the end of `output`. Returns the number of bytes. */
function pack(count: number): number {
  let at = 0;
  let lastByte = 0;
  for (let i = 0; i < count; i++) {
    const bits = lastByte | ((fields[i] >>> 5) << (at & 7));
    const length = fields[i] & 31;
    outputWords.setInt32(OUTPUT_BYTES - 4 - (at >> 3), bits);
    lastByte = bits >>> (((at & 7) + length) & 24);
    at += length;
  }
  return (at + 7) >> 3;
}

const read = (source: DataView, end: number, at: number, count: number): number =>
  (source.getInt32(end - 4 - (at >> 3)) >> (at & 7)) & ((1 << count) - 1);

/** Copies up to 15 bytes too many. */
function copyWords(source: DataView, from: number, target: DataView, to: number, count: number): void {
  for (const end = to + count; to < end; from += 16, to += 16) {
    copyWord(source, from, target, to);
    copyWord(source, from + 8, target, to + 8);
  }
}

/** Copies eight bytes as a double, which keeps all its bits unless it is a NaN. */
function copyWord(source: DataView, from: number, target: DataView, to: number): void {
  const word = source.getFloat64(from, true);
  if (Number.isNaN(word)) for (let i = 0; i < 8; i++) target.setUint8(to + i, source.getUint8(from + i));
  else target.setFloat64(to, word, true);
}
