/**
 * Monitor: watches the health of the data nodes, and counts the opinions of all config servers.
 *
 * Every config server has its own connection to every member of every group, because a node that one config server
 * cannot reach may be healthy. Each sends its opinions to the others when they change, and again at the interval of the
 * pings while it considers any node down. So a lost message costs at most 100 ms. An opinion counts for three tenths
 * of `down-after-ms`. Therefore the majority is reached within some milliseconds of the last necessary opinion, and
 * the opinion of a config server that is cut off soon stops counting.
 *
 * The monitor is *calm* while all members answer and work, no config server misses one, and its own timers are punctual.
 * It then asks only for INFO. The leader still knows within 100 ms when a master fell silent, because a renewal of the
 * lease stands for a ping. The others agree with its opinion at once (failover/detector.ts). By themselves they need up to
 * 200 ms longer, which matters only if the leader falls silent together with the master. They ask replicas half as often.
 *
 * In a *large* cluster, only the groups whose master is in doubt get that much attention. The members of the others are
 * asked up to three times less often, and changed opinions leave with the next tick instead of one by one.
 *
 * A member at whose address a wrong node answers (wrong-node.ts) is gone. The opinion on it is `refused`, which all
 * versions can read. A member whose watchdog reports a long command is alive until `busy-limit-ms`.
 *
 * The monitor decides nothing and stores nothing: other parts ask it, and its data ends with the process.
 */
import { isIP } from 'node:net';
import { everyUnlessCalm, isFailpointOn, LocalHealth } from '../../../base';
import {
  Detector,
  type DownReason,
  type LastSeenPosition,
  type MemberReport,
  type MemberStatus,
  type Trouble,
} from '../../../failover';
import { networkOf, rememberNames } from '../../../net';
import type { Opinions } from '../../../parts/peers';
import type { NodeId } from '../../../raft';
import { isDeathConfirmed } from './attestation';
import { INFO_INTERVAL_MS, MemberConnection } from './member-connection';
import { Clocks } from '../health/clocks';
import { MemberIndex, type IndexedMember } from '../leases/member-index';
import { compressedBytesOf } from '../moves/stored-bytes';
import type { ControlHost, ControlPart, Figures, LinkReply, Observation } from '../control-host';
import type { NodeInfo } from './info-reader';
import { whyWrong } from './wrong-node';

/** Why a member that answers could not take writes, as a word and as a sentence. */
export interface Impairment {
  readonly health: Trouble;
  readonly problem: string;
}

const NO_LEASE: Impairment = {
  health: 'no-lease',
  problem: 'It gets no lease from the config servers. Check its config-servers, config-password and network.',
};
const NO_QUORUM: Impairment = {
  health: 'no-quorum',
  problem:
    'Fewer replicas confirm its writes than its write-quorum. Start them, or check their masterauth and network.',
};

/** Pings per `down-after-ms`, and ticks per ping. */
const PINGS_PER_DOWN_AFTER = 10;
const TICKS_PER_PING = 2;
/** A crash and a restart must be noticed quickly, however long a silence is tolerated. */
const PING_INTERVAL_MS_MAX = 100;
/** A renewal stands for a ping if it is not older than this multiple of their interval. */
const RENEWAL_AGE_FACTOR = 1.1;
/** A node may lack its lease for so long after a pause or a change of leader. */
const NO_LEASE_AFTER_MS = 1000;
/** The most that a starved config server adds to `down-after-ms`, as a multiple of it. */
const STARVED_FACTOR_MAX = 2;
/** Timers are this late on a healthy machine too. */
const TOLERATED_MS = 50;
/** The node is probably delayed as much as this process. */
const GRACE = { factor: 2, halfLifeMs: 2700, addsUp: true };
/** How long an opinion counts, in tenths of `down-after-ms`. Older versions send theirs only once per tenth. */
const FRESH_INTERVALS = 3;
/** Interval at which opinions are sent while no node is considered down, ms. */
const CALM_SEND_MS = 1000;
/** How long a silent connection is kept, as a multiple of `down-after-ms`. */
const SILENCE_FACTOR = 1.5;
/** An older INFO is not shown as the present state. */
const INFO_AGE_MS_MAX = 3000;
/** A cluster with more members is large. With the longest intervals, an INFO is still younger than a second. */
const MEMBERS_AT_FULL_PACE = 48;
const STRETCH_MAX = 3;

