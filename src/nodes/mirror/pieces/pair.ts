/**
 * Pair: one key on both sides, which is read in pieces.
 */
import { MemoryLimitReached } from '../../../base';
import type { Reply } from '../../../resp';
import type { Mirror } from '../mirror';
import type { Payloads } from '../payloads';
import { allEnded, NO_LEASE, type CommandWords, type Outcome } from '../servers/server-client';
import type { Side } from '../servers/side';
import type { Value } from '../values';
import { PieceSize, repliesOf, type Kind, type Steps } from './kind';

const LEASE_POLL_MS = 5;
const ATTEMPTS_MAX = 10;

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

  /** The most that one read may bring. A reply exists twice while it is decoded. */
  get readBytesMax(): number {
    return 3 * this.mirror.node.shareBytes;
  }

  /** For a type that can only be read whole. @throws MemoryLimitReached */
  requireRoom(copies: number): void {
    const bytes = 2 * copies * this.value.sizeBytes;
    if (!this.mirror.node.account.hasRoom(bytes)) throw new MemoryLimitReached(bytes);
  }

  get payloads(): Payloads {
    return this.mirror.copier.payloads;
  }

  async ask(side: Side, commands: readonly CommandWords[]): Promise<Outcome[]> {
    return commands.length === 0 ? [] : (await this.withLease(() => side.run([this.value.name], () => commands)))[0];
  }

  /** Waits out gaps of the lease. On a busy machine, a long job would otherwise begin anew again and again. */
  protected async withLease<Result>(send: () => Promise<Result>): Promise<Result> {
    const { mirror } = this;
    for (let attempt = 1; ; attempt++) {
      while (!mirror.node.hasLease && mirror.node.mirror === mirror) await mirror.pause(LEASE_POLL_MS);
      try {
        return await send();
      } catch (error) {
        if (attempt === ATTEMPTS_MAX || !(error as Error).message.endsWith(NO_LEASE)) throw error;
      }
    }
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
