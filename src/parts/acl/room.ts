/**
 * What users take of V8's heap. It is estimated from the text of their rules, so that too many are refused before they exist.
 */
import { ascii, HEAP, SPACE } from '../../base';
import type { User } from './user';

/** Whatever the heap is, the text of all users must fit into one string of V8, for ACL SAVE and CONFIG REWRITE. */
const HEAP_BYTES_MAX = 768 * 1024 * 1024;
/** These include the copies that a change and ACL LIST make. */
const HEAP_BYTES_PER = { byte: 8, word: 300, selector: 2500 };
const OPEN = 40;

/** How much of the heap commands may fill with users. */
export function usersBytesMax(): number {
  return Math.min(HEAP_BYTES_MAX, HEAP.usableBytes / 2);
}

export function weightOf(user: User | undefined): number {
  return user === undefined ? 0 : heapBytesOf(ascii(String(user)), 1);
}

export function heapBytesOf(rules: Uint8Array, wordCount: number): number {
  let bytes = rules.length * HEAP_BYTES_PER.byte + wordCount * HEAP_BYTES_PER.word;
  for (let at = 0; at < rules.length && bytes <= HEAP_BYTES_MAX; at++) {
    if (rules[at] === SPACE) bytes += HEAP_BYTES_PER.word;
    else if (rules[at] === OPEN) bytes += HEAP_BYTES_PER.selector;
  }
  return bytes;
}

/** The room for the users of one file. It is twice that for commands, so that saved users can be loaded again. */
export class FileRoom {
  private leftBytes = 2 * usersBytesMax();

  /** Returns why a user with these rules does not fit, or null. */
  refusalOf(rules: readonly string[]): string | null {
    const fits = heapBytesOf(ascii(rules.join(' ')), 1) <= this.leftBytes;
    return fits ? null : "The users need more than half of Node's heap (--max-old-space-size)";
  }

  /** A user counts as it would be saved, so that a file that is loaded and saved still fits. */
  take(user: User | undefined): void {
    this.leftBytes -= weightOf(user);
  }
}