export class Monitor implements ControlPart {
  /** Called in order when a member's report or health has changed. */
  readonly listeners: ((memberId: string) => void)[] = [];
  readonly memberIndex = new MemberIndex();
  readonly clocks: Clocks;
  isCalm = false;
  /** The run id of the last process at the address of a member, if that process was too old. */
  private readonly outdatedRuns = new Map<string, string>();
  private readonly connections = new Map<string, MemberConnection>();
  private readonly detector: Detector;
  private readonly localHealth = new LocalHealth(GRACE);
  private tickedMs: number;
  /** The last opinions of each other config server, and when they came. */
  private readonly peerOpinions = new Map<NodeId, Opinions & { readonly atMs: number }>();
  private readonly mastersByGroup = new Map<number, string>();
  /** In a large cluster, the members of the groups whose master is silent or is being replaced. */
  private readonly doubted = new Set<string>();
  private sentDown = '';
  private sentMs = -Infinity;
  private pingIntervalMs = 0;
  private infoRound = 0;
  private cancelTick: (() => void) | null = null;

  constructor(private readonly host: ControlHost) {
    this.clocks = new Clocks(host);
    const nowMs = host.world.clock.monotonicMs();
    this.tickedMs = nowMs;
    this.detector = new Detector(host.id, this.rules, nowMs);
  }

  start(): void {
    this.stateChanged();
  }

  stop(): void {
    this.cancelTick?.();
    this.cancelTick = null;
    this.pingIntervalMs = 0;
    for (const connection of this.connections.values()) connection.end();
    this.connections.clear();
  }

  stateChanged(): void {
    this.setPingInterval();
    const { members: records, view } = this.host.state;
    const ids = new Set<string>();
    for (const { id: group, members, master } of view.groups) {
      for (const { id, host, port } of members) {
        ids.add(id);
        // Only the leader hears a new process ask to join. The others learn of it here.
        const seenRunId = this.info(id)?.report.runId;
        if (seenRunId !== undefined && seenRunId !== records.get(id)?.runId && isIP(host) === 0)
          this.addressClaimed(id);
        if (this.connections.has(id)) continue;
        this.detector.watch(id, this.nowMs);
        this.connect(id, { host, port });
      }
      const before = this.mastersByGroup.get(group);
      if (master === null) this.mastersByGroup.delete(group);
      else this.mastersByGroup.set(group, master.id);
      if (master !== null && before !== undefined && before !== master.id)
        this.detector.promoted(master.id, this.nowMs);
    }
    for (const [id, connection] of this.connections) {
      if (ids.has(id)) continue;
      connection.end();
      this.connections.delete(id);
      this.detector.forget(id);
    }
  }

  opinionsCame(from: NodeId, opinions: Opinions): void {
    this.detector.heard(from, opinions, this.observe());
    this.peerOpinions.set(from, { ...opinions, atMs: this.nowMs });
    if (opinions.down.length > 0) this.opinionMayHaveChanged();
    this.notifyOfDown(opinions.down);
  }

  /** An agent reports that the process with this run id has ended. Run ids that are not in the state are ignored. */
  attested(runId: string): void {
    const connection = this.connections.get(this.memberIndex.of(this.host.state, runId)?.id ?? '');
    if (connection === undefined) return;
    connection.attestation = { runId, atMs: this.nowMs };
    connection.check();
  }

  /** The watchdog of a data node reports that its main thread has been in one command for so long. */
  busy(runId: string, busyMs: number): void {
    const { state } = this.host;
    const connection = this.connections.get(this.memberIndex.of(state, runId)?.id ?? '');
    if (connection === undefined || isFailpointOn('busy-taken-for-down')) return;
    const nowMs = this.observe();
    connection.calledMs = nowMs;
    // The report may have been sent just before the process ended.
    const isGone = this.detector.opinion(connection.memberId, nowMs)?.why === 'refused';
    if (isGone || busyMs >= state.settings['busy-limit-ms']) return;
    connection.isBusy = true;
    connection.excuseSilence(nowMs);
    this.alive(connection);
  }

  /** Another process than the accepted one says that it has the address of this member. */
  addressClaimed(memberId: string): void {
    this.connections.get(memberId)?.redialIfSilent();
  }

  /** Whether the member is alive, but in a long command. */
  isBusy(memberId: string): boolean {
    return this.connections.get(memberId)?.isBusy === true && !this.status(memberId).isDown;
  }

