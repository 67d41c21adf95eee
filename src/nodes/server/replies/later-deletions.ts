/**
 * LaterDeletions: what clients have deleted while a take could still be put back (held-takes.ts).
 *
 * A DEL finds nothing if a take has just removed its key. Its client still relies on that key being gone, as when it
 * revokes a token or empties a queue. So such a take is not put back. The same holds for a flush, for a field, a member or
 * a JSON path that is removed or replaced, and for any other command that ends the key, such as EXPIRE 0.
 */
import { asBuffer } from '../../../base';
import type { NodeCall, NodeHandler } from '../node-call';
import { wordAt, wordsOf } from './takes';

const OF_ELEMENTS = /^(?:HDEL|[SZ]REM)$/;
const OF_PATH = /^JSON\.(?:SET|DEL|FORGET|CLEAR)$/;
/** These count only if they delete their first key. */
const MAY_END_KEY = /^(?:P?EXPIRE(?:AT)?|LTRIM|LREM|ZREMRANGEBY\w+|RENAME(?:NX)?|MOVE)$/;
const OF_KEYS = /^(?:DEL|UNLINK|FLUSHDB|FLUSHALL|SWAPDB)$/;
const ALL = '';

export function mayDelete(name: string): boolean {
  return [OF_ELEMENTS, OF_PATH, MAY_END_KEY, OF_KEYS].some((pattern) => pattern.test(name));
}

export class LaterDeletions {
  /** The offset of the stream at each deletion, in ascending order. */
  private readonly offsets = new Map<string, number>();

  /** Runs a command that `mayDelete`. */
  run(handler: NodeHandler, call: NodeCall, offset: number): void {
    const { args, database, spec } = call;
    const [{ index }, { name }] = [database, spec];
    const add = (...words: Uint8Array[]): void => this.add(nameOf(index, ...words), offset);
    const mayEnd = MAY_END_KEY.test(name) && database.peek(call.arg(1)) !== 0;
    if (name === 'FLUSHDB') add();
    else if (name === 'FLUSHALL' || name === 'SWAPDB') this.add(ALL, offset);
    else if (OF_KEYS.test(name)) for (const key of wordsOf(args, 1)) add(key);
    else if (OF_ELEMENTS.test(name)) for (const element of wordsOf(args, 2)) add(wordAt(args, 1), element);
    else if (OF_PATH.test(name)) {
      const isRoot = args.argc === 2 || call.is(2, '$') || call.is(2, '.');
      add(...wordsOf(args, 1).slice(0, isRoot ? 1 : 2));
    }
    handler(call);
    if (mayEnd && database.peek(call.arg(1)) === 0) add(wordAt(args, 1));
  }

  /** A later HGETDEL has taken these fields, so they have had newer values. */
  noteFields(database: number, key: Uint8Array, fields: readonly Uint8Array[], offset: number): void {
    for (const field of fields) this.add(nameOf(database, key, field), offset);
  }

  /** Whether the key, or the field if one is given, was deleted at this offset or later. */
  has(offset: number, database: number, key: Uint8Array, field?: Uint8Array): boolean {
    const names = field === undefined ? [ALL, nameOf(database), nameOf(database, key)] : [nameOf(database, key, field)];
    return names.some((name) => (this.offsets.get(name) ?? -1) >= offset);
  }

  forgetUpTo(offset: number): void {
    if (this.offsets.size === 0) return;
    for (const [name, at] of this.offsets) {
      if (at > offset) return;
      this.offsets.delete(name);
    }
  }

  private add(name: string, offset: number): void {
    this.offsets.delete(name);
    this.offsets.set(name, offset);
  }
}

function nameOf(database: number, ...words: Uint8Array[]): string {
  return [database, ...words.flatMap((word) => [word.length, asBuffer(word).toString('latin1')])].join(' ');
}
