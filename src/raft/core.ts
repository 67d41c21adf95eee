/**
 * RaftCore: the consensus of one node, as a pure state machine.
 *
 * Time and messages go in (`tick`, `step`). Work comes out (`ready`): what to save, then what to send and what to
 * apply. The core has no clock, disk or network, so a simulation can run it under any conditions. The rules are those
 * of the paper (Ongaro, Ousterhout 2014). From the dissertation come pre-vote (§9.6), check-quorum (§6.2), leadership
 * transfer (§3.10), learners (§4.2.1) and reads without log entries (§6.4). Otherwise the core follows etcd's raft: a
 * membership takes effect when its entry is *applied*.
 *
 * Always: a node's term never decreases, and it votes once per term. A Ready's messages are sent only after everything
 * they rely on is durable. Committed entries are never replaced. Invalid or outdated messages change nothing.
 */
import { assert, isFailpointOn } from '../base';
import { Election, voteReply } from './election';
import { Following } from './following';
import { Leadership } from './leadership';
import { isVoter, votersOf } from './membership';
import { MembershipHistory } from './membership-history';
import { limitsOf, type Limits, type RaftOptions } from './options';
import { Outbox } from './outbox';
import { ElectionTimer } from './election-timer';
import type { SavedLog } from './ports';
import { RaftLog } from './raft-log';
import type { ReadResult, Ready } from './ready';
import { isValid } from './message-validation';
import {
  NOBODY,
  type AppendRequest,
  type Entry,
  type HardState,
  type Heartbeat,
  type HeartbeatReply,
  type Membership,
  type MembershipStep,
  type Message,
  type NodeId,
  type Snapshot,
  type SnapshotChunk,
  type TimeoutNow,
  type VoteReply,
  type VoteRequest,
} from './types';

/** A pre-candidate asks whether it would be elected; a candidate asks for votes. */
export type Role = 'follower' | 'pre-candidate' | 'candidate' | 'leader';

export class RaftCore {
  /** @internal How much longer than the election timeout this node waits for its peers; see LocalHealth. */
  graceMs = 0;
  private readonly limits: Limits;
  private readonly log: RaftLog;
  private readonly following: Following;
  private readonly outbox: Outbox;
  private readonly memberships: MembershipHistory;
  private readonly results: ReadResult[] = [];
  private currentRole: Role = 'follower';
  private currentTerm: number;
  private currentVote: NodeId;
  private currentLeader: NodeId = NOBODY;
  /** Null unless this node leads. */
  private leadership: Leadership | null = null;
  private election: Election | null = null;
  private pending: Ready | null = null;
  /** The hard state on the disk. */
  private saved: HardState;
  private nowMs: number;
  private readonly timer: ElectionTimer;
  private lastReadNumber = 0;
  /** The commit index on the disk is to reach this entry, even if nothing else has to be saved. */
  private commitToKeep = 0;
  /** A leader has counted on this node for the entries up to here, although its disk lacks them. */
  private forgottenUpTo = 0;

  /** Starts as a follower. `membership` applies if the log has none; `NO_MEMBERS` for a node that others will add. */
  constructor(options: RaftOptions, savedLog: SavedLog, membership: Membership, nowMs: number) {
    this.limits = limitsOf(options);
    this.log = new RaftLog(savedLog, this.limits.entriesKeptMax);
    this.saved = savedLog.hardState;
    this.currentTerm = this.saved.term;
    this.currentVote = this.saved.vote;
    const { snapshot } = savedLog;
    this.memberships = new MembershipHistory(snapshot?.index ?? 0, snapshot?.membership ?? membership);
    this.outbox = new Outbox();
    this.following = new Following(this.log, this.outbox, this.limits.snapshotBytesMax);
    this.nowMs = nowMs;
    this.timer = new ElectionTimer(this.limits, nowMs);
    if (votersOf(this.membership).every((node) => node === this.id)) this.timer.expire(nowMs);
  }

  get id(): NodeId {
    return this.limits.id;
  }

  get role(): Role {
    return this.currentRole;
  }

  get term(): number {
    return this.currentTerm;
  }

