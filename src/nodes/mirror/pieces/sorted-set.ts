/**
 * Sorted sets in pieces. They are read by rank, which costs both sides far less than the random order of ZSCAN. Ranks
 * shift, so a piece counts only if it overlaps the one before. Commands are replayed as for sets (members.ts), but two
 * kinds need more than that.
 *
 * A removal by rank would hit other members in a part of the value. So it is left out, and both ends are read again.
 * An end is long enough if it has a member that no command has named since: all that were removed lie beyond that one.
 *
 * A score that depends on the former one may come out wrong, and a removal by range would then miss its member. Such
 * members are *doubtful*, and their scores are read with the next piece.
 */
import { NameSet, stringOfBytes } from '../../../base';
import type { Reply } from '../../../resp';
import type { Change } from '../changes';
import type { CommandWords } from '../servers/server-client';
import { commandsWith, repliesOf, textsOf, type Kind, type Steps } from './kind';
import type { Transfer } from './transfer';

const BY_RANK = ['ZPOPMIN', 'ZPOPMAX', 'ZREMRANGEBYRANK'];
const END_MEMBERS_MIN = 64;
const END_MEMBERS_MAX = 32_768;

export const sortedSetKind: Kind = {
  length: 'ZCARD',
  follows: ['ZADD', 'ZINCRBY', 'ZREM', 'ZREMRANGEBYSCORE', 'ZREMRANGEBYLEX', ...BY_RANK],
  hasNamedElements: true,
  catchesUp: false,
  copy: (transfer) => new SortedSetCopy(transfer).run(),
  async *areEqual(pair, length) {
    for (let at = 0; at < length;) {
      const { count } = pair.size;
      const [original, copy] = (await pair.askBoth(['ZRANGE', pair.key, at, at + count - 1, 'WITHSCORES'])).map(
        textsOf,
      );
      // Servers spell the same score differently.
      const isSame = (word: Buffer, i: number): boolean =>
        word.equals(copy[i]) || (i % 2 === 1 && Number(String(word)) === Number(String(copy[i])));
      if (original.length !== copy.length || !original.every(isSame)) return false;
      pair.size.adapt(original);
      at += count;
      yield;
    }
    return true;
  },
};

class SortedSetCopy {
  /** The rank after the last piece; null at the end. */
  private cursor: number | null = 0;
  /** The last member of that piece, and its score. */
  private last: Buffer[] = [];
  private overlap = 1;
  private readonly doubtful = new NameSet();
  /** How many members may lie between an end and those that were removed by rank; null if none were. */
  private depth: number | null = null;
  /** How many members of each end the next piece has. */
  private endCount = 0;

  constructor(private readonly transfer: Transfer) {}

  async *run(): Steps {
    const { transfer } = this;
    while (this.cursor !== null) yield await this.step();
    // Some mixtures of commands leave doubts until a switch holds the clients.
    while (!transfer.isStale && (this.depth !== null || this.doubtful.size > 0)) {
      await transfer.publish();
      yield await this.step();
    }
  }

  private async step(): Promise<void> {
    const { cursor, doubtful, endCount, transfer } = this;
    const { key, size } = transfer;
    const from = Math.max(0, (cursor ?? 0) - this.overlap);
    const to = from + Math.min(this.overlap, size.count) + size.count;
    const asked = Array.from(doubtful, (member) => Buffer.from(member, 'latin1'));
    const { changes, replies } = await transfer.read([
      ...(cursor === null ? [] : [['ZRANGE', key, from, to - 1, 'WITHSCORES']]),
      ...(endCount === 0 ? [] : ['ZRANGE', 'ZREVRANGE'].map((name) => [name, key, 0, endCount - 1, 'WITHSCORES'])),
      ...asked.map((member) => ['ZSCORE', key, member]),
    ]);
    this.replay(changes);
    if (cursor !== null) this.take(textsOf(replies.shift()!), from, to);
    const ends = replies.splice(0, endCount === 0 ? 0 : 2).map(textsOf);
    this.correct(asked, replies);
    if (this.depth !== null && this.depth >= END_MEMBERS_MAX) transfer.loseTrack();
    if (transfer.isStale) this.depth = null;
    this.endCount = this.depth === null ? 0 : Math.min(END_MEMBERS_MAX, END_MEMBERS_MIN + 3 * this.depth);
    if (this.depth !== null && this.depth < endCount) await this.replaceEnds(ends[0], ends[1]);
  }

