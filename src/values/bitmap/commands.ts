/**
 * Bitmap commands: treat strings as arrays of bits, or of integers of any width.
 *
 * Bitmaps are not a type of their own: the commands read and change the bytes of strings. Bit 0 is the highest bit
 * of the first byte. Bits beyond the end of a string are 0.
 */
import { Bytes } from '../../base';
import { family } from '../../commands/declaration';
import type { CommandArguments } from '../../commands/keys';

export const bitmap = family('bitmap', {
  BITCOUNT: {
    usage: 'key [start end [BYTE | BIT]]',
    flags: 'readonly',
    keys: 'ro access',
    reply: 'integer',
    does: 'Counts the bits of a value that are 1, in the whole value or between two offsets, both included.',
    since: '2.6.0',
    cost: 'O(N), N = bytes counted',
    history: { '7.0.0': '`BYTE` and `BIT`.' },
  },
  BITFIELD: {
    usage:
      'key [GET encoding offset | [OVERFLOW <WRAP | SAT | FAIL>] ' +
      '<SET encoding offset value | INCRBY encoding offset increment>]...',
    flags: 'write denyoom',
    keys: 'rw access update variable',
    keysOf: (args) => (hasOnlyGets(args) ? 'ro access' : 'rw access update'),
    reply: '(integer | null)[]',
    does: 'Reads, sets and increments integers of any width at any bit offset; returns one result for each operation.',
    since: '3.2.0',
    cost: 'O(N), N = operations',
    isTimedByHandler: true,
    types: { value: 'integer' },
  },
  BITFIELD_RO: {
    usage: 'key [GET encoding offset]...',
    flags: 'readonly fast',
    keys: 'ro access',
    reply: 'integer[]',
    does: 'Reads integers of any width at any bit offset.',
    since: '6.0.0',
    cost: 'O(N), N = operations',
    isTimedByHandler: true,
  },
  BITOP: {
    usage: '<AND | OR | XOR | NOT | DIFF | DIFF1 | ANDOR | ONE> destkey key...',
    flags: 'write denyoom',
    keys: 'ow update; ro access',
    reply: 'integer',
    does: 'Combines values bit by bit, stores the result, and returns its length in bytes.',
    since: '2.6.0',
    cost: 'O(N*M), N = keys, M = length of the longest value',
    history: { '8.2.0': '`DIFF`, `DIFF1`, `ANDOR` and `ONE`.' },
  },
  BITPOS: {
    usage: 'key bit [start [end [BYTE | BIT]]]',
    flags: 'readonly',
    keys: 'ro access',
    reply: 'integer',
    does: 'Returns the position of the first bit of a value that is 0 or 1; -1 if there is none.',
    since: '2.8.7',
    cost: 'O(N), N = bytes examined',
    history: { '7.0.0': '`BYTE` and `BIT`.' },
    types: { bit: 'integer' },
  },
  GETBIT: {
    usage: 'key offset',
    flags: 'readonly fast',
    keys: 'ro access',
    reply: 'integer',
    does: 'Returns the bit of a value at an offset.',
    since: '2.2.0',
    cost: 'O(1)',
  },
  SETBIT: {
    usage: 'key offset value',
    flags: 'write denyoom',
    keys: 'rw access update',
    reply: 'integer',
    does: 'Sets the bit of a value at an offset, filling a gap with zeros, and returns the old bit.',
    since: '2.2.0',
    cost: 'O(1), amortized',
    isTimedByHandler: true,
    types: { value: 'integer' },
  },
});

/** Whether a BITFIELD only reads. Invalid arguments count as a write. */
function hasOnlyGets({ buffer, starts, ends, argc }: CommandArguments): boolean {
  const word = new Bytes();
  for (let i = 2; i < argc;) {
    word.set(buffer, starts[i], ends[i]);
    if (word.is('get') && i + 2 < argc) i += 3;
    else if (word.is('overflow') && i + 1 < argc) i += 2;
    else return false;
  }
  return true;
}
