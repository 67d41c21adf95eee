/**
 * The string library (Lua 5.1 manual, 5.4), in the locale "C". `dump` always fails, because there is no bytecode.
 */
import { stringOfBytes } from '../../base';
import { failOnArgument, functionAt, int32At, integerAt, stringAt } from '../runtime/arguments';
import { LIBRARY_VALUES_MAX } from '../runtime/calls';
import { fail } from '../runtime/errors';
import { enter, mustPause, reserve } from '../runtime/machine';
import { StringBuilder } from '../runtime/strings';
import { Table } from '../runtime/table';
import type { Activation, LuaValue, Results } from '../runtime/values';
import { format } from './string-format';
import { find, gmatch, gsub, match } from './string-search';

/** A long string is converted in pieces of this size, with pauses between them. */
const PIECE_BYTES = 64 * 1024;
const NOT_ASCII = /[\x80-\xff]/;

export function stringLibrary(): Table {
  return Table.of({
    byte,
    char,
    dump: (...args) => {
      functionAt(args, 0);
      fail('unable to dump given function');
    },
    find,
    format: (...args) => enter(format(args)),
    gfind: gmatch,
    gmatch,
    gsub,
    len: (...args) => stringAt(args, 0).length,
    lower: (...args) => enter(changeCase(stringAt(args, 0), (text) => text.toLowerCase())),
    match,
    rep,
    reverse: (...args) => enter(reverse(stringAt(args, 0))),
    sub,
    upper: (...args) => enter(changeCase(stringAt(args, 0), (text) => text.toUpperCase())),
  });
}

/** The part between two positions of Lua, which count from 1 or from the end. */
function between(text: string, first: number, last: number): string {
  const { length } = text;
  return text.slice(
    Math.max(0, first < 0 ? length + first : first - 1),
    Math.max(0, last < 0 ? length + last + 1 : last),
  );
}

function sub(...args: LuaValue[]): string {
  return between(stringAt(args, 0), integerAt(args, 1), integerAt(args, 2, -1));
}

function byte(...args: LuaValue[]): Results {
  const text = stringAt(args, 0);
  const first = integerAt(args, 1, 1);
  const part = between(text, first, integerAt(args, 2, first));
  if (part.length === 1) return part.charCodeAt(0);
  if (part.length + args.length > LIBRARY_VALUES_MAX) fail('stack overflow (string slice too long)');
  return Array.from(part, (character) => character.charCodeAt(0));
}

function char(...args: LuaValue[]): string {
  const bytes = new Uint8Array(args.length);
  for (let i = 0; i < args.length; i++) {
    const code = int32At(args, i);
    bytes[i] = code >= 0 && code <= 255 ? code : failOnArgument(i, 'invalid value');
  }
  return stringOfBytes(bytes);
}

function rep(...args: LuaValue[]): string {
  const text = stringAt(args, 0);
  const count = Math.max(0, int32At(args, 1));
  reserve(text.length * count);
  return text.repeat(count);
}

function* changeCase(text: string, change: (ascii: string) => string): Activation {
  const result = new StringBuilder();
  for (let at = 0; at < text.length; at += PIECE_BYTES) {
    const piece = text.slice(at, at + PIECE_BYTES);
    result.add(NOT_ASCII.test(piece) ? piece.replace(/[ -~]+/g, change) : change(piece));
    if (mustPause(piece.length)) yield;
  }
  return result.finish();
}

function* reverse(text: string): Activation {
  const result = new StringBuilder();
  for (let end = text.length; end > 0; end -= PIECE_BYTES) {
    const piece = Buffer.from(text.substring(end - PIECE_BYTES, end), 'latin1');
    result.add(stringOfBytes(piece.reverse()));
    if (mustPause(piece.length)) yield;
  }
  return result.finish();
}
