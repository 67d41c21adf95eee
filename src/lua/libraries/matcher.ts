/**
 * Matcher: searches a string for a pattern, by backtracking.
 *
 * That can take exponential time. So the open choices are in an array and not on the stack, and a search can be
 * interrupted and continued at any item.
 */
import { byteAt } from '../../base';
import { fail } from '../runtime/errors';
import { mustPause, VM } from '../runtime/machine';
import type { LuaValue } from '../runtime/values';
import { compilePattern, type Pattern } from './pattern';

const NO_MATCH = -1;

export class Matcher {
  readonly isAnchored: boolean;
  isFound = false;
  /** The match; during a search, the part that has matched so far. */
  start = 0;
  end = 0;
  private readonly pattern: Pattern;
  private nextItem = 0;
  /** For each repetition that could have another length: its item, its current end, and its shortest end. */
  private readonly choices: number[] = [];
  private choicesUsed = 0;
  /** The start and the end of each capture. */
  private readonly bounds: number[] = [];

  constructor(
    readonly subject: string,
    source: string,
    mayAnchor = true,
  ) {
    this.isAnchored = mayAnchor && source.startsWith('^');
    this.pattern = compilePattern(this.isAnchored ? source.slice(1) : source);
  }

  /** The next search begins at this position. */
  moveTo(position: number): void {
    this.start = this.end = position;
    this.nextItem = this.choicesUsed = 0;
    this.isFound = false;
  }

  /** The next search begins after the match, and cannot find an empty match again. */
  moveOn(): void {
    this.moveTo(Math.max(this.end, this.start + 1));
  }

  /** Returns false if the caller must yield and then call it again. Otherwise `isFound` has the result. */
  search(): boolean {
    const { items } = this.pattern;
    while (this.start <= this.subject.length) {
      if (this.nextItem === items.length) return (this.isFound = true);
      if (mustPause(1)) return false;
      this.end = this.matchItem(this.nextItem++, this.end);
      if (this.end !== NO_MATCH || this.backtrack()) continue;
      if (this.isAnchored) break;
      this.moveTo(this.start + 1);
    }
    return true;
  }

  get captureCount(): number {
    return this.pattern.captures.length;
  }

  get matched(): string {
    return this.subject.slice(this.start, this.end);
  }

  /** In a pattern without captures, the first one is the whole match. */
  capture(i: number): string | number {
    const { bounds, pattern } = this;
    if (i >= pattern.captures.length) return i === 0 ? this.matched : fail('invalid capture index');
    if (pattern.captures[i] === 'unfinished') fail('unfinished capture');
    return pattern.captures[i] === 'position'
      ? bounds[2 * i] + 1
      : this.subject.slice(bounds[2 * i], bounds[2 * i + 1]);
  }

  captures(): LuaValue[] {
    const captures: LuaValue[] = [this.capture(0)];
    for (let i = 1; i < this.captureCount; i++) captures.push(this.capture(i));
    return captures;
  }

  /** Returns the position after the item, or NO_MATCH. */
  private matchItem(index: number, at: number): number {
    const { bounds, subject } = this;
    const item = this.pattern.items[index];
    switch (item.kind) {
      case 'greedy': {
        const limit = Math.min(subject.length, at + item.most);
        let end = at;
        while (end < limit && item.set[byteAt(subject, end)] === 1) end++;
        VM.steps -= end - at;
        if (end > at + item.least) this.addChoice(index, end, at + item.least);
        return end < at + item.least ? NO_MATCH : end;
      }
      case 'lazy':
        this.addChoice(index, at, at);
        return at;
      case 'open':
        bounds[2 * item.capture] = at;
        return (bounds[2 * item.capture + 1] = at);
      case 'close':
        return (bounds[2 * item.capture + 1] = at);
      case 'same':
        return this.matchText(this.capture(item.capture), at);
      case 'balanced':
        return this.matchBalanced(item.text, at);
      case 'frontier':
        return item.set[byteAt(subject, at - 1) | 0] < item.set[byteAt(subject, at) | 0] ? at : NO_MATCH;
      case 'end':
        return at === subject.length ? at : NO_MATCH;
      case 'error':
        return fail(item.text);
    }
  }

  private matchText(text: string | number, at: number): number {
    if (typeof text === 'number') return NO_MATCH;
    VM.steps -= text.length;
    return this.subject.slice(at, at + text.length) === text ? at + text.length : NO_MATCH;
  }

  private matchBalanced(pair: string, at: number): number {
    const { subject } = this;
    if (subject[at] !== pair[0]) return NO_MATCH;
    for (let depth = 1; ++at < subject.length; VM.steps--) {
      if (subject[at] === pair[1]) depth--;
      else if (subject[at] === pair[0]) depth++;
      if (depth === 0) return at + 1;
    }
    return NO_MATCH;
  }

  private addChoice(index: number, end: number, shortestEnd: number): void {
    this.choices[this.choicesUsed++] = index;
    this.choices[this.choicesUsed++] = end;
    this.choices[this.choicesUsed++] = shortestEnd;
  }

  /** Gives the last repetition that has one its next length. Returns false if there is none. */
  private backtrack(): boolean {
    const { choices, subject } = this;
    for (; this.choicesUsed > 0; this.choicesUsed -= 3) {
      const at = this.choicesUsed - 3;
      const { kind, set } = this.pattern.items[choices[at]];
      const end = choices[at + 1];
      if (kind === 'greedy' ? end === choices[at + 2] : end === subject.length || set[byteAt(subject, end)] === 0)
        continue;
      this.end = choices[at + 1] = kind === 'greedy' ? end - 1 : end + 1;
      this.nextItem = choices[at] + 1;
      return true;
    }
    return false;
  }
}
