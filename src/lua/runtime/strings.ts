/**
 * Strings of Lua, which have one character per byte: how they are made from pieces, and what they cost.
 */
import { flatCopy, HEAP_STRING_MAX } from '../../base';
import { charge, reserve } from './machine';
import type { LuaValue } from './values';

/** An operation on a string up to this length counts as one step. */
export const SHORT_STRING_MAX = 256;
/** V8 needs an object for each `+` until the string is read. So pieces are joined after this many. */
const PIECES_MAX = 1024;

export function chargeIfLong(value: LuaValue): void {
  if (typeof value === 'string' && value.length > SHORT_STRING_MAX) charge(value.length);
}

/** The part before the first zero byte. Where Lua passes a string to C, the rest is ignored. */
export function untilZero(text: string): string {
  const end = text.indexOf('\0');
  return end < 0 ? text : text.slice(0, end);
}

/** Joins pieces within the limit on memory. */
export class StringBuilder {
  private joined = '';
  private recent = '';
  private pieces = 0;

  get length(): number {
    return this.joined.length + this.recent.length;
  }

  add(piece: string): void {
    this.recent += piece;
    if (++this.pieces < PIECES_MAX && this.recent.length < HEAP_STRING_MAX) return;
    reserve(this.recent.length);
    this.joined += flatCopy(this.recent);
    this.recent = '';
    this.pieces = 0;
  }

  finish(): string {
    charge(this.length);
    return this.joined + this.recent;
  }
}