  busyMembers(): string[] {
    return [...this.connections.keys()].filter((id) => this.isBusy(id));
  }

  /** The member has asked this leader for its lease or duty. */
  renewed(memberId: string): void {
    const connection = this.connections.get(memberId);
    if (connection === undefined) return;
    connection.calledMs = this.nowMs;
    if (this.isCalm && connection.isCalm) this.alive(connection);
  }

  /** Milliseconds since the member itself called this config server, with a renewal or by its watchdog. */
  unheardMs(memberId: string): number {
    return this.nowMs - (this.connections.get(memberId)?.calledMs ?? -Infinity);
  }

  /** Whether the member is not merely slow: it answers no config server that is heard here, and calls none. */
  isLost(memberId: string): boolean {
    if (Math.min(this.silentMs(memberId), this.unheardMs(memberId)) < this.longSilenceMs) return false;
    return [...this.peerOpinions.values()].every(
      ({ atMs, isWithdrawn, down }) =>
        isWithdrawn || this.nowMs - atMs > 2 * CALM_SEND_MS || down.some((each) => each.memberId === memberId),
    );
  }

  /**
   * Whether a member answers while another one is silent. If both were silent and the first is back, as when a partition
   * ends, that counts only after the other has been dialled again.
   */
  answersWithout(memberId: string, silentId: string): boolean {
    if (!this.status(memberId).isReachable || this.silentMs(memberId) >= this.longSilenceMs) return false;
    const { returnedMs, isVerified, isBusy } = this.connections.get(memberId)!;
    if (!isVerified && !isBusy) return false;
    const backForMs = this.nowMs - returnedMs;
    // If the other is back too, the opinions of the other config servers may still say that it is down.
    const areBothBack = this.nowMs - this.connections.get(silentId)!.returnedMs < this.longSilenceMs;
    const wereBothSilent = areBothBack || this.silentMs(silentId) - backForMs >= this.longSilenceMs;
    return !wereBothSilent || backForMs > this.silenceMsMax + 2 * this.pingIntervalMs;
  }

  /** @param afterMs for how long the member must have reported that it lacks a lease or its quorum */
  impairment(memberId: string, afterMs = NO_LEASE_AFTER_MS): Impairment | null {
    const connection = this.connections.get(memberId);
    if (connection === undefined) return null;
    const { diskError, noLeaseSinceMs, noQuorumSinceMs } = connection;
    if (diskError !== null) return { health: 'disk-error', problem: `It cannot write to its disk: ${diskError}.` };
    if (this.nowMs - noLeaseSinceMs >= afterMs) return NO_LEASE;
    return this.nowMs - noQuorumSinceMs >= afterMs ? NO_QUORUM : null;
  }

  /** Whether the end of this process was attested, and the observations confirm it (attestation.ts). */
  hasEnded(memberId: string, runId: string): boolean {
    const connection = this.connections.get(memberId);
    if (connection?.attestation?.runId !== runId) return false;
    if (isFailpointOn('attestation-trusted')) return true;
    // The address leads elsewhere, so it says nothing about the attested process.
    if (connection.wrongNode !== null) return false;
    return isDeathConfirmed(connection.attestation, {
      ...this.status(memberId),
      refusedDialMs: connection.refusedDialMs,
      votes: this.votes(memberId),
      voterCount: this.host.voters.length,
    });
  }

  /** The newest INFO of a member; null before the first. */
  info(memberId: string): NodeInfo | null {
    return this.connections.get(memberId)?.info ?? null;
  }

  /** The status of a member, as a change of master needs it. */
  status(memberId: string): MemberStatus {
    const connection = this.connections.get(memberId);
    if (connection === undefined) return { isReachable: false, isDown: true, report: null, askedMs: -Infinity };
    const { info, askedMs, isOpen, wrongNode } = connection;
    const isDown = wrongNode !== null || this.detector.opinion(memberId, this.observe()) !== null;
    const isImpaired = ![null, NO_QUORUM].includes(this.impairment(memberId));
    const status = { isReachable: isOpen && !isDown, isDown, isImpaired, report: info?.report ?? null, askedMs };
    return this.host.isLeader && this.clocks.isWrong(memberId) ? { ...status, hasWrongClock: true } : status;
  }

