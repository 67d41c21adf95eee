/**
 * Detector: which nodes are down, for one observer and for the majority.
 *
 * An observer (a config server) records each answer and each refused connection with the time when it came (monotonic
 * ms). A node is *subjectively* down if it was silent for `downAfterMs`, or if its machine refuses connections.
 * Observers send each other their opinions. A node is *objectively* down if a majority of all voters considers it
 * down in fresh opinions. Only then is a master replaced automatically: one observer with a bad cable cannot cause a
 * failover.
 *
 * After a stall an observer distrusts itself. It has stalled if more than `downAfterMs` / 2 passed between two calls,
 * and it received nothing because it did not run. So all its observations start anew, and its own opinions are
 * withdrawn for `downAfterMs`. Opinions of others that arrive within `freshMs` are ignored, because they may have
 * waited in a buffer during the stall.
 *
 * An observer may leave questions out. That time is no silence of the node, unless another observer has missed the node
 * too. So if one observer asks often, the majority is reached as early as if all did.
 *
 * Opinions of others count only for `freshMs` after they arrived, so those of an observer that is cut off expire.
 *
 * A master that was just promoted may be busy with the promotion, so its silence counts only after up to twice the time.
 * (Sentinel, without such a grace period, promotes twice in 6 of 7 incidents at 300 ms.) A refused connection needs
 * no grace period: the process is gone.
 */
import { isFailpointOn } from '../base';

/** Why an observer considers a node down. */
export type DownReason = 'silent' | 'refused';

/** One node that an observer considers down. */
export interface DownOpinion {
  readonly memberId: string;
  /** Milliseconds since the last sign of life, on the observer's clock. */
  readonly forMs: number;
  readonly why: DownReason;
}

/** All current opinions of one observer. */
export interface OpinionsOfOne {
  /** The observer has stalled a moment ago: its opinions do not count. */
  readonly isWithdrawn: boolean;
  readonly down: readonly DownOpinion[];
}

export interface DetectorRules {
  /** Silence after which a node is subjectively down. */
  readonly downAfterMs: number;
  /** How long an opinion of another observer counts after its arrival. */
  readonly freshMs: number;
  /** This observer waits so much longer than `downAfterMs`, because its machine is starved. */
  readonly extraSilenceMs?: number;
}

interface Observation {
  answeredMs: number;
  /** When the observer last left a question out. */
  unaskedMs: number;
  isRefused: boolean;
  /** Until then silence does not count, neither here nor in the opinions of others. */
  graceUntilMs: number;
  /** When the node became a master. Earlier opinions do not apply to it as a master. */
  promotedMs: number;
}

interface ReceivedOpinions {
  readonly atMs: number;
  readonly opinions: ReadonlyMap<string, DownOpinion>;
}

/** The most that the grace period of a new master adds to `downAfterMs`, so that its loss is noticed in time too. */
const GRACE_MS_MAX = 1000;

/**
 * Decides which nodes are down. Each observer has one detector, and passes its `opinions` to `heard` of the others. A
 * node is subjectively down if it is silent or refuses connections, and objectively down if a majority says so.
 */
export class Detector {
  private readonly nodes = new Map<string, Observation>();
  private readonly received = new Map<number, ReceivedOpinions>();
  private lastTickMs: number;
  private withdrawnUntilMs = -Infinity;
  /** Opinions that arrive before this time are ignored: they may be old. */
  private ignoresOthersUntilMs = -Infinity;

  /** @param self number of this observer among the voters */
  constructor(
    private readonly self: number,
    public rules: DetectorRules,
    nowMs: number,
  ) {
    this.lastTickMs = nowMs;
  }

  /** Starts to observe a node. Has no effect if the node is observed already. */
  watch(memberId: string, nowMs: number): void {
    if (this.nodes.has(memberId)) return;
    this.nodes.set(memberId, {
      answeredMs: nowMs,
      unaskedMs: nowMs,
      isRefused: false,
      graceUntilMs: -Infinity,
      promotedMs: -Infinity,
    });
  }

  /** Stops observing a node. */
  forget(memberId: string): void {
    this.nodes.delete(memberId);
  }

  /** The node answered. Any answer is a sign of life, even an error reply. */
  answered(memberId: string, nowMs: number): void {
    this.tick(nowMs);
    const node = this.nodes.get(memberId);
    if (node === undefined) return;
    node.answeredMs = nowMs;
    node.isRefused = false;
  }

  /** The node owes no answer, and the observer leaves a question out. @internal */
  unasked(memberId: string, nowMs: number): void {
    const node = this.nodes.get(memberId);
    if (node !== undefined) node.unaskedMs = nowMs;
  }

