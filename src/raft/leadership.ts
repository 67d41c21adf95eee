/**
 * Leadership: what a node knows and does while it leads, for one term.
 *
 * It is created when an election is won and discarded when the term ends, so no state can leak into another term. It
 * decides what to send to each follower (`flush`, once per turn, so that proposals of one turn share a message) and
 * counts which entries a quorum has on disk. It confirms reads by rounds of heartbeats, hands over leadership on
 * request, and notices when it has lost its quorum.
 *
 * Always: a leader only appends to its log. It commits by counting only entries of its own term (§5.4.2, Figure 8). It
 * counts itself only for entries on its own disk.
 */
import { isFailpointOn } from '../base';
import { isJoint, isVoter, membersOf, votersOf } from './membership';
import { changeMembership, leaveJoint } from './membership-change';
import type { Limits } from './options';
import type { Outbox } from './outbox';
import { Progress } from './progress';
import { reachedByQuorum } from './quorum';
import type { RaftLog } from './raft-log';
import type { ReadResult } from './ready';
import { Rounds } from './rounds';
import { WaitingReads } from './waiting-reads';
import { encodeMembership } from './wire';
import type {
  AppendReply,
  EntryKind,
  HeartbeatReply,
  Membership,
  MembershipStep,
  NodeId,
  SnapshotReply,
} from './types';

const NOTHING = new Uint8Array(0);

/** The parts of the core that a leadership uses. */
export interface LeadershipContext {
  readonly term: number;
  readonly log: RaftLog;
  readonly limits: Limits;
  readonly outbox: Outbox;
  readonly membership: Membership;
  /** Receives reads that are confirmed or have failed. */
  readonly results: ReadResult[];
}

export class Leadership {
  private readonly id: NodeId;
  private readonly term: number;
  private readonly log: RaftLog;
  private readonly limits: Limits;
  private readonly outbox: Outbox;
  private readonly results: ReadResult[];
  private readonly followers = new Map<NodeId, Progress>();
  private readonly rounds: Rounds;
  private readonly reads = new WaitingReads();
  private membership: Membership;
  /** No membership change may begin before this entry is applied. */
  private membershipIndex: number;
  private uncommittedBytes = 0;
  private transferee: { readonly node: NodeId; readonly deadlineMs: number } | null = null;
  /**
   * This leader has told a follower to begin an election. The others may vote for it at once, so the
   * lease is no longer valid.
   */
  private isLeaseGone = false;
  private heartbeatAtMs: number;
  private quorumCheckAtMs: number;
  private quorumCheckedAtMs: number;

  constructor(context: LeadershipContext, nowMs: number) {
    this.id = context.limits.id;
    this.term = context.term;
    this.log = context.log;
    this.limits = context.limits;
    this.outbox = context.outbox;
    this.results = context.results;
    this.membership = context.membership;
    this.rounds = new Rounds();
    this.heartbeatAtMs = nowMs;
    this.quorumCheckedAtMs = nowMs;
    this.quorumCheckAtMs = nowMs + this.limits.electionTimeoutMs;
    this.updateFollowers(nowMs);
    this.add('empty', NOTHING);
    this.membershipIndex = this.log.lastIndex;
  }

  get hasFollowers(): boolean {
    return this.followers.size > 0;
  }

  /** When `tick` must be called next. */
  get wakeAtMs(): number {
    const wakeAtMs = Math.min(this.heartbeatAtMs, this.quorumCheckAtMs);
    return this.transferee === null ? wakeAtMs : Math.min(wakeAtMs, this.transferee.deadlineMs);
  }

  /**
   * Does the work that is due. False if no quorum has answered for too long: the leadership ends
   * (check-quorum, dissertation §6.2).
   */
  tick(nowMs: number, graceMs: number): boolean {
    if (this.transferee !== null && nowMs >= this.transferee.deadlineMs) this.transferee = null;
    if (nowMs >= this.quorumCheckAtMs) {
      const heardAtMs = reachedByQuorum(this.membership, (node) => this.heardAtMs(node));
      if (heardAtMs >= this.quorumCheckedAtMs || isFailpointOn('no-check-quorum')) this.quorumCheckedAtMs = nowMs;
      else if (nowMs >= this.quorumCheckedAtMs + this.limits.electionTimeoutMs + graceMs) return false;
      this.quorumCheckAtMs = nowMs + this.limits.electionTimeoutMs;
    }
    if (nowMs >= this.heartbeatAtMs) this.beginRound(nowMs);
    return true;
  }