  get vote(): NodeId {
    return this.currentVote;
  }

  /** {@link NOBODY} if unknown. */
  get leader(): NodeId {
    return this.currentLeader;
  }

  get commit(): number {
    return this.log.commit;
  }

  get applied(): number {
    return this.log.applied;
  }

  /** The first entry that is still in memory. */
  get firstIndex(): number {
    return this.log.firstIndex;
  }

  get lastIndex(): number {
    return this.log.lastIndex;
  }

  /** The membership in force, as of the last applied entry. */
  get membership(): Membership {
    return this.memberships.current;
  }

  /** @internal Whether this node leads, and is the only member. */
  get isAlone(): boolean {
    return this.leadership?.hasFollowers === false;
  }

  /**
   * @internal Whether this node has lost entries that it had acknowledged, as after its disk was reset to a snapshot. Until
   * it has them again, it does not campaign, confirms no leader that counts on them, and votes for no shorter log.
   */
  get hasForgotten(): boolean {
    return this.log.commit < this.forgottenUpTo;
  }

  /** When `tick` must be called next; Infinity if this node never campaigns. */
  get wakeAtMs(): number {
    if (this.leadership !== null) return this.leadership.wakeAtMs;
    if (!this.isVoter && this.currentRole === 'follower') return Infinity;
    // A node that has no leader to give up, and no votes to wait for, disturbs nobody with a pre-vote.
    const isWaiting = this.currentLeader !== NOBODY || this.currentRole === 'candidate';
    return this.timer.electionAtMs + (isWaiting ? this.graceMs : 0);
  }

  /** Does the work that is due at this time. */
  tick(nowMs: number): void {
    this.advanceClock(nowMs);
    if (this.leadership !== null) {
      if (!this.leadership.tick(this.nowMs, this.graceMs)) this.follow(this.currentTerm, NOBODY);
    } else if (this.nowMs >= this.wakeAtMs) {
      if (this.isVoter) this.beginElection();
      else this.follow(this.currentTerm, NOBODY);
    }
  }

  /** Handles a message. Invalid ones are dropped. */
  step(message: Message, nowMs: number): void {
    if (message.to !== this.id || message.from === this.id || message.from === NOBODY || !isValid(message)) return;
    this.advanceClock(nowMs);
    if (message.type === 'heartbeat') this.noteForgotten(message);
    if (message.term > this.currentTerm) {
      if (!this.meetHigherTerm(message)) return;
    } else if (message.term < this.currentTerm) {
      if (message.type !== 'append-reply' || !isFailpointOn('ignore-term-of-reply')) {
        this.meetLowerTerm(message);
        return;
      }
    }
    this.handle(message);
  }

  /**
   * Adds a command to the log. Returns its index, which is final only if this leadership lasts. Returns null if this
   * node does not lead, is handing over leadership, or has too many uncommitted bytes.
   */
  propose(data: Uint8Array, nowMs: number): number | null {
    this.advanceClock(nowMs);
    return this.leadership?.propose(data) ?? null;
  }

  /**
   * Changes the membership: one step directly, several through a joint configuration, which is left automatically
   * (§6). Returns the index of the entry; the change takes effect when that is applied. Null if this node does not
   * lead, another change is in progress, no entry of this term is committed yet, or no voters would be left.
   */
  proposeMembership(steps: readonly MembershipStep[], nowMs: number): number | null {
    this.advanceClock(nowMs);
    return this.leadership?.proposeMembership(steps) ?? null;
  }

  /** @internal False unless this node leads; see Leadership. */
  hasCaughtUp(node: NodeId): boolean {
    return this.leadership?.hasCaughtUp(node) ?? false;
  }

  /** @internal For how long a member has not kept up; 0 unless this node leads. */
  lagMsOf(node: NodeId, nowMs: number): number {
    return this.leadership?.lagMsOf(node, nowMs) ?? 0;
  }

  /** @internal Has the commit index saved, so that the next start applies these entries without a leader. */
  saveCommit(): void {
    this.commitToKeep = this.log.commit;
  }

