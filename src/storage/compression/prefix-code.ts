/**
 * A prefix code, like Huffman's: frequent symbols get few bits. The first bit of a code word is its lowest.
 *
 * No word is longer than SYMBOL_BITS, so that one look into a table decodes it. That leaves no word for rare symbols.
 * Each of those is written as the word of ESCAPE and its own number. So any code can write any symbol, also one that did
 * not exist when the code was made.
 */

export const SYMBOL_BITS = 12;
export const SYMBOLS = 1 << SYMBOL_BITS;
export const ESCAPE = SYMBOLS - 1;
/** A symbol saves about so many bits when it gets a word of its own. */
const ESCAPE_BITS = 3;
const PRICE_STEP = 0.9;

export interface PrefixCode {
  /** For each symbol: its bits << 5 | their number. */
  readonly encoding: Int32Array;
  /** For the next SYMBOL_BITS of a stream: the symbol << 4 | the length of its word. */
  readonly decoding: Uint16Array;
}

/** `unknownShare` is the part of the future symbols that is expected to be missing in `counts`. */
export function prefixCodeOf(counts: Uint32Array, unknownShare: number): PrefixCode {
  const slots = shareSlots(counts, unknownShare);
  const encoding = new Int32Array(SYMBOLS);
  const decoding = new Uint16Array(SYMBOLS);
  let taken = 0;
  for (let length = 1; length <= SYMBOL_BITS; length++) {
    const size = SYMBOLS >> length;
    for (let symbol = slots.indexOf(size); symbol >= 0; symbol = slots.indexOf(size, symbol + 1)) {
      let word = 0;
      for (let i = 0; i < length; i++) word |= ((taken >> (SYMBOL_BITS - 1 - i)) & 1) << i;
      taken += size;
      encoding[symbol] = (word << 5) | length;
      for (let i = word; i < SYMBOLS; i += 1 << length) decoding[i] = (symbol << 4) | length;
    }
  }
  const escape = encoding[ESCAPE];
  for (let symbol = 0; symbol < SYMBOLS; symbol++)
    encoding[symbol] ||= escape + (symbol << (5 + (escape & 31))) + SYMBOL_BITS;
  return { encoding, decoding };
}

/** The bits that a code takes for these counts, divided by about the fewest that any code could take. */
export function wasteOf(encoding: Int32Array, counts: Uint32Array): number {
  const total = totalOf(counts);
  const bits = counts.reduce((all, count, symbol) => all + count * (encoding[symbol] & 31), 0);
  return bits / counts.reduce((all, count) => all + (count && count * Math.max(1, Math.log2(total / count))), 0);
}

const totalOf = (counts: Uint32Array): number => counts.reduce((total, count) => total + count, 0);

/**
 * Gives each symbol a power of two of the slots in the decoding table, or none. Twice the slots save one bit for each use.
 * The slots are sold at a falling price, so they go where they save most.
 */
function shareSlots(counts: Uint32Array, unknownShare: number): Uint16Array {
  const total = totalOf(counts);
  const slots = new Uint16Array(SYMBOLS);
  const buyers = [ESCAPE];
  let escapes = total * unknownShare;
  for (let symbol = 0; symbol < counts.length; symbol++) {
    if (counts[symbol] * ESCAPE_BITS * SYMBOLS > total) buyers.push(symbol);
    else escapes += counts[symbol];
  }
  slots[ESCAPE] = 1;
  let free = SYMBOLS - 1;
  for (let price = (2 * total) / SYMBOLS; free > 0 && price * SYMBOLS > total / 16; price *= PRICE_STEP) {
    for (const symbol of buyers) {
      const uses = symbol === ESCAPE ? escapes : counts[symbol];
      for (let more = slots[symbol] || 1; more <= free && more < SYMBOLS / 2; more = slots[symbol]) {
        if (uses * (slots[symbol] === 0 ? ESCAPE_BITS : 1) < price * more) break;
        slots[symbol] += more;
        free -= more;
      }
    }
  }
  return slots;
}
