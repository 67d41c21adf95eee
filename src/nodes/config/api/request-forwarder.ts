/**
 * RequestForwarder: brings requests to the leader, whichever config server received them, and returns each answer once.
 *
 * If this node leads, it carries the request out itself. Otherwise it sends the request to the leader.
 *
 * If the leader changes before it has answered, the request is sent to the new leader under the same request id, so a
 * change is still made only once (promise C2). If no leader is known, the request waits for one. When its timeout ends,
 * the client gets `NOQUORUM` if certainly nothing was done, and `UNKNOWNOUTCOME` if the request may have been carried
 * out, or may still be.
 *
 * One timer serves all pending requests: it ends those whose timeout is over, and repeats those whose message may have
 * been lost.
 */
import * as v from 'valibot';
import { AwakeClock, everyUnlessCalm, readJson, type World } from '../../../base';
import type { ForwardedRequest, PeerMessage } from '../../../parts/peers';
import { NOBODY, type NodeId } from '../../../raft';
import type { ReplyValue } from './cluster-status';

export type ControlAnswer =
  | { readonly kind: 'value'; readonly value: ReplyValue }
  /** Text without the leading '-' and without a line end. */
  | { readonly kind: 'error'; readonly text: string };

/**
 * The outcome of a request on the node that was asked to carry it out. `not-leader`: nothing was done; `lost`: the
 * outcome is unknown.
 */
export type Verdict = ControlAnswer | { readonly kind: 'not-leader' | 'lost' };

const VERDICT = v.variant('kind', [
  // The other config server made this reply. Any JSON value can be passed to the client.
  v.object({ kind: v.literal('value'), value: v.optional(v.any(), null) }),
  v.object({ kind: v.literal('error'), text: v.string() }),
  v.object({ kind: v.picklist(['not-leader', 'lost']) }),
]);

/** The config server that this forwarder belongs to. */
export interface ForwardingNode {
  readonly id: NodeId;
  readonly leader: NodeId;
  readonly world: Pick<World, 'clock' | 'timers' | 'random'>;
  /** @param from the config server that forwarded the request; this node itself for its own clients */
  carryOut(request: ForwardedRequest, from: NodeId, answered: (verdict: Verdict) => void): void;
  send(to: NodeId, message: PeerMessage): void;
}

interface Pending {
  readonly number: number;
  readonly request: ForwardedRequest;
  readonly isRead: boolean;
  readonly deadlineMs: number;
  readonly done: (answer: ControlAnswer) => void;
  /** The config server that was asked to carry it out; NOBODY while the request waits for a leader. */
  sentTo: NodeId;
  sentMs: number;
  /** A leader had the request and never reported the outcome. */
  mayHaveRun: boolean;
}

const TICK_MS = 50;
const REPEAT_MS = 500;
const PENDING_MAX = 20_000;
const QUESTION_MS_MAX = 1000;
const NOT_RUNNING = 'this config server is not running';

export class RequestForwarder {
  private readonly pending = new Map<number, Pending>();
  /** Requests of other config servers that are being carried out here, as `node:number`. */
  private readonly remoteRequests = new Set<string>();
  /** See `askPeer`. */
  private readonly questions = new Map<number, { deadlineMs: number; end: (verdict: Verdict | null) => void }>();
  private readonly clock: AwakeClock;
  private next: number;
  private cancelTick: (() => void) | null = null;

  constructor(private readonly node: ForwardingNode) {
    this.clock = new AwakeClock(node.world.clock, 5 * TICK_MS);
    this.next = node.world.random.uint32();
  }

  start(): void {
    const isCalm = (): boolean =>
      this.pending.size === 0 || [...this.pending.values()].every((each) => each.sentTo !== NOBODY);
    this.cancelTick = everyUnlessCalm(this.node.world.timers, TICK_MS, () => this.tick(), isCalm);
  }