  /** @internal Whether that is still to be done. */
  get isSavingCommit(): boolean {
    return this.saved.commit < this.commitToKeep;
  }

  /** Requests a linearizable read. Returns its number in a later `Ready.reads`; null if this node does not lead. */
  requestRead(nowMs: number): number | null {
    this.advanceClock(nowMs);
    if (this.leadership === null) return null;
    const number = ++this.lastReadNumber;
    this.leadership.requestRead(number, this.nowMs);
    return number;
  }

  /** Hands leadership to a voter once it has the whole log. False if it is no voter or this node does not lead. */
  transferTo(node: NodeId, nowMs: number): boolean {
    this.advanceClock(nowMs);
    return this.leadership?.transferTo(node, this.nowMs) ?? false;
  }

  /**
   * The leader's process seems to be gone (its machine refuses connections). Forgets the leader and asks for votes
   * soon. This is only a hint: if it is wrong, the nodes that still hear the leader refuse.
   */
  suspectLeader(nowMs: number): void {
    this.advanceClock(nowMs);
    const isFollowing = this.currentRole === 'follower' && this.currentLeader !== NOBODY;
    if (!isFollowing || this.limits.readsByLease) return;
    this.currentLeader = NOBODY;
    this.timer.expireSoon(this.nowMs);
  }

  /**
   * Messages that do not depend on a save in progress and may be sent at once: pre-votes and their replies, and
   * messages from or to the leader in a term that is on the disk. Entries may be sent before they are on the leader's
   * own disk, because the leader does not count itself for them yet (dissertation §10.2.1). Call this before each
   * `ready`; otherwise messages overtake one another.
   */
  takeUrgent(): Message[] {
    this.leadership?.flush(this.nowMs);
    return this.outbox.takeUrgent(this.saved.term);
  }

  /** The next work; null if there is none, or if the previous work is not finished. */
  ready(): Ready | null {
    if (this.pending !== null) return null;
    this.leadership?.flush(this.nowMs);
    const { log } = this;
    const hardState = this.hardStateToSave();
    const hasOutput = !this.outbox.isEmpty || this.results.length > 0 || log.firstToApply <= log.commit;
    if (hardState === null && !hasOutput && !log.hasUnsaved) return null;
    const messages = this.outbox.take();
    const reads = this.results.splice(0);
    const committed = log.between(log.firstToApply, log.commit);
    this.pending = { hardState, ...log.takeUnsaved(), messages, committed, reads };
    return this.pending;
  }

  /** The work that `ready` returned is finished: saved, sent and applied. */
  advance(): void {
    assert(this.pending !== null, 'advance() follows a ready() with work');
    const { hardState, snapshot, committed } = this.pending;
    this.pending = null;
    if (hardState !== null) this.saved = hardState;
    this.log.noteSaved();
    if (snapshot !== null) this.log.applied = snapshot.index;
    if (committed.length > 0) this.log.applied = committed[committed.length - 1].index;
    for (const entry of committed) {
      if (entry.kind === 'membership') this.applyMembership(entry);
    }
    this.leadership?.advanceCommit();
    this.leadership?.leaveJointIfDue();
  }

  /**
   * Takes `data` as the state machine after the applied entry `index`. Drops the entries up to there, except some for
   * followers that are slightly behind. Returns the snapshot to save, or the previous one if that is not older.
   */
  compact(index: number, data: Uint8Array): Snapshot {
    const { snapshot } = this.log;
    if (snapshot !== null && snapshot.index >= index) return snapshot;
    const membership = this.memberships.after(index);
    const compacted = { index, term: this.log.termAt(index) ?? 0, membership, data };
    this.log.compact(compacted);
    this.memberships.forgetBefore(index);
    return compacted;
  }

  private get isVoter(): boolean {
    return isVoter(this.membership, this.id);
  }

  private advanceClock(nowMs: number): void {
    if (nowMs > this.nowMs) this.nowMs = nowMs;
  }

