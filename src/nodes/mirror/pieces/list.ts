/**
 * Lists in pieces. The target is a window of the list, which grows until it is all of it.
 *
 * Commands shift the positions of elements. So the numbers of elements before, in and after the window are kept, and each
 * command is translated by them. A piece is requested before those commands are known, and therefore has a margin.
 */
import type { Change } from '../changes';
import type { CommandWords } from '../servers/server-client';
import { areSame, commandsWith, repliesOf, SNAPSHOT_BYTES_MAX, textsOf, type Kind, type Steps } from './kind';
import type { Transfer } from './transfer';

const SNAPSHOT_ELEMENTS_MAX = 65_536;
/** A margin has at most this multiple of the elements of a piece. */
const MARGIN_PIECES_MAX = 8;
/** Each LINSERT and LREM costs a round trip. If a piece has more of them, they come faster than they are followed. */
const SEARCHES_MAX = 256;

export const listKind: Kind = {
  length: 'LLEN',
  follows: ['LPUSH', 'LPUSHX', 'RPUSH', 'RPUSHX', 'LPOP', 'RPOP', 'LTRIM', 'LSET', 'LINSERT', 'LREM'],
  hasNamedElements: false,
  catchesUp: false,
  copy: (transfer) => new ListCopy(transfer).run(),
  async *areEqual(pair, length) {
    for (let at = 0; at < length;) {
      const { count } = pair.size;
      const [original, copy] = await pair.askBoth(['LRANGE', pair.key, at, at + count - 1]);
      if (!areSame(original, copy)) return false;
      pair.size.adapt([original]);
      at += count;
      yield;
    }
    return true;
  },
};

class ListCopy {
  /** Elements come before the window only if one of them was moved here from another list. */
  private before = 0;
  private inside = 0;
  private after = 0;
  private margin = 0;

  constructor(private readonly transfer: Transfer) {}

  private get length(): number {
    return this.before + this.inside + this.after;
  }

  async *run(): Steps {
    const { transfer } = this;
    if (transfer.draft === null) this.inside = Number(await this.ask(['LLEN', transfer.target]));
    else {
      await transfer.read([]);
      this.after = transfer.length;
      if (
        !transfer.isFollowing &&
        this.after <= SNAPSHOT_ELEMENTS_MAX &&
        transfer.value.sizeBytes <= SNAPSHOT_BYTES_MAX
      )
        transfer.size.count = 2 * this.after;
    }
    do yield await this.step();
    while (this.before + this.after > 0);
  }

  private async step(): Promise<void> {
    const { margin, transfer } = this;
    const { key, size, target } = transfer;
    const end = this.before + this.inside;
    const from = Math.max(0, end - margin);
    const { changes, replies } = await transfer.read([
      ['LRANGE', key, from, end + margin + size.count - 1],
      ['LRANGE', key, 0, this.before + margin],
    ]);
    const [piece, head] = replies.map(textsOf);
    if (changes.filter(({ name }) => name === 'LINSERT' || name === 'LREM').length > SEARCHES_MAX) transfer.loseTrack();
    for (const change of changes) if (!transfer.isStale) await this.follow(change);
    if (transfer.isFollowing && this.length !== transfer.length) transfer.loseTrack();
    if (transfer.isStale && transfer.draft === null) transfer.abandon();
    if (transfer.isStale) this.before = 0;
    const shift = Math.max(this.before, Math.abs(this.before + this.inside - end));
    this.margin = Math.min(2 * shift + (margin >> 1), MARGIN_PIECES_MAX * size.count + 2 * changes.length);
    const skipped = this.before + this.inside - from;
    const appended = skipped < 0 ? [] : piece.slice(skipped);
    const prepended = this.before > head.length ? [] : head.slice(0, this.before).reverse();
    transfer.add([...commandsWith(['RPUSH', target], appended), ...commandsWith(['LPUSH', target], prepended)]);
    transfer.isSnapshot = this.inside === 0 && appended.length === transfer.length;
    this.before -= prepended.length;
    this.inside += prepended.length + appended.length;
    this.after = Math.max(0, transfer.length - this.before - this.inside);
  }

  private async follow(change: Change): Promise<void> {
    const { length, transfer } = this;
    const { name, rest } = change;
    const number = (i: number): number => Number(String(rest[i]));
    const position = (i: number): number => number(i) + (number(i) < 0 ? length : 0);
    if (name.startsWith('LPUSH')) this.push('LPUSH', 'before', rest);
    else if (name.startsWith('RPUSH')) this.push('RPUSH', 'after', rest);
    else if (name === 'LPOP') this.keep(1, length);
    else if (name === 'RPOP') this.keep(0, length - 1);
    else if (name === 'LTRIM') this.keep(position(0), position(1) + 1);
    else if (name === 'LSET') {
      const at = position(0) - this.before;
      if (at >= 0 && at < this.inside) transfer.add([['LSET', transfer.target, at, rest[1]]]);
    } else if (this.before > 0) transfer.loseTrack();
    else if (name === 'LINSERT') this[Number(await this.ask(transfer.replayOf(change))) > 0 ? 'inside' : 'after']++;
    else await this.remove(change, number(0));
  }

  private push(command: string, end: 'before' | 'after', elements: readonly Buffer[]): void {
    if (this[end] > 0 || elements.length === 0) this[end] += Math.max(1, elements.length);
    else {
      this.transfer.add(commandsWith([command, this.transfer.target], elements));
      this.inside += elements.length;
    }
  }

  /** Only the elements at the positions [from, to) of the list stay. */
  private keep(from: number, to: number): void {
    const { before, inside, length } = this;
    const kept = (start: number, end: number): number => Math.max(0, Math.min(end, to) - Math.max(start, from));
    this.before = kept(0, before);
    this.after = kept(before + inside, length);
    this.narrow(Math.max(0, from - before), kept(before, before + inside));
  }

  private narrow(first: number, count: number): void {
    const { target } = this.transfer;
    if (count === this.inside) return;
    this.transfer.add([count === 0 ? ['UNLINK', target] : ['LTRIM', target, first, first + count - 1]]);
    this.inside = count;
  }

  /** Assumes that LREM has removed as few elements after the window as possible. The next length shows if that is so. */
  private async remove(change: Change, count: number): Promise<void> {
    const { transfer } = this;
    if (count >= 0 || this.after === 0) {
      const removed = Number(await this.ask(transfer.replayOf(change)));
      this.inside -= removed;
      if (removed === 0) this.after--;
      return;
    }
    // The search began at the tail, so an equal element in the window may have stayed. The window must end before it.
    await transfer.write([]);
    const [found] = await transfer.ask(transfer.secondary, [['LPOS', transfer.target, change.rest[1]]]);
    if (found instanceof Error || (found !== null && transfer.draft === null)) return transfer.loseTrack();
    const certain = Number(found ?? this.inside);
    this.after += this.inside - certain - 1;
    this.narrow(0, certain);
  }

  private async ask(words: CommandWords): Promise<unknown> {
    return repliesOf(await this.transfer.write([words]))[0];
  }
}