  /** Ends all pending requests with an error. */
  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    for (const pending of this.pending.values()) {
      if (pending.sentTo !== NOBODY) this.markUncertain(pending);
      this.giveUp(pending, NOT_RUNNING);
    }
  }

  /** Has a request carried out; `done` is called once. */
  ask(request: ForwardedRequest, isRead: boolean, timeoutMs: number, done: (answer: ControlAnswer) => void): void {
    if (this.cancelTick === null) return done({ kind: 'error', text: `NOQUORUM ${NOT_RUNNING}; nothing was done` });
    if (this.pending.size >= PENDING_MAX) {
      return done({ kind: 'error', text: 'NOQUORUM too many requests are waiting; nothing was done' });
    }
    const sentMs = this.nowMs();
    const pending: Pending = {
      number: this.next++,
      request,
      isRead,
      deadlineMs: sentMs + timeoutMs,
      done,
      sentTo: NOBODY,
      sentMs,
      mayHaveRun: false,
    };
    this.pending.set(pending.number, pending);
    this.forward(pending);
  }

  /** Asks one config server, whether it leads or not. `done` gets null if it does not answer. */
  askPeer(to: NodeId, words: readonly string[], done: (verdict: Verdict | null) => void): void {
    const { node, questions } = this;
    const number = this.next++;
    const end = (verdict: Verdict | null): void => (questions.delete(number) ? done(verdict) : undefined);
    questions.set(number, { deadlineMs: this.nowMs() + QUESTION_MS_MAX, end });
    node.send(to, { kind: 'request', number, request: { words, by: `config server ${node.id}`, requestId: '' } });
  }

  /** The leader has changed, or is no longer known. */
  leaderChanged(): void {
    for (const pending of this.pending.values()) {
      // A request that this node carries out gets its verdict from `carryOut`, whoever leads now.
      if (pending.sentTo === this.node.id || pending.sentTo === this.node.leader) continue;
      if (pending.sentTo !== NOBODY) this.markUncertain(pending);
      this.forward(pending);
    }
  }

  /** Another config server forwards a request to this one. */
  requested(from: NodeId, number: number, request: ForwardedRequest): void {
    const key = `${from}:${number}`;
    if (this.remoteRequests.has(key)) return;
    this.remoteRequests.add(key);
    this.node.carryOut(request, from, (verdict) => {
      this.remoteRequests.delete(key);
      this.node.send(from, { kind: 'answer', number, answer: JSON.stringify(verdict) });
    });
  }

  /** Another config server answers a request. @throws CacheError BAD_MESSAGE */
  answered(from: NodeId, number: number, answer: string): void {
    this.questions.get(number)?.end(readJson(VERDICT, answer, 'an answer'));
    const pending = this.pending.get(number);
    if (pending === undefined) return;
    const verdict = readJson(VERDICT, answer, 'an answer');
    // A value or an error is final, whoever leads now. "Not the leader" counts only from the node that has the request
    // now.
    if (verdict.kind === 'value' || verdict.kind === 'error' || pending.sentTo === from)
      this.handleVerdict(pending, verdict);
  }

  private forward(pending: Pending): void {
    const { leader, id } = this.node;
    pending.sentTo = leader;
    pending.sentMs = this.nowMs();
    const { request, number } = pending;
    if (leader === id) this.node.carryOut(request, id, (verdict) => this.handleVerdict(pending, verdict));
    else if (leader !== NOBODY) this.node.send(leader, { kind: 'request', number, request });
  }

  private handleVerdict(pending: Pending, verdict: Verdict): void {
    if (verdict.kind === 'value' || verdict.kind === 'error') {
      if (this.pending.delete(pending.number)) pending.done(verdict);
      return;
    }
    if (verdict.kind === 'lost') this.markUncertain(pending);
    // Forwarded again at the next tick, or when the leader changes. Now, the same node would give the same answer.
    pending.sentTo = NOBODY;
  }

  private markUncertain(pending: Pending): void {
    pending.mayHaveRun ||= !pending.isRead;
  }

  private tick(): void {
    const nowMs = this.nowMs();
    for (const { deadlineMs, end } of this.questions.values()) if (nowMs >= deadlineMs) end(null);
    for (const pending of this.pending.values()) {
      const isAway = pending.sentTo !== NOBODY && pending.sentTo !== this.node.id;
      if (nowMs >= pending.deadlineMs) {
        if (pending.sentTo !== NOBODY) this.markUncertain(pending);
        this.giveUp(pending, this.node.leader === NOBODY ? 'no leader is known' : 'the leader does not answer');
      } else if (pending.sentTo === NOBODY || (isAway && nowMs - pending.sentMs >= REPEAT_MS)) {
        this.forward(pending);
      }
    }
  }

  private giveUp(pending: Pending, reason: string): void {
    if (!this.pending.delete(pending.number)) return;
    const text = pending.mayHaveRun
      ? `UNKNOWNOUTCOME ${reason}; it may have been carried out`
      : `NOQUORUM ${reason}; nothing was done`;
    pending.done({ kind: 'error', text });
  }

  private nowMs(): number {
    return this.clock.nowMs();
  }
}
