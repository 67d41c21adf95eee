/**
 * `string.format`, with the results of `sprintf` in the GNU C library on x86-64.
 */
import { formatExponential, formatFixed, formatGeneral } from '../../base';
import { failOnArgument, numberAt, stringAt, type Arguments } from '../runtime/arguments';
import { fail } from '../runtime/errors';
import { mustPause } from '../runtime/machine';
import { hasSign, toInteger, toUnsigned } from '../runtime/numbers';
import { StringBuilder, untilZero } from '../runtime/strings';
import type { Activation } from '../runtime/values';

const DIRECTIVE = /([-+ #0]{0,6})(\d{0,2})(?:\.(\d{0,2}))?([^]?)/y;
const FLAGS_MAX = 5;
/** Lua copies a longer string itself, with its zero bytes. */
const SPRINTF_STRING_MAX = 99;
const QUOTED: Readonly<Record<string, string>> = { '"': '\\"', '\\': '\\\\', '\n': '\\\n', '\r': '\\r', '\0': '\\000' };

interface Directive {
  readonly flags: string;
  readonly width: number;
  readonly precision: number | null;
  readonly conversion: string;
  /** The position after it in the template. */
  readonly end: number;
}

export function* format(args: Arguments): Activation {
  const template = stringAt(args, 0);
  const result = new StringBuilder();
  let copied = 0;
  for (let i = 0, at; (at = template.indexOf('%', copied)) >= 0;) {
    if (mustPause(16)) yield;
    result.add(template.slice(copied, at));
    if (template[at + 1] === '%') {
      result.add('%');
      copied = at + 2;
      continue;
    }
    if (++i >= args.length) failOnArgument(i, 'no value');
    const directive = directiveAt(template, at + 1);
    copied = directive.end;
    if (directive.conversion === 'q') yield* quote(stringAt(args, i), result);
    else result.add(convert(directive, args, i));
  }
  result.add(template.slice(copied));
  return result.finish();
}

function directiveAt(template: string, at: number): Directive {
  DIRECTIVE.lastIndex = at;
  const [, flags, width, digits, conversion] = DIRECTIVE.exec(template)!;
  if (flags.length > FLAGS_MAX) fail('invalid format (repeated flags)');
  if (conversion >= '0' && conversion <= '9') fail('invalid format (width or precision too long)');
  const precision = digits === undefined ? null : Number(digits);
  return { flags, width: Number(width), precision, conversion, end: DIRECTIVE.lastIndex };
}

function* quote(text: string, result: StringBuilder): Generator<void, void> {
  result.add('"');
  for (const character of text) {
    result.add(QUOTED[character] ?? character);
    if (mustPause(1)) yield;
  }
  result.add('"');
}

function convert(directive: Directive, args: Arguments, i: number): string {
  const { conversion, precision } = directive;
  switch (conversion) {
    case 's': {
      const text = stringAt(args, i);
      if (precision === null && text.length > SPRINTF_STRING_MAX) return text;
      return pad(directive, '', untilZero(text.slice(0, precision ?? text.length)), false);
    }
    case 'c': {
      const code = numberAt(args, i);
      return untilZero(pad(directive, '', String.fromCharCode(Math.abs(code) < 2 ** 31 ? code & 0xff : 0), false));
    }
    case 'd':
    case 'i':
      return signed(directive, toInteger(numberAt(args, i)));
    case 'o':
    case 'u':
    case 'x':
      return unsigned(directive, toUnsigned(numberAt(args, i)));
    case 'e':
    case 'f':
    case 'g':
      return float(directive, numberAt(args, i));
    case 'E':
    case 'G':
    case 'X':
      return convert({ ...directive, conversion: conversion.toLowerCase() }, args, i).toUpperCase();
    default:
      return fail(`invalid option '%${untilZero(conversion)}' to 'format'`);
  }
}

function signed(directive: Directive, value: number): string {
  const size = Math.abs(value);
  const digits = withPrecision(directive, String(Number.isSafeInteger(size) ? size : BigInt(size)));
  return pad(directive, signOf(directive, value), digits, directive.precision === null);
}

function unsigned(directive: Directive, value: bigint): string {
  const { conversion, flags, precision } = directive;
  const digits = withPrecision(directive, value.toString(conversion === 'o' ? 8 : conversion === 'u' ? 10 : 16));
  const base = conversion === 'x' && value !== 0n ? '0x' : conversion === 'o' && !digits.startsWith('0') ? '0' : '';
  return pad(directive, flags.includes('#') ? base : '', digits, precision === null);
}

function float(directive: Directive, value: number): string {
  const { conversion, flags, precision } = directive;
  const write = conversion === 'e' ? formatExponential : conversion === 'f' ? formatFixed : formatGeneral;
  const digits = write(Math.abs(value), precision ?? 6, flags.includes('#'));
  return pad(directive, signOf(directive, value), digits, Number.isFinite(value));
}

function withPrecision({ precision }: Directive, digits: string): string {
  return precision === 0 && digits === '0' ? '' : digits.padStart(precision ?? 0, '0');
}

function signOf({ flags }: Directive, value: number): string {
  if (hasSign(value)) return '-';
  return flags.includes('+') ? '+' : flags.includes(' ') ? ' ' : '';
}

function pad({ flags, width }: Directive, prefix: string, text: string, allowsZeros: boolean): string {
  if (flags.includes('-')) return (prefix + text).padEnd(width);
  if (allowsZeros && flags.includes('0')) return prefix + text.padStart(width - prefix.length, '0');
  return (prefix + text).padStart(width);
}