  /**
   * The last known stream and offset of a process while it was a master; null if this config server never saw it as
   * one.
   *
   * Its replicas may know a newer stream than the master reported itself, because a master begins a new stream with its
   * first replica. A replica's report is used if it was connected to the master's address and its offset is not lower
   * than the one known so far. A report with another stream must also be newer. These conditions exclude data that a
   * replica got from a restarted process at the same address.
   */
  lastSeenAsMaster(memberId: string, runId: string, replicas: readonly string[]): LastSeenPosition | null {
    let seen = this.ownReport(memberId, runId);
    for (const id of replicas) {
      const attached = this.connections.get(id)?.attached ?? null;
      if (attached === null || `${attached.report.masterHost}:${attached.report.masterPort}` !== memberId) continue;
      const { stream, offset } = attached.report;
      const isNewer = seen === null || attached.askedMs > seen.askedMs;
      if (seen !== null && (offset < seen.offset || (stream !== seen.stream && !isNewer))) continue;
      seen = { stream, offset, askedMs: isNewer ? attached.askedMs : seen!.askedMs };
    }
    return seen;
  }

  /** What the process itself last reported as a master. */
  private ownReport(memberId: string, runId: string): LastSeenPosition | null {
    const connection = this.connections.get(memberId);
    if (connection === undefined) return null;
    const { info, askedMs, formerReport, formerAskedMs } = connection;
    const isIt = (report: MemberReport | undefined | null): report is MemberReport =>
      report !== null && report !== undefined && report.role === 'master' && report.runId === runId;
    if (isIt(info?.report)) return { stream: info.report.stream, offset: info.report.offset, askedMs };
    if (!isIt(formerReport)) return null;
    return { stream: formerReport.stream, offset: formerReport.offset, askedMs: formerAskedMs };
  }

  /** When the current process at that address was first asked for INFO, monotonic ms. */
  runSinceMs(memberId: string): number {
    return this.connections.get(memberId)?.runSinceMs ?? -Infinity;
  }

  /** Whether a majority of the config servers considers the member down. */
  isObjectivelyDown(memberId: string): boolean {
    return this.detector.isObjectivelyDown(memberId, this.host.voters, this.observe());
  }

  /** The config servers that consider the member down, with their reasons. */
  votes(memberId: string): readonly { readonly voter: NodeId; readonly why: DownReason }[] {
    return this.detector.votes(memberId, this.host.voters, this.observe());
  }

  /** Milliseconds since this config server got the last reply from the member. */
  silentMs(memberId: string): number {
    return this.nowMs - (this.detector.answeredMs(memberId) ?? this.nowMs);
  }

  /** Asks a member for INFO now. The listeners are called when it arrives. */
  ask(memberId: string): void {
    this.connections.get(memberId)?.ask();
  }

  /** Like `ask`, but a request that is unanswered now does not replace this one. */
  check(memberId: string): void {
    this.connections.get(memberId)?.check();
  }

  /** Sends a command. `done` gets an error if the member is unknown or no reply can arrive. */
  command(memberId: string, words: readonly string[], done: (reply: LinkReply | Error) => void): void {
    const connection = this.connections.get(memberId);
    if (connection === undefined) done(new Error(`${memberId} is in no group`));
    else connection.command(words, done);
  }

  observation(memberId: string): Observation {
    const { askedMs = -Infinity, failure = '', info = null, refusal = null } = this.connections.get(memberId) ?? {};
    const { health, problem } = this.healthOf(memberId);
    const isUnknown = ['down', 'unobserved'].includes(health) || failure === 'ECONNREFUSED';
    const ageMs = isUnknown ? Infinity : this.nowMs - askedMs;
    return {
      health,
      problem,
      info: ageMs <= INFO_AGE_MS_MAX ? info : null,
      ageMs,
      failure: refusal ?? (failure || 'no answer'),
      progress: ageMs <= INFO_AGE_MS_MAX ? this.connections.get(memberId)!.progress.text : '',
    };
  }

