/**
 * RaftClient: a client that reads and writes registers of a simulated Raft cluster, one request at a time, and
 * records a history.
 *
 * It sends a request to the node that it presumes to be the leader, or else to a random node. If no answer comes in
 * time, it sends the request again with the same number, so that the cluster applies it only once. If it gives up,
 * the outcome of the request is unknown and is recorded as unknown.
 */
import type { Random } from '../../../../src/base';
import { NOBODY, type NodeId } from '../../../../src/raft';
import type { RegisterOperation } from '../linearizability';
import type { SimulatedMachine } from '../simulated-machine';
import type { SimulatedNetwork } from '../simulated-network';
import type { RaftChecks } from './raft-checks';
import type { RaftMember } from './raft-member';
import type { RaftSwarm } from './raft-swarm';
import { encodeRequest, type RegisterAnswer, type RegisterRequest } from './register-machine';

/** The answer of a node. 'ask-other': this node is not the leader; `leader` may be. */
type Answer =
  | { readonly kind: 'changed'; readonly answer: RegisterAnswer }
  | { readonly kind: 'read'; readonly value: number | null }
  | { readonly kind: 'ask-other'; readonly leader: NodeId };

const PATIENCE_MS = 400;
const ATTEMPTS_MAX = 12;
const PAUSE_BETWEEN_ATTEMPTS_MS = 15;

export interface RaftClientEnvironment {
  readonly swarm: RaftSwarm;
  readonly network: SimulatedNetwork;
  readonly checks: RaftChecks;
  readonly members: readonly RaftMember[];
  readonly random: Random;
}

export class RaftClient {
  /** The operations of this client, by key. */
  readonly histories = new Map<number, RegisterOperation[]>();
  /** Number of requests that were answered. */
  answered = 0;
  /** The pending request, and when it was first sent. */
  private open: { readonly request: RegisterRequest; readonly isRead: boolean; readonly calledAt: number } | null =
    null;
  private number = 0;
  private presumedLeader: NodeId = NOBODY;
  /** By key, the last value that this client knows to have been in the register. */
  private readonly seen = new Map<number, number>();

  constructor(
    private readonly id: number,
    private readonly machine: SimulatedMachine,
    private readonly environment: RaftClientEnvironment,
  ) {}

  /** Records a request that is still pending as one with an unknown outcome. */
  finish(): void {
    if (this.open !== null) this.remember(null);
  }

  start(): void {
    const { random, swarm } = this.environment;
    this.machine.time.after(-swarm.thinkMeanMs * Math.log(1 - random.fraction()), () => this.ask());
  }

  private ask(): void {
    const { random, swarm } = this.environment;
    const key = random.below(swarm.keys);
    const isRead = random.fraction() < swarm.readShare;
    const does = isRead ? 'read' : random.below(3) === 0 ? 'cas' : 'write';
    const number = ++this.number;
    const request: RegisterRequest = {
      does: does === 'cas' ? 'cas' : 'write',
      key,
      value: number * 100 + this.id,
      expected: this.seen.get(key) ?? 0,
      client: this.id,
      number,
    };
    this.open = { request, isRead, calledAt: this.machine.time.nowMs };
    this.attempt(request, isRead, 0);
  }

  private attempt(request: RegisterRequest, isRead: boolean, attempts: number): void {
    const { network } = this.environment;
    const { time } = this.machine;
    const member = this.choose();
    let isOver = false;
    const retry = (delayMs: number): void => {
      isOver = true;
      if (attempts + 1 >= ATTEMPTS_MAX) this.end(null);
      else time.after(delayMs, () => this.attempt(request, isRead, attempts + 1));
    };
    time.after(PATIENCE_MS, () => {
      if (isOver) return;
      this.presumedLeader = NOBODY;
      retry(0);
    });
    network.send(this.machine, member.machine, () => {
      this.serve(member, request, isRead, (answer) => {
        network.send(member.machine, this.machine, () => {
          if (isOver) return;
          this.presumedLeader = answer.kind === 'ask-other' ? answer.leader : member.id;
          if (answer.kind === 'ask-other') return retry(PAUSE_BETWEEN_ATTEMPTS_MS);
          isOver = true;
          this.end(answer);
        });
      });
    });
  }

  private choose(): RaftMember {
    const { members, random } = this.environment;
    const believed = members.find(({ id }) => id === this.presumedLeader);
    return believed !== undefined && random.below(10) > 0 ? believed : members[random.below(members.length)];
  }

  /** Handles a request in a node. Runs in a turn of its process. */
  private serve(member: RaftMember, request: RegisterRequest, isRead: boolean, answer: (answer: Answer) => void): void {
    const { node, registers } = member;
    const { checks } = this.environment;
    if (node === null) return;
    if (isRead) {
      const acknowledgedBefore = checks.acknowledged;
      node.read((isCurrent) => {
        if (!isCurrent) return answer({ kind: 'ask-other', leader: node.leader });
        checks.readable(node, acknowledgedBefore);
        answer({ kind: 'read', value: registers.get(request.key) });
      });
      return;
    }
    node.propose(encodeRequest(request), (outcome) => {
      if (outcome.kind === 'applied') {
        checks.acknowledged = Math.max(checks.acknowledged, outcome.index);
        answer({ kind: 'changed', answer: outcome.result as RegisterAnswer });
      } else answer({ kind: 'ask-other', leader: outcome.kind === 'not-leader' ? outcome.leader : NOBODY });
    });
  }

  private end(answer: Answer | null): void {
    if (answer !== null) this.answered++;
    this.remember(answer);
    this.open = null;
    this.start();
  }

  /** Records the pending request. `answer` is null if the outcome is unknown. */
  private remember(answer: Answer | null): void {
    const { request, isRead, calledAt } = this.open!;
    const { key, value, expected, does } = request;
    const returnedAt = answer === null ? Infinity : this.machine.time.nowMs;
    if (answer?.kind === 'read') {
      if (answer.value !== null) this.seen.set(key, answer.value);
      this.record(key, { does: 'read', value: answer.value, calledAt, returnedAt });
    } else if (!isRead) {
      const found = answer?.kind === 'changed' && answer.answer === 'done';
      if (found) this.seen.set(key, value);
      this.record(key, { does, value, expected: expected === 0 ? null : expected, found, calledAt, returnedAt });
    }
  }

  private record(key: number, operation: RegisterOperation): void {
    const history = this.histories.get(key);
    if (history === undefined) this.histories.set(key, [operation]);
    else history.push(operation);
  }
}
