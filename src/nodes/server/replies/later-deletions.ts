/**
 * LaterDeletions: what clients have deleted while a take could still be put back (held-takes.ts).
 *
 * A DEL finds nothing if a take has just removed its key. Its client still relies on that key being gone, as when it
 * revokes a token or empties a queue. So such a take is not put back. The same holds for HDEL and for a flush.
 */
import { asBuffer } from '../../../base';
import type { NodeCall } from '../node-call';
import { wordAt, wordsOf } from './takes';

export const DELETES = /^(?:DEL|UNLINK|HDEL|FLUSHDB|FLUSHALL|SWAPDB)$/;
const ALL = '';

export class LaterDeletions {
  /** The offset of the stream at each deletion, in ascending order. */
  private readonly offsets = new Map<string, number>();

  /** Must be called before one of DELETES runs. */
  note({ args, database: { index }, spec: { name } }: NodeCall, offset: number): void {
    if (name === 'FLUSHDB') this.add(nameOf(index), offset);
    else if (name === 'FLUSHALL' || name === 'SWAPDB') this.add(ALL, offset);
    else if (name === 'HDEL')
      for (const field of wordsOf(args, 2)) this.add(nameOf(index, wordAt(args, 1), field), offset);
    else for (const key of wordsOf(args, 1)) this.add(nameOf(index, key), offset);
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
