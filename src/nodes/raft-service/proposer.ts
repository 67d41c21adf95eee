/**
 * Proposer: brings the commands of one member to whichever member leads.
 *
 * The leader sends no answer. Every member applies every entry, so a proposer learns the result from its own machine, and
 * its state includes the command when the promise resolves. Until then it repeats the command, which OnceMachine makes safe.
 */
import Denque from 'denque';
import { CacheError, MIB, type World } from '../../base';
import type { NodeId } from '../../raft';
import type { Extras, OnceMachine, Outcome } from './once-machine';

const CHECK_MS = 50;
const REPEAT_MS = 500;
const IN_FLIGHT_MAX = 128;
const IN_FLIGHT_BYTES_MAX = MIB;

interface Proposal {
  readonly number: number;
  /** The command and its extras as JSON; null for a read. */
  readonly json: string | null;
  readonly needsRoster: boolean;
  readonly settle: (outcome: Outcome) => void;
  readonly proposedMs: number;
}

export class Proposer {
  private readonly run: string;
  private readonly pending = new Denque<Proposal>();
  private nextNumber = 0;
  /** So many of the first pending proposals are on their way. */
  private sentCount = 0;
  private sentBytes = 0;
  private sentMs = 0;
  private appliedMs = 0;
  private failure: Error | null = null;
  private readonly cancelChecks: () => void;

  /** @param submit passes an entry to the leader, or drops it */
  constructor(
    private readonly world: World,
    private readonly options: { readonly id: NodeId; readonly timeoutMs: number },
    private readonly machine: OnceMachine,
    private readonly submit: (entry: string) => void,
  ) {
    this.run = world.random.identifier().slice(0, 16);
    this.cancelChecks = world.timers.every(CHECK_MS, () => this.check());
    machine.onApplied = (run, number, outcome) => run === this.run && this.applied(number, outcome);
  }

  async propose(command: string | null, extras?: Extras): Promise<unknown> {
    if (this.failure !== null) throw this.failure;
    const needsRoster = extras !== undefined;
    const json = needsRoster ? `${command},${JSON.stringify(extras)}` : command;
    const outcome = await new Promise<Outcome>((settle) => {
      this.pending.push({
        number: this.nextNumber++,
        json,
        needsRoster,
        settle,
        proposedMs: this.world.clock.monotonicMs(),
      });
      this.send();
    });
    if ('error' in outcome) throw outcome.error;
    return outcome.result;
  }

  /** Must be called when the leader or the roster has changed. */
  repeat(): void {
    this.sentCount = this.sentBytes = 0;
    this.send();
  }

  /** @param failure what later calls reject with */
  stop(failure: Error): void {
    this.failure ??= failure;
    this.cancelChecks();
    this.giveUpWhile(() => true, failure.message);
  }

  private send(): void {
    const { options, pending, run } = this;
    if (this.sentCount === 0) this.sentMs = this.world.clock.monotonicMs();
    while (this.sentCount < Math.min(pending.length, IN_FLIGHT_MAX) && this.sentBytes < IN_FLIGHT_BYTES_MAX) {
      const { json, needsRoster, number } = pending.peekAt(this.sentCount)!;
      if (needsRoster && this.machine.roster === null) return;
      this.sentCount++;
      this.sentBytes += json?.length ?? 0;
      this.submit(
        `[${options.id},"${run}",${number},${pending.peekFront()!.number}${json === null ? '' : `,${json}`}]`,
      );
    }
  }

  private applied(number: number, outcome: Outcome): void {
    this.endBefore(number);
    if (this.pending.peekFront()?.number === number) this.shift().settle(outcome);
    this.appliedMs = this.world.clock.monotonicMs();
    // Raft is in the middle of its work.
    if (this.sentCount < this.pending.length) this.world.timers.endOfTurn(() => this.send());
  }

  /** Ends the proposals that have come with a snapshot. */
  private endBefore(next: number): void {
    while ((this.pending.peekFront()?.number ?? Infinity) < next) {
      const { json, settle } = this.shift();
      const error = new CacheError(
        'UNKNOWN_OUTCOME',
        'the command was applied while this member was away, so its result is not known',
      );
      settle(json === null ? { result: undefined } : { error });
    }
  }

  /** A long queue that moves is no reason for a timeout. */
  private check(): void {
    const nowMs = this.world.clock.monotonicMs();
    const { timeoutMs } = this.options;
    this.endBefore(this.machine.nextOf(this.run));
    this.giveUpWhile(
      ({ proposedMs }) => nowMs - Math.max(proposedMs, this.appliedMs) > timeoutMs,
      `no majority has answered within ${timeoutMs} ms; the log of this member says whom it cannot reach`,
    );
    if (nowMs - Math.max(this.sentMs, this.appliedMs) > REPEAT_MS) this.repeat();
  }

  private giveUpWhile(test: (proposal: Proposal) => boolean, reason: string): void {
    while (!this.pending.isEmpty() && test(this.pending.peekFront()!)) {
      const { json, settle } = this.shift();
      const ofRead = this.failure ?? new CacheError('TIMEOUT', reason);
      settle({
        error:
          json === null ? ofRead : new CacheError('UNKNOWN_OUTCOME', `${reason}. The command may still be applied`),
      });
    }
  }

  private shift(): Proposal {
    const proposal = this.pending.shift()!;
    if (this.sentCount === 0) return proposal;
    this.sentCount--;
    this.sentBytes -= proposal.json?.length ?? 0;
    return proposal;
  }
}