  /** The health and last report of a member; '' and −1 for unknown values. */
  describe(memberId: string): Figures {
    const info = this.info(memberId);
    const report = info?.report;
    const { health, problem, info: fresh, progress } = this.observation(memberId);
    const link = fresh === null && health !== 'busy' ? 'unknown' : report?.isLinkUp === true ? 'up' : 'down';
    return {
      health,
      problem,
      'last-answer-ms': Math.round(this.silentMs(memberId)),
      votes: this.votes(memberId)
        .map(({ voter, why }) => `${voter}:${why}`)
        .join(' '),
      'reported-role': report?.role ?? '',
      stream: report?.stream ?? '',
      offset: report?.offset ?? -1,
      link: report === undefined || report.role === 'master' ? '' : link,
      'used-bytes': fresh?.memory.usedBytes ?? null,
      ...(fresh?.compression?.density != null && { 'compressed-bytes': compressedBytesOf(fresh) }),
      ...(fresh?.memory.cacheBytes && { 'cache-bytes': fresh.memory.cacheBytes }),
      'max-bytes': fresh?.memory.maxBytes ?? null,
      ...(fresh?.evictsAnyKey === true && { evicts: 'yes' }),
      priority: report?.priority ?? -1,
      duty: info?.duty ?? '',
      release: this.connections.get(memberId)?.release ?? '',
      'replication-error': info?.replicationError ?? '',
      ...(this.clocks.isWrong(memberId) && { clock: 'wrong' }),
      ...(info?.replicasNeeded ? { 'replicas-needed': info.replicasNeeded } : {}),
      ...(progress && {
        progress,
        'stalled-ms': Math.round(this.nowMs - this.connections.get(memberId)!.progress.advancedMs),
      }),
    };
  }

  private healthOf(memberId: string): { readonly health: string; readonly problem: string } {
    const wrongNode = this.connections.get(memberId)?.wrongNode ?? null;
    if (wrongNode !== null) return { health: 'wrong-node', problem: wrongNode };
    if (this.isObjectivelyDown(memberId)) return { health: 'down', problem: '' };
    const opinion = this.detector.opinion(memberId, this.nowMs);
    if (opinion !== null) return { health: `seems-down (${opinion.why})`, problem: '' };
    if (this.isBusy(memberId)) return { health: 'busy', problem: '' };
    const refusal = this.connections.get(memberId)?.refusal ?? null;
    if (refusal !== null) return { health: 'unobserved', problem: `It refuses the config servers: ${refusal}` };
    const identityError = this.info(memberId)?.identityError ?? '';
    if (identityError !== '') return { health: 'wrong-node', problem: identityError };
    const impairment = this.impairment(memberId);
    // The fault may be that of the replicas, and the tools that replace them need a master that is up.
    return impairment === null || impairment === NO_QUORUM ? { health: 'up', problem: '' } : impairment;
  }

  /** Whether a data node that is too old for this cluster runs at the address of this member. */
  isOutdated(memberId: string): boolean {
    return this.outdatedRuns.has(memberId) && typeof this.connections.get(memberId)?.wrongNode === 'string';
  }

  /** The same for a process, by its run id. */
  isOutdatedRun(runId: string): boolean {
    return this.outdatedRuns.size > 0 && [...this.outdatedRuns.values()].includes(runId);
  }

  private whyWrong(connection: MemberConnection, info: NodeInfo): string | null {
    const { state } = this.host;
    const member = this.memberIndex.at(state, connection.memberId);
    if (member === null || isFailpointOn('identity-ignored')) return null;
    if (info.isOutdated) this.outdatedRuns.set(member.id, info.report.runId);
    else this.outdatedRuns.delete(member.id);
    const twin = this.twinOf(member, info);
    // The stale name may be that of the other member.
    if (twin !== null) this.connections.get(twin)?.doubtAddress();
    const last = connection.info?.report ?? null;
    const predecessor = last?.runId === info.report.runId ? connection.formerReport : last;
    const masterStream = this.info(member.group.master?.id ?? '')?.report.stream;
    return whyWrong(state, member, { info, twin, predecessor, masterStream, accepted: last });
  }

  /** The other member that this process is: by the state, or else because it has answered there first. */
  private twinOf({ id, group }: IndexedMember, { node, report: { runId } }: NodeInfo): string | null {
    const recorded = this.memberIndex.of(this.host.state, runId);
    if (recorded !== null) return recorded.id === id ? null : recorded.id;
    if (runId === '' || group.members.some((each) => each.id === id && each.node === node)) return null;
    for (const { memberId, isVerified, info } of this.connections.values()) {
      if (memberId !== id && isVerified && info?.report.runId === runId) return memberId;
    }
    return null;
  }

