/**
 * Pair: one key on both sides, which is read in pieces.
 */
import type { Reply } from '../../resp';
import type { Mirror } from '../mirror';
import { allEnded, type CommandWords, type Outcome } from '../servers/server-client';
import type { Side } from '../servers/side';
import type { Value } from '../values';
import { PieceSize, repliesOf, type Kind, type Steps } from './kind';

export class Pair {
  readonly key: Buffer;
  readonly size = new PieceSize();
  readonly primary: Side;
  readonly secondary: Side;

  constructor(
    protected readonly mirror: Mirror,
    readonly value: Value,
    readonly kind: Kind,
  ) {
    this.key = value.key;
    this.primary = mirror.primary;
    this.secondary = mirror.secondary;
  }

  async ask(side: Side, commands: readonly CommandWords[]): Promise<Outcome[]> {
    return commands.length === 0 ? [] : (await side.run([this.value.name], () => commands))[0];
  }

  /** Returns the replies of the primary and of the secondary. */
  async askBoth(words: CommandWords): Promise<Reply[]> {
    const outcomes = await allEnded([this.primary, this.secondary].map((side) => this.ask(side, [words])));
    return repliesOf(outcomes.flat());
  }

  /** The result means nothing if the key changes meanwhile. */
  async *areEqual(): Steps<boolean> {
    const [type, otherType] = (await this.askBoth(['TYPE', this.key])).map(String);
    // A key that has got another type was copied since then.
    if (type !== this.value.type || otherType !== type) return type === otherType;
    const [length, other] = await this.askBoth([this.kind.length, this.key]);
    return length === other && (yield* this.kind.areEqual(this, Number(length)));
  }
}