  /** The words are the members and scores at the ranks [from, to). */
  private take(words: Buffer[], from: number, to: number): void {
    const { size } = this.transfer;
    if (from > 0 && (words.length === 0 || isAfter(words, this.last))) {
      this.overlap = 4 * this.overlap;
      return;
    }
    this.transfer.add(this.adding(words));
    this.cursor = to < this.transfer.length ? to : null;
    this.last = words.slice(-2);
    this.overlap = Math.min(this.overlap, size.count);
  }

  private replay(changes: readonly Change[]): void {
    const { doubtful, transfer } = this;
    const byRank = changes.filter(({ name }) => BY_RANK.includes(name));
    const others = changes.filter(({ name }) => !BY_RANK.includes(name));
    if (byRank.length > 0)
      this.depth = (this.depth ?? 0) + byRank.reduce((most, change) => Math.max(most, distanceFromEnd(change)), 0);
    for (const { name, rest } of others) {
      if (this.depth !== null) this.depth += Math.ceil(rest.length / 2);
      const isRelative = name === 'ZINCRBY' || (name === 'ZADD' && /^(?:[nx]x|[gl]t|ch|incr)$/i.test(String(rest[0])));
      if (isRelative && (this.cursor !== null || this.depth !== null))
        for (let at = rest.length - 1; at > 0; at -= 2) doubtful.add(stringOfBytes(rest[at]));
    }
    transfer.add(others.map((change) => transfer.replayOf(change)));
  }

  private correct(members: readonly Buffer[], scores: readonly Reply[]): void {
    const { transfer } = this;
    const gone = members.filter((_, i) => scores[i] === null);
    transfer.add(commandsWith(['ZREM', transfer.target], gone));
    transfer.add(this.adding(textsOf(members.flatMap((member, i) => (scores[i] === null ? [] : [member, scores[i]])))));
    for (const member of members) this.doubtful.delete(stringOfBytes(member));
  }

  /** Each list has members and scores, from its end inwards. */
  private async replaceEnds(lowest: Buffer[], highest: Buffer[]): Promise<void> {
    const { transfer } = this;
    const { target } = transfer;
    transfer.add(this.adding([...lowest.slice(-2), ...highest.slice(-2)]));
    const ranks = await transfer.write([
      ['ZRANK', target, lowest.at(-2)!],
      ['ZREVRANK', target, highest.at(-2)!],
    ]);
    const [low, high] = repliesOf(ranks).map(Number);
    transfer.add([
      ['ZREMRANGEBYRANK', target, 0, low],
      ['ZREMRANGEBYRANK', target, -1 - high, -1],
      ...this.adding([...lowest, ...highest]),
    ]);
    this.depth = null;
  }

  /** Replies have each member before its score, and ZADD after it. */
  private adding(words: readonly Buffer[]): CommandWords[] {
    const swapped = words.map((_, i) => words[i ^ 1]);
    return commandsWith(['ZADD', this.transfer.target], swapped);
  }
}

function isAfter([member, score]: Buffer[], [otherMember, otherScore]: Buffer[]): boolean {
  const [a, b] = [score, otherScore].map((text) => Number(String(text).replace('inf', 'Infinity')));
  return a === b ? member.compare(otherMember) > 0 : a > b;
}

/** At most so many members stay between those that the command removes and the nearer end. */
function distanceFromEnd({ name, rest }: Change): number {
  if (name !== 'ZREMRANGEBYRANK') return 0;
  const [from, to] = rest.map((word) => Number(String(word)));
  return Math.min(from < 0 ? -from : from, to < 0 ? -1 - to : to);
}