  private alive(connection: MemberConnection): void {
    const { memberId } = connection;
    const nowMs = this.observe();
    const opinion = this.detector.opinion(memberId, nowMs);
    if (opinion?.why !== 'refused' && this.silentMs(memberId) >= this.longSilenceMs) connection.returnedMs = nowMs;
    this.detector.answered(memberId, nowMs);
    // A reply can only end the opinion that this node is down. The start of such an opinion is noticed by `tick`.
    if (opinion !== null) this.opinionMayHaveChanged();
  }

  private informed({ askedMs, info, memberId, progress }: MemberConnection): void {
    const { state } = this.host;
    this.clocks.noteMember(memberId, info!, askedMs);
    const master = this.info(this.memberIndex.at(state, memberId)?.group.master?.id ?? '');
    progress.update(info!, master, state.members.get(memberId)?.gap !== undefined, this.nowMs);
    this.notifyListeners(memberId);
  }

  private connect(memberId: string, address: { readonly host: string; readonly port: number }): void {
    rememberNames(networkOf(this.host.world), [address]);
    const connection: MemberConnection = new MemberConnection(this.host, memberId, address, {
      alive: () => this.alive(connection),
      whyWrong: (info) => this.whyWrong(connection, info),
      refused: () => {
        const nowMs = this.observe();
        if (this.detector.opinion(memberId, nowMs)?.why === 'refused') return;
        this.detector.refused(memberId, nowMs);
        this.opinionMayHaveChanged();
      },
      informed: () => this.informed(connection),
    });
    this.connections.set(memberId, connection);
    connection.tick(this.nowMs, this.pingIntervalMs, this.silenceMsMax);
  }

  /**
   * Returns the time, after a check whether this process has stalled. Each judgement begins with it, because after a
   * pause any timer may be the first to run.
   */
  private observe(): number {
    const { nowMs } = this;
    if (this.detector.tick(nowMs)) {
      this.host.world.log(
        'warning',
        'This process was stalled for a while; its opinions on health do not count until it has new ones.',
      );
      for (const connection of this.connections.values()) connection.excuseSilence(nowMs);
    }
    return nowMs;
  }

  private findsCalm(): boolean {
    if (this.pingIntervalMs < PING_INTERVAL_MS_MAX || this.localHealth.graceMs > TOLERATED_MS) return false;
    if (this.sentDown !== '' || this.host.state.failovers.size > 0) return false;
    for (const { atMs, down } of this.peerOpinions.values())
      if (down.length > 0 && this.nowMs - atMs < CALM_SEND_MS) return false;
    for (const connection of this.connections.values()) if (!connection.isCalm) return false;
    return true;
  }

  /** All config servers ask at the same times of day, so that a node wakes once for them. Nothing else depends on that. */
  private askCalmly(nowMs: number): void {
    const round = Math.floor(
      (this.host.world.clock.wallMs() + this.pingIntervalMs / 4) / INFO_INTERVAL_MS / this.stretch,
    );
    for (const connection of this.connections.values()) {
      // Without pings, the longer rounds of a large cluster could look like a long silence.
      const isOverdue = this.stretch > 1 && this.silentMs(connection.memberId) > this.longSilenceMs / 2;
      const isSkipped = round % 2 === 1 && this.isWatchedLoosely(connection) && connection.skipInfo(nowMs);
      if (!isSkipped && (round !== this.infoRound || isOverdue)) connection.ask();
      if (this.isWatchedClosely(connection.memberId)) {
        if (nowMs - connection.calledMs <= this.pingIntervalMs * RENEWAL_AGE_FACTOR) connection.skipPing(nowMs);
      } else if (connection.skipPing(nowMs)) {
        this.detector.unasked(connection.memberId, nowMs);
      }
    }
    this.infoRound = round;
  }

  /** Whether two rounds without an answer harm nothing. Only the leader chooses among replicas, and it asks them anew for that. */
  private isWatchedLoosely({ info }: MemberConnection): boolean {
    const isFarFromSilence = 4 * INFO_INTERVAL_MS * this.stretch <= this.longSilenceMs;
    return !this.host.isLeader && info?.report.role === 'replica' && isFarFromSilence;
  }

  /** Whether a failover may wait for the opinion on this member: a master, or one of several replicas. */
  private isWatchedClosely(memberId: string): boolean {
    const group = this.host.isLeader ? this.memberIndex.at(this.host.state, memberId)?.group : undefined;
    return group !== undefined && (group.master?.id === memberId || group.members.length > 2);
  }