  private hardStateToSave(): HardState | null {
    const { saved, log, currentTerm: term } = this;
    const vote = isFailpointOn('vote-not-saved') ? NOBODY : this.currentVote;
    const commit = log.commitToSave;
    // A new commit index alone is seldom worth a write: it only makes the next start faster.
    const isCommitDue = log.hasUnsaved || this.isSavingCommit;
    const isChanged = term !== saved.term || vote !== saved.vote || (isCommitDue && commit !== saved.commit);
    return isChanged ? { term, vote, commit } : null;
  }

  /** A heartbeat commits only what its receiver has acknowledged in that term, and so has saved together with the term. */
  private noteForgotten({ commit, term }: Heartbeat): void {
    const isLost = term > this.currentTerm || (term === this.currentTerm && commit > this.log.lastIndex);
    if (isLost) this.forgottenUpTo = Math.max(this.forgottenUpTo, commit);
  }

  /** A later term ends the current one, unless the message requests or grants a pre-vote. False: ignore the message. */
  private meetHigherTerm(message: Message): boolean {
    switch (message.type) {
      case 'pre-vote':
      case 'vote':
        if (!message.isTransfer && (this.leadership !== null || this.timer.refusesVotes(this.nowMs))) return false;
        if (message.type === 'vote') this.follow(message.term, NOBODY);
        return true;
      case 'pre-vote-reply':
        if (!message.isGranted) this.follow(message.term, NOBODY);
        return true;
      case 'append':
      case 'heartbeat':
      case 'snapshot':
      case 'timeout-now':
        this.follow(message.term, message.from);
        return true;
      default:
        this.follow(message.term, NOBODY);
        return true;
    }
  }

  /** Reports the term to a node in an earlier one. A leader then steps down; the next election includes all (§9.6). */
  private meetLowerTerm(message: Message): void {
    const { type, from: to, to: from } = message;
    const term = this.currentTerm;
    if (type === 'vote' || type === 'pre-vote') this.outbox.send(voteReply(message, term, false));
    else if (type === 'append' || type === 'heartbeat' || type === 'snapshot') {
      this.outbox.send({ type: 'append-reply', from, to, term, index: 0, isRejected: true, hintIndex: 0, hintTerm: 0 });
    }
  }

  private handle(message: Message): void {
    switch (message.type) {
      case 'pre-vote':
      case 'vote':
        return this.onVoteRequest(message);
      case 'pre-vote-reply':
      case 'vote-reply':
        return this.onVoteReply(message);
      case 'append':
        return this.onAppend(message);
      case 'heartbeat':
        return this.onHeartbeat(message);
      case 'snapshot':
        return this.onSnapshotChunk(message);
      case 'timeout-now':
        return this.onTimeoutNow(message);
      case 'append-reply':
        return this.leadership?.onAppendReply(message, this.nowMs);
      case 'heartbeat-reply':
        return this.onHeartbeatReply(message);
      case 'snapshot-reply':
        return this.leadership?.onSnapshotReply(message, this.nowMs);
    }
  }

  private onVoteRequest(request: VoteRequest): void {
    const { type, from, term, lastIndex, lastTerm } = request;
    const isFree = this.currentVote === from || (this.currentVote === NOBODY && this.currentLeader === NOBODY);
    const mayVote = isFree || (type === 'pre-vote' && term > this.currentTerm) || isFailpointOn('vote-twice');
    const isCovered = this.log.isCoveredBy(lastIndex, lastTerm) || isFailpointOn('vote-ignores-log');
    const isGranted = mayVote && isCovered && !(this.hasForgotten && lastIndex < this.forgottenUpTo);
    this.outbox.send(voteReply(request, this.currentTerm, isGranted));
    if (type === 'vote' && isGranted) {
      this.currentVote = from;
      this.timer.restart(this.nowMs);
    }
    // The sender still counts on this node's vote, because it has not received the membership change that removed it.
    // Only a leader can send it that change, so this node begins an election.
    const canHelp = !this.isVoter && this.leadership === null && this.membership.voters.length > 0;
    if (type === 'pre-vote' && !isCovered && canHelp) this.beginElection();
  }

  private onVoteReply(reply: VoteReply): void {
    if (this.election?.count(reply) === true) this.settleElection(this.election);
  }