  /** Adds a command to the log. Returns its index, or null if the leader accepts none at the moment. */
  propose(data: Uint8Array): number | null {
    if (this.isLeaving) return null;
    const bytes = this.uncommittedBytes + data.length;
    if (this.uncommittedBytes > 0 && bytes > this.limits.uncommittedBytesMax) return null;
    return this.add('command', data);
  }

  /**
   * Adds a membership change to the log. Returns its index, or null if another is in progress or
   * this one is not possible.
   */
  proposeMembership(steps: readonly MembershipStep[]): number | null {
    const isUnderWay = this.log.applied < this.membershipIndex || isJoint(this.membership);
    if (this.isLeaving || (isUnderWay && !isFailpointOn('two-changes-in-flight'))) return null;
    const membership = changeMembership(this.membership, steps);
    if (typeof membership === 'string') return null;
    this.membershipIndex = this.add('membership', encodeMembership(membership));
    return this.membershipIndex;
  }

  /** Whether a member has the log up to the last change of membership, and an entry of this term. */
  hasCaughtUp(node: NodeId): boolean {
    return this.matchOf(node) >= this.membershipIndex;
  }

  lagMsOf(node: NodeId, nowMs: number): number {
    return nowMs - (this.followers.get(node)?.keptUpAtMs ?? nowMs);
  }

  /** Leaves an applied joint configuration if it has `autoLeave`. */
  leaveJointIfDue(): void {
    if (!this.membership.autoLeave || this.log.applied < this.membershipIndex) return;
    const membership = leaveJoint(this.membership);
    if (typeof membership !== 'string') this.membershipIndex = this.add('membership', encodeMembership(membership));
  }

  requestRead(number: number, nowMs: number): void {
    const isKnown = this.hasCommittedInTerm();
    if (isKnown && this.limits.readsByLease && this.hasLease(nowMs)) {
      this.results.push({ number, index: this.log.commit });
      return;
    }
    this.reads.add({ number, round: this.rounds.last + 1, index: isKnown ? this.log.commit : null });
  }

  /**
   * Hands leadership to a voter (dissertation §3.10). Accepts no proposals until that node has caught up
   * and won, or the time is up.
   */
  transferTo(node: NodeId, nowMs: number): boolean {
    const follower = this.followers.get(node);
    if (follower === undefined || !isVoter(this.membership, node)) return false;
    if (this.transferee?.node === node) return true;
    this.transferee = { node, deadlineMs: nowMs + this.limits.electionTimeoutMs };
    this.transferIfCaughtUp(node, follower);
    return true;
  }

  /** The membership has changed. A leader without a vote continues until the voters know about the change. */
  setMembership(membership: Membership, nowMs: number): void {
    this.membership = membership;
    this.updateFollowers(nowMs);
    if (this.transferee !== null && !isVoter(membership, this.transferee.node)) this.transferee = null;
    if (!isVoter(membership, this.id)) this.heartbeatAtMs = nowMs;
    this.advanceCommit();
  }

  onAppendReply(reply: AppendReply, nowMs: number): void {
    const follower = this.noteHeard(reply.from, nowMs);
    if (follower === null || reply.index > this.log.lastIndex) return;
    if (reply.isRejected) {
      const hint = reply.hintTerm > 0 ? this.log.lastAgreeing(reply.hintIndex, reply.hintTerm).index : reply.hintIndex;
      follower.noteRefusal(reply.index, hint);
      return;
    }
    const hasAdvanced = follower.noteMatch(reply.index);
    if (follower.state === 'snapshot' && follower.match + 1 >= this.log.firstIndex) follower.replicate();
    if (hasAdvanced) this.advanceCommit();
    this.transferIfCaughtUp(reply.from, follower);
  }

