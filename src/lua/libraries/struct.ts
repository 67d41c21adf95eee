/**
 * Binary records, with the interface and the messages of the library struct 0.2, and the sizes of x86-64.
 */
import { isDigit } from '../../base';
import { failOnArgument, integerAt, numberAt, stringAt, type Arguments } from '../runtime/arguments';
import { LIBRARY_VALUES_MAX } from '../runtime/calls';
import { fail } from '../runtime/errors';
import { enter, mustPause } from '../runtime/machine';
import { toNumber, toUnsigned } from '../runtime/numbers';
import { StringBuilder, untilZero } from '../runtime/strings';
import { Table } from '../runtime/table';
import type { Activation, LuaValue } from '../runtime/values';
import { packFloat, packInteger, unpackFloat, unpackInteger } from './binary';

const SIZES: Readonly<Record<string, number>> = { b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1 };
const INTEGERS = 'bBhHlLTiI';
const FLOATS = 'fd';
const INTEGER_BYTES_MAX = 32;
const STEPS_PER_OPTION = 16;

export function structLibrary(): Table {
  return Table.of({
    // The original reports a missing argument as nil.
    pack: (...args) => enter(pack(new Format(args), [...args, undefined])),
    size: (...args) => enter(sizeOf(new Format(args))),
    unpack: (...args) => enter(unpack(new Format(args), stringAt(args, 1), integerAt(args, 2, 1))),
  });
}

/** Reads the options of a format one by one. */
class Format {
  option = '';
  size = 0;
  private readonly text: string;
  private at = 0;
  private isBigEndian = false;
  private alignment = 1;

  constructor(args: Arguments) {
    this.text = untilZero(stringAt(args, 0));
  }

  advance(): boolean {
    const option = (this.option = this.text.charAt(this.at++));
    this.size =
      option === 'c' ? this.count(1) : option === 'i' || option === 'I' ? this.count(4) : (SIZES[option] ?? 0);
    if (option !== 'c' && this.size > INTEGER_BYTES_MAX) {
      fail(`integral size ${this.size} is larger than limit of ${INTEGER_BYTES_MAX}`);
    }
    return option !== '';
  }

  /** The bytes to skip before the current field. */
  paddingAt(position: number): number {
    return this.size === 0 || this.option === 'c' ? 0 : paddingOf(position, Math.min(this.size, this.alignment));
  }

  /** Converts between the order of the format and big endian. */
  ordered(bytes: string): string {
    return this.isBigEndian ? bytes : bytes.split('').reverse().join('');
  }

  /** Applies an option that is not a field. */
  configure(): void {
    const { option } = this;
    if (option === '<' || option === '>') {
      this.isBigEndian = option === '>';
    } else if (option === '!') {
      this.alignment = this.count(8);
      if (!Number.isInteger(Math.log2(this.alignment))) fail(`alignment ${this.alignment} is not a power of 2`);
    } else if (option !== ' ') {
      failOnArgument(0, `invalid format option '${option}'`);
    }
  }

  private count(fallback: number): number {
    const { at: start, text } = this;
    while (isDigit(text.charCodeAt(this.at))) this.at++;
    const count = this.at === start ? fallback : Number(text.slice(start, this.at));
    return count < 2 ** 31 ? count : fail('integral size overflow');
  }
}

/** The original uses a mask also if the size is not a power of two. */
function paddingOf(position: number, size: number): number {
  const mask = size - 1;
  return (size - (position & mask)) & mask;
}

function* pack(format: Format, args: Arguments): Activation {
  const packed = new StringBuilder();
  for (let i = 1; format.advance();) {
    const { option, size } = format;
    packed.add('\0'.repeat(format.paddingAt(packed.length)));
    if (INTEGERS.includes(option)) packed.add(format.ordered(packInteger(numberAt(args, i++), size)));
    else if (FLOATS.includes(option)) packed.add(format.ordered(packFloat(numberAt(args, i++), size)));
    else if (option === 'c') packed.add(firstBytes(args, i++, size));
    else if (option === 's') packed.add(`${stringAt(args, i++)}\0`);
    else if (option === 'x') packed.add('\0');
    else format.configure();
    if (mustPause(STEPS_PER_OPTION)) yield;
  }
  return packed.finish();
}

function firstBytes(args: Arguments, i: number, size: number): string {
  const text = stringAt(args, i);
  // The original names the next argument.
  if (text.length < size) failOnArgument(i + 1, 'string too short');
  return size === 0 ? text : text.slice(0, size);
}

function* unpack(format: Format, data: string, first: number): Activation {
  if (first === 0) failOnArgument(2, 'offset must be 1 or greater');
  const values: LuaValue[] = [];
  let at = first - 1;
  const take = (count: number): string =>
    at < 0 || at + count > data.length ? failOnArgument(1, 'data string too short') : data.slice(at, (at += count));
  while (format.advance()) {
    const { option, size } = format;
    at += format.paddingAt(at);
    const bytes = take(size);
    if (values.length >= LIBRARY_VALUES_MAX) fail('stack overflow (too many results)');
    if (INTEGERS.includes(option)) values.push(unpackInteger(format.ordered(bytes), 0, size, option >= 'a'));
    else if (FLOATS.includes(option)) values.push(unpackFloat(format.ordered(bytes), 0, size));
    else if (option === 'c') values.push(size > 0 ? bytes : take(sizeFrom(values.pop())));
    else if (option === 's') values.push(take(sizeWithZero(data, at)).slice(0, -1));
    else if (option !== 'x') format.configure();
    if (mustPause(STEPS_PER_OPTION)) yield;
  }
  return [...values, at + 1];
}

function sizeFrom(previous: LuaValue): number {
  return Number(toUnsigned(toNumber(previous) ?? fail("format 'c0' needs a previous size")));
}

function sizeWithZero(data: string, start: number): number {
  const zero = data.indexOf('\0', start);
  return zero < 0 ? fail('unfinished string in data') : zero + 1 - start;
}

function* sizeOf(format: Format): Activation {
  let total = 0;
  while (format.advance()) {
    const { option, size } = format;
    if (option === 's' || (option === 'c' && size === 0)) {
      failOnArgument(0, `option '${option === 's' ? 's' : 'c0'}' has no fixed size`);
    }
    if (!/[\da-z]/i.test(option)) format.configure();
    total += format.paddingAt(total) + size;
    if (mustPause(STEPS_PER_OPTION)) yield;
  }
  return total;
}