  /** The node's machine refused a connection: no process listens there. */
  refused(memberId: string, nowMs: number): void {
    this.tick(nowMs);
    const node = this.nodes.get(memberId);
    if (node !== undefined) node.isRefused = true;
  }

  /** The node has just become the master of its group. */
  promoted(memberId: string, nowMs: number): void {
    const node = this.nodes.get(memberId);
    if (node === undefined || isFailpointOn('second-failover-of-fresh-master')) return;
    node.graceUntilMs = nowMs + this.rules.downAfterMs + Math.min(this.rules.downAfterMs, GRACE_MS_MAX);
    node.promotedMs = nowMs;
  }

  /** Must be called at least every `downAfterMs` / 4. Returns whether this observer has stalled since the last call. */
  tick(nowMs: number): boolean {
    const hasStalled = nowMs - this.lastTickMs > this.rules.downAfterMs / 2 && !isFailpointOn('own-stall-counts');
    this.lastTickMs = nowMs;
    if (!hasStalled) return false;
    for (const node of this.nodes.values()) {
      node.answeredMs = nowMs;
      node.isRefused = false;
    }
    this.withdrawnUntilMs = nowMs + this.rules.downAfterMs;
    this.ignoresOthersUntilMs = nowMs + this.rules.freshMs;
    this.received.clear();
    return true;
  }

  /** Takes the opinions of another observer. They replace its earlier ones. */
  heard(from: number, { isWithdrawn, down }: OpinionsOfOne, nowMs: number): void {
    this.tick(nowMs);
    if (nowMs < this.ignoresOthersUntilMs) return;
    const opinions = new Map(isWithdrawn ? [] : down.map((opinion) => [opinion.memberId, opinion]));
    this.received.set(from, { atMs: nowMs, opinions });
  }

  /** Returns the opinions of this observer, to be sent to the others. */
  opinions(nowMs: number): OpinionsOfOne {
    const down: DownOpinion[] = [];
    for (const memberId of this.nodes.keys()) {
      const opinion = this.opinion(memberId, nowMs);
      if (opinion !== null) down.push(opinion);
    }
    return { isWithdrawn: nowMs < this.withdrawnUntilMs, down };
  }

  /** Returns why this observer considers the node down, even while its opinions are withdrawn; null if it does not. */
  opinion(memberId: string, nowMs: number): DownOpinion | null {
    const node = this.nodes.get(memberId);
    if (node === undefined) return null;
    const forMs = nowMs - node.answeredMs;
    if (node.isRefused) return { memberId, forMs, why: 'refused' };
    const { downAfterMs, extraSilenceMs = 0 } = this.rules;
    if (forMs < downAfterMs + extraSilenceMs || nowMs < node.graceUntilMs) return null;
    const isCertain =
      nowMs - node.unaskedMs >= downAfterMs + extraSilenceMs ||
      [...this.received.keys()].some((voter) => this.voteOf(voter, memberId, nowMs) !== null);
    return isCertain ? { memberId, forMs, why: 'silent' } : null;
  }

  /** Returns the voters that currently consider the node down, and why. */
  votes(
    memberId: string,
    voters: readonly number[],
    nowMs: number,
  ): { readonly voter: number; readonly why: DownReason }[] {
    return voters.flatMap((voter) => {
      const opinion = voter === this.self ? this.ownVote(memberId, nowMs) : this.voteOf(voter, memberId, nowMs);
      return opinion === null ? [] : [{ voter, why: opinion.why }];
    });
  }

  /** Whether a majority of all voters considers the node down. */
  isObjectivelyDown(memberId: string, voters: readonly number[], nowMs: number): boolean {
    const needed = isFailpointOn('minority-is-enough') ? 1 : Math.floor(voters.length / 2) + 1;
    return voters.length > 0 && this.votes(memberId, voters, nowMs).length >= needed;
  }

  /** When the node last gave a sign of life; null if it is not observed. */
  answeredMs(memberId: string): number | null {
    return this.nodes.get(memberId)?.answeredMs ?? null;
  }

  private ownVote(memberId: string, nowMs: number): DownOpinion | null {
    return nowMs < this.withdrawnUntilMs ? null : this.opinion(memberId, nowMs);
  }

  private voteOf(voter: number, memberId: string, nowMs: number): DownOpinion | null {
    const heard = this.received.get(voter);
    if (heard === undefined) return null;
    if (nowMs - heard.atMs > this.rules.freshMs && !isFailpointOn('stale-opinions-count')) return null;
    const opinion = heard.opinions.get(memberId);
    const node = this.nodes.get(memberId);
    if (opinion === undefined || node === undefined || heard.atMs < node.promotedMs) return null;
    // A voter that has not heard of the promotion yet does not apply the grace period.
    return opinion.why === 'silent' && nowMs < node.graceUntilMs ? null : opinion;
  }
}