  onHeartbeatReply(reply: HeartbeatReply, nowMs: number): void {
    const follower = this.noteHeard(reply.from, nowMs);
    if (follower === null || reply.round > this.rounds.last) return;
    follower.noteAlive(this.limits.appendsInFlightMax);
    if (follower.match >= follower.goal) {
      follower.keptUpAtMs = nowMs;
      follower.goal = this.log.commit;
    }
    if (follower.match < this.log.lastIndex) follower.isAppendWanted = true;
    if (nowMs - follower.chunkSentAtMs >= this.limits.electionTimeoutMs) follower.isChunkWanted = true;
    if (reply.round === this.rounds.last) follower.commitAcknowledged = follower.commitSentInHeartbeat;
    if (reply.round > follower.round) {
      follower.round = reply.round;
      this.confirmReads();
    }
    this.transferIfCaughtUp(reply.from, follower);
  }

  onSnapshotReply(reply: SnapshotReply, nowMs: number): void {
    const follower = this.noteHeard(reply.from, nowMs);
    const snapshot = follower?.snapshot ?? null;
    if (follower === null || snapshot === null || reply.index !== snapshot.index) return;
    if (reply.nextOffset > snapshot.data.length) return;
    if (reply.nextOffset === snapshot.data.length) {
      const hasAdvanced = follower.noteMatch(snapshot.index);
      follower.replicate();
      if (hasAdvanced) this.advanceCommit();
    } else if (reply.nextOffset !== follower.chunkOffset) {
      follower.chunkOffset = reply.nextOffset;
      follower.isChunkWanted = true;
    }
  }

  /** Counts again which entries a quorum has: also called when entries have become durable on this node. */
  advanceCommit(): void {
    const { log } = this;
    const index = reachedByQuorum(this.membership, (node) => this.matchOf(node));
    if (index <= log.commit || index > log.lastIndex) return;
    if (log.termAt(index) !== this.term && !isFailpointOn('commit-old-term')) return;
    for (const { data } of log.between(log.commit + 1, index)) this.uncommittedBytes -= data.length;
    this.uncommittedBytes = Math.max(0, this.uncommittedBytes);
    log.commitTo(index);
    this.confirmReads();
  }

  /** Sends each follower what it needs next. */
  flush(nowMs: number): void {
    if (this.reads.needsRoundAfter(this.rounds.last)) this.beginRound(nowMs);
    for (const [node, follower] of this.followers) {
      if (follower.state === 'snapshot') this.sendChunk(node, follower, nowMs);
      else this.sendAppends(node, follower);
    }
  }

  /**
   * Ends the leadership of a node that no longer votes; returns whether it did. It first waits until a quorum knows
   * that the change is committed, because until then the others may need its vote. Then it tells the voter with the
   * longest log to begin an election, so that the cluster does not wait for a timeout.
   */
  stepDownIfRemoved(): boolean {
    if (isVoter(this.membership, this.id)) return false;
    const commitAcknowledged = reachedByQuorum(
      this.membership,
      (node) => this.followers.get(node)?.commitAcknowledged ?? 0,
    );
    if (commitAcknowledged < this.membershipIndex) return false;
    const [successor] = votersOf(this.membership).sort((a, b) => this.matchOf(b) - this.matchOf(a));
    this.sendTimeoutNow(successor);
    return true;
  }

  /** Fails all waiting reads. */
  end(): void {
    this.reads.fail(this.results);
  }

  private add(kind: EntryKind, data: Uint8Array): number {
    const index = this.log.lastIndex + 1;
    this.log.push({ index, term: this.term, kind, data });
    this.uncommittedBytes += data.length;
    if (isFailpointOn('leader-counts-unsaved')) this.advanceCommit();
    return index;
  }

  /** Tracks exactly the members that receive the log. Members that stay keep their progress. */
  private updateFollowers(nowMs: number): void {
    const members = new Set(membersOf(this.membership));
    for (const node of this.followers.keys()) {
      if (!members.has(node)) this.followers.delete(node);
    }
    for (const node of members) {
      if (node !== this.id && !this.followers.has(node)) {
        this.followers.set(node, new Progress(this.log.lastIndex + 1, nowMs));
      }
    }
  }

  private noteHeard(node: NodeId, nowMs: number): Progress | null {
    const follower = this.followers.get(node) ?? null;
    if (follower !== null) follower.heardAtMs = nowMs;
    return follower;
  }

