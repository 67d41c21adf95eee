/**
 * Kind: how values of one type are copied and compared in pieces, by commands of Redis 5 or of the type's module.
 *
 * Both jobs are generators, which yield after each piece. The mirror copies other keys in between.
 */
import { CacheError, KIB } from '../../../base';
import type { Reply } from '../../../resp';
import type { CommandWords, Outcome } from '../servers/server-client';
import type { Pair } from './pair';
import type { Transfer } from './transfer';

export const PIECE_BYTES = 512 * KIB;
const PIECE_ELEMENTS_MAX = 4096;
/** Up to this size, a string or list can be read at once, so that it gets a copy even if its changes are unknown. */
export const SNAPSHOT_BYTES_MAX = 16 * PIECE_BYTES;

export type Steps<Result = void> = AsyncGenerator<void, Result>;

export interface Kind {
  /** The command that returns the number of elements. It is EXISTS if no such number tells the size. */
  readonly length: string;
  /** For a module's type: a read that a server does not know unless it has the type. */
  readonly probe?: (key: string) => CommandWords;
  /** The commands that `copy` can follow while it runs. */
  readonly follows: readonly string[];
  /** Whether pieces that were read at different times make a usable value, because each element has a name. */
  readonly hasNamedElements: boolean;
  /** Whether the value at the secondary can be brought up to date without knowing the commands. */
  readonly catchesUp: boolean;
  /** Makes the target equal to the value at the last `read`. */
  copy(transfer: Transfer): Steps;
  /** Both values have this type and this length. */
  areEqual(pair: Pair, length: number): Steps<boolean>;
}

/** The number of elements in a piece. It follows their size. */
export class PieceSize {
  count = 16;

  adapt(replies: readonly Outcome[]): void {
    const fitting = Math.ceil((this.count * PIECE_BYTES) / (1 + bytesIn(replies)));
    this.count = Math.min(PIECE_ELEMENTS_MAX, 4 * this.count, fitting);
  }
}

function bytesIn(replies: readonly Outcome[]): number {
  let bytes = 0;
  for (const reply of replies)
    bytes += Array.isArray(reply) ? bytesIn(reply) : Buffer.isBuffer(reply) ? reply.length : 0;
  return bytes;
}

/** Commands that begin with `head`, and have all the words together. Pairs of words stay together. */
export function commandsWith(head: CommandWords, words: CommandWords): CommandWords[] {
  const commands: CommandWords[] = [];
  for (let at = 0; at < words.length; at += PIECE_ELEMENTS_MAX)
    commands.push(head.concat(words.slice(at, at + PIECE_ELEMENTS_MAX)));
  return commands;
}

/** Throws the first error among the outcomes. */
export function repliesOf(outcomes: Outcome[]): Reply[] {
  const error = outcomes.find((each) => each instanceof Error);
  if (error !== undefined) throw error;
  return outcomes as Reply[];
}

export function listOf(reply: Outcome): Reply[] {
  if (Array.isArray(reply)) return reply;
  throw reply instanceof Error ? reply : new CacheError('PROTOCOL', 'a reply is no list');
}

export function textsOf(reply: Outcome): Buffer[] {
  const list = listOf(reply);
  if (list.every((each) => Buffer.isBuffer(each))) return list;
  throw new CacheError('PROTOCOL', 'a reply is no list of strings');
}

/** The reply to HSCAN or SSCAN. The cursor is null at the end. */
export function pageOf(reply: Outcome): { cursor: string | null; words: Buffer[] } {
  const [cursor, words] = listOf(reply);
  return { cursor: String(cursor) === '0' ? null : String(cursor), words: textsOf(words) };
}

export function areSame(a: Reply, b: Reply): boolean {
  if (Buffer.isBuffer(a)) return Buffer.isBuffer(b) && a.equals(b);
  if (!Array.isArray(a)) return a === b;
  return Array.isArray(b) && a.length === b.length && a.every((each, i) => areSame(each, b[i]));
}