  private onAppend(request: AppendRequest): void {
    if (this.hearLeader(request.from)) this.following.append(request);
  }

  private onHeartbeat(heartbeat: Heartbeat): void {
    // A leader that needs this node then steps down, and the next one knows nothing of the lost acknowledgements.
    const isRefused = this.hasForgotten && heartbeat.commit > this.log.commit;
    if (this.hearLeader(heartbeat.from) && !isRefused) this.following.heartbeat(heartbeat);
  }

  private onSnapshotChunk(chunk: SnapshotChunk): void {
    const restored = this.hearLeader(chunk.from) ? this.following.snapshot(chunk) : null;
    if (restored !== null) this.memberships.restart(restored.index, restored.membership);
  }

  private onHeartbeatReply(reply: HeartbeatReply): void {
    this.leadership?.onHeartbeatReply(reply, this.nowMs);
    if (this.leadership?.stepDownIfRemoved() === true) this.follow(this.currentTerm, NOBODY);
  }

  private onTimeoutNow({ from }: TimeoutNow): void {
    if (this.currentRole !== 'follower' || this.currentLeader !== from || !this.isVoter) return;
    if (!this.log.hasMembershipToApply()) this.campaign('vote', true);
  }

  /** Follows the leader of this term. False if this node leads the term itself: then the message is invalid. */
  private hearLeader(node: NodeId): boolean {
    if (this.leadership !== null) return false;
    this.currentRole = 'follower';
    this.election = null;
    this.currentLeader = node;
    this.timer.onLeaderHeard(this.nowMs);
    return true;
  }

  beginElection(): void {
    if (this.hasForgotten) this.follow(this.currentTerm, NOBODY);
    else if (this.log.hasMembershipToApply()) this.timer.restart(this.nowMs);
    else this.campaign(isFailpointOn('no-pre-vote') ? 'vote' : 'pre-vote', false);
  }

  private campaign(type: 'pre-vote' | 'vote', isTransfer: boolean): void {
    this.currentLeader = NOBODY;
    this.currentRole = type === 'vote' ? 'candidate' : 'pre-candidate';
    if (type === 'vote') {
      this.currentTerm++;
      this.currentVote = this.id;
      this.following.forgetChunks();
    }
    this.timer.restart(this.nowMs);
    const term = type === 'vote' ? this.currentTerm : this.currentTerm + 1;
    this.election = new Election(type, term, this.id);
    const { lastIndex, lastTerm } = this.log;
    if (this.election.result(this.membership) !== 'pending') return this.settleElection(this.election);
    for (const to of votersOf(this.membership)) {
      if (to !== this.id) this.outbox.send({ type, from: this.id, to, term, lastIndex, lastTerm, isTransfer });
    }
  }

  private settleElection(election: Election): void {
    const result = election.result(this.membership);
    if (result === 'lost') this.follow(this.currentTerm, NOBODY);
    else if (result === 'won' && election.type === 'pre-vote') this.campaign('vote', false);
    else if (result === 'won') this.lead();
  }

  private lead(): void {
    const { log, limits, outbox, results, membership, currentTerm: term } = this;
    this.currentRole = 'leader';
    this.election = null;
    this.currentLeader = this.id;
    this.leadership = new Leadership({ term, log, limits, outbox, membership, results }, this.nowMs);
  }

  private follow(term: number, leader: NodeId): void {
    if (term !== this.currentTerm) {
      this.currentTerm = term;
      this.currentVote = NOBODY;
      this.following.forgetChunks();
    }
    this.leadership?.end();
    this.leadership = null;
    this.election = null;
    this.currentRole = 'follower';
    this.currentLeader = leader;
    this.timer.restart(this.nowMs);
  }

  private applyMembership(entry: Entry): void {
    const wasVoter = this.isVoter;
    if (!this.memberships.apply(entry)) return;
    if (this.leadership !== null) this.leadership.setMembership(this.membership, this.nowMs);
    else if (wasVoter !== this.isVoter) this.follow(this.currentTerm, NOBODY);
  }
}