  private sendAppends(node: NodeId, follower: Progress): void {
    const { log, limits } = this;
    while (!follower.isPaused(limits.appendsInFlightMax)) {
      const isCommitUnsent =
        follower.state === 'replicate' && follower.commitSent < Math.min(log.commit, follower.next - 1);
      if (follower.next > log.lastIndex && !follower.isAppendWanted && !isCommitUnsent) return;
      const previousIndex = follower.next - 1;
      const previousTerm = log.termAt(previousIndex);
      if (previousTerm === null) {
        if (log.snapshot !== null) follower.sendSnapshot(log.snapshot);
        return;
      }
      const entries = log.from(follower.next, limits.entryBytesPerMessageMax);
      const { commit } = log;
      this.outbox.send({
        type: 'append',
        from: this.id,
        to: node,
        term: this.term,
        previousIndex,
        previousTerm,
        entries,
        commit,
      });
      follower.noteSent(entries.length, Math.min(commit, previousIndex + entries.length));
    }
  }

  private sendChunk(node: NodeId, follower: Progress, nowMs: number): void {
    const { snapshot, chunkOffset: offset } = follower;
    if (snapshot === null || !follower.isChunkWanted) return;
    follower.isChunkWanted = false;
    follower.chunkSentAtMs = nowMs;
    const { index, term: indexTerm, membership, data: whole } = snapshot;
    const data = whole.subarray(offset, offset + this.limits.snapshotChunkBytes);
    this.outbox.send({
      type: 'snapshot',
      from: this.id,
      to: node,
      term: this.term,
      index,
      indexTerm,
      membership,
      totalBytes: whole.length,
      offset,
      data,
    });
  }

  private beginRound(nowMs: number): void {
    const round = this.rounds.begin(nowMs);
    for (const [node, follower] of this.followers) {
      const commit = Math.min(follower.match, this.log.commit);
      follower.commitSentInHeartbeat = commit;
      this.outbox.send({ type: 'heartbeat', from: this.id, to: node, term: this.term, commit, round });
    }
    this.heartbeatAtMs = nowMs + this.limits.heartbeatMs;
    this.confirmReads();
  }

  private confirmReads(): void {
    const round = this.confirmedRound();
    this.rounds.forgetBefore(round);
    if (this.reads.isEmpty || !this.hasCommittedInTerm()) return;
    this.reads.confirm(isFailpointOn('read-without-quorum') ? Infinity : round, this.log.commit, this.results);
  }

  /** The last round that a quorum has answered. */
  private confirmedRound(): number {
    return reachedByQuorum(this.membership, (node) => this.roundOf(node));
  }

  /**
   * Whether the clock rules out another leader: a quorum grants no vote within an election timeout after
   * the last confirmed round.
   */
  private hasLease(nowMs: number): boolean {
    if (isFailpointOn('lease-read-ignores-clock')) return true;
    const { electionTimeoutMs, clockDriftMax } = this.limits;
    if (this.isLeaseGone) return false;
    return nowMs - this.rounds.begunAtMs(this.confirmedRound()) < electionTimeoutMs / (1 + clockDriftMax);
  }

  private hasCommittedInTerm(): boolean {
    return this.log.termAt(this.log.commit) === this.term || isFailpointOn('read-before-own-term');
  }

  private transferIfCaughtUp(node: NodeId, follower: Progress): void {
    if (this.transferee?.node !== node) return;
    if (follower.match === this.log.lastIndex || isFailpointOn('transfer-skips-catch-up')) this.sendTimeoutNow(node);
  }

  /** Whether it accepts no more proposals, because it is handing over leadership or has lost its vote. */
  private get isLeaving(): boolean {
    return this.transferee !== null || !isVoter(this.membership, this.id);
  }

  private sendTimeoutNow(node: NodeId): void {
    this.isLeaseGone = true;
    this.outbox.send({ type: 'timeout-now', from: this.id, to: node, term: this.term });
  }

  private matchOf(node: NodeId): number {
    if (node !== this.id) return this.followers.get(node)?.match ?? 0;
    return isFailpointOn('leader-counts-unsaved') ? this.log.lastIndex : this.log.durableIndex;
  }

  private roundOf(node: NodeId): number {
    return node === this.id ? this.rounds.last : (this.followers.get(node)?.round ?? 0);
  }

  private heardAtMs(node: NodeId): number {
    return node === this.id ? Infinity : (this.followers.get(node)?.heardAtMs ?? -Infinity);
  }
}