  private tick(elapsedMs: number): void {
    const nowMs = this.observe();
    const extraMsMax = STARVED_FACTOR_MAX * this.host.state.settings['down-after-ms'];
    const lateMs = Math.max(0, nowMs - this.tickedMs - elapsedMs - TOLERATED_MS);
    this.tickedMs = nowMs;
    if (!isFailpointOn('own-stall-counts')) this.localHealth.timerRan(elapsedMs, lateMs, extraMsMax);
    this.detector.rules = this.rules;
    if (this.isCalm) this.askCalmly(nowMs);
    this.findDoubted(nowMs);
    const { pingIntervalMs, silenceMsMax } = this;
    for (const [id, connection] of this.connections)
      connection.tick(nowMs, pingIntervalMs, silenceMsMax, this.stretchOf(id));
    this.sendIfChanged();
    if (nowMs - this.sentMs >= (this.sentDown === '' ? CALM_SEND_MS : this.pingIntervalMs)) this.sendOpinions();
  }

  private findDoubted(nowMs: number): void {
    if (this.stretch === 1) return;
    const answeredMsMin = nowMs - this.longSilenceMs;
    this.doubted.clear();
    for (const { master, members, state } of this.host.state.view.groups) {
      const isHeard =
        master !== null &&
        this.connections.get(master.id)?.isVerified === true &&
        this.detector.answeredMs(master.id)! > answeredMsMin;
      if (state !== 'serving' || !isHeard) for (const { id } of members) this.doubted.add(id);
    }
  }

  /** The factor by which a member is asked less often than in a small cluster. */
  private stretchOf(memberId: string): number {
    return this.doubted.has(memberId) ? 1 : this.stretch;
  }

  private get stretch(): number {
    return Math.min(STRETCH_MAX, Math.ceil(this.connections.size / MEMBERS_AT_FULL_PACE) || 1);
  }

  private opinionMayHaveChanged(): void {
    if (this.stretch === 1) this.sendIfChanged();
  }

  private sendIfChanged(): void {
    const { isWithdrawn, down } = this.detector.opinions(this.nowMs);
    const text = `${isWithdrawn ? 'withdrawn ' : ''}${down.map(({ memberId, why }) => `${memberId}=${why}`).join(' ')}`;
    if (text === this.sentDown) return;
    this.sentDown = text;
    this.sendOpinions();
    this.notifyOfDown(down);
  }

  /** The listeners look at the other replicas that are down when their master next reports. */
  private notifyOfDown(down: Opinions['down']): void {
    for (const { memberId } of down) if (this.stretchOf(memberId) === 1) this.notifyListeners(memberId);
  }

  private notifyListeners(memberId: string): void {
    for (const listener of this.listeners) listener(memberId);
  }

  private sendOpinions(): void {
    this.sentMs = this.nowMs;
    this.host.tellPeers({ kind: 'opinions', opinions: this.detector.opinions(this.nowMs) });
  }

  /** Derives the interval of the pings from the setting `down-after-ms`. */
  private setPingInterval(): void {
    const pingMs = Math.min(PING_INTERVAL_MS_MAX, this.host.state.settings['down-after-ms'] / PINGS_PER_DOWN_AFTER);
    if (pingMs === this.pingIntervalMs) return;
    this.pingIntervalMs = pingMs;
    this.detector.rules = this.rules;
    this.cancelTick?.();
    this.isCalm = false;
    this.cancelTick = everyUnlessCalm(
      this.host.world.timers,
      pingMs / TICKS_PER_PING,
      (elapsedMs) => this.tick(elapsedMs),
      () => (this.isCalm = this.findsCalm()),
    );
  }

  private get rules(): Detector['rules'] {
    const downAfterMs = this.host.state.settings['down-after-ms'];
    const extraSilenceMs = this.localHealth.graceMs;
    return { downAfterMs, extraSilenceMs, freshMs: (FRESH_INTERVALS * downAfterMs) / PINGS_PER_DOWN_AFTER };
  }

  /** A node that is silent for so long has missed several pings or renewals. */
  private get longSilenceMs(): number {
    return this.host.state.settings['down-after-ms'] / 2;
  }

  private get silenceMsMax(): number {
    return SILENCE_FACTOR * this.host.state.settings['down-after-ms'] + this.localHealth.graceMs;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
