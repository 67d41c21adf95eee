/**
 * GroupWatch: turns the state and the observations of the monitor into the evidence on a group (failover/evidence.ts).
 *
 * It also tracks which replicas are in sync (failover/in-sync.ts). Every config server does that, so that a new leader
 * knows the last moments of a master. The leader records in the state what must outlive the config servers.
 */
import { isFailpointOn } from '../../../base';
import {
  gapOf,
  holdsData,
  isOutOfSync,
  NEW_TRACK,
  nextTrack,
  OFFSET_OF_NOTHING,
  promisedOffset,
  wasUnlinkedLong,
  type GroupEvidence,
  type MasterSighting,
  type MemberEvidence,
  type SyncGap,
  type SyncTrack,
} from '../../../failover';
import { isCacheServer, type Group } from '../../../slots';
import type { ControlHost, ControlPart } from '../control-host';
import { floorOf } from '../moves/records';
import { lostRunIdOf } from '../state/records';
import { statusInGroup } from './added-replica';
import type { Monitor } from './monitor';

/** An older report or renewal says nothing about the present. */
const FRESH_MS = 1000;
/** Replicas acknowledge once a second, and their lag is given in whole seconds. */
const STALL_MS_MIN = 3000;
const ASK_FOR_SAVE_MS = 10_000;

/** What is kept in memory about a member. */
interface Watched {
  track: SyncTrack;
  /** The master's process to which the track refers. */
  masterRunId: string;
  isNoting: boolean;
  /** Whether a server whose INFO does not tell has save points; null if unknown. */
  hasSavePoints: boolean | null;
  saveAskedMs: number;
}

export class GroupWatch implements ControlPart {
  private readonly watched = new Map<string, Watched>();

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
  ) {
    monitor.listeners.push((memberId) => this.memberChanged(memberId));
  }

  stop(): void {
    this.watched.clear();
  }

  stateChanged(): void {
    for (const id of this.watched.keys()) if (!this.host.state.members.has(id)) this.watched.delete(id);
  }

  /** The group must have a master. */
  evidenceOf(group: Group): GroupEvidence {
    const { monitor } = this;
    const { state } = this.host;
    const { id } = group.master!;
    const masterRunId = this.masterRunIdOf(group);
    const others = group.members.map((member) => member.id).filter((each) => each !== id);
    return {
      nowMs: this.nowMs,
      master: this.memberOf(group, id),
      masterRunId,
      replicas: others.map((each) => this.memberOf(group, each)),
      lineage: state.lineages.get(group.id) ?? [],
      floor: floorOf(state, group.id),
      lastSeen: monitor.lastSeenAsMaster(id, masterRunId, others),
      writeQuorum: this.settingsOf(id).writeQuorum,
      confirmers: state.members.get(id)!.confirmers ?? null,
      lagLimitBytes: state.settings['lag-limit-bytes'],
      hasGroupLeases: group.engine === 'slotcache',
      usesGroupLease: monitor.info(id)?.leaseSource === 'group',
      isSelfFencing: isCacheServer(group.master!),
      hasEnded: monitor.hasEnded(id, masterRunId),
      isPaused: state.isPaused(group.id),
      unwritableAfterMs: state.settings['unwritable-after-ms'],
      waitLimitMs: state.settings['failover-wait-ms'],
    };
  }

  /** Whether the accepted master answers and has no trouble. Then no rule needs the evidence, which saves gathering it. */
  isCalm(group: Group): boolean {
    const { monitor } = this;
    const { id } = group.master!;
    const isAccepted = monitor.info(id)?.report.runId === this.masterRunIdOf(group);
    return isAccepted && !monitor.isObjectivelyDown(id) && monitor.impairment(id, 0) === null;
  }

  private memberOf(group: Group, id: string): MemberEvidence {
    const { host, monitor } = this;
    const { gap = null, runId, unconfirmedSince } = host.state.members.get(id)!;
    const status = statusInGroup(host.state, monitor, group.id, id);
    const { askedMs, isDown, isReachable, report } = status;
    const { track } = this.watchedOf(group, id);
    const refusals = monitor.votes(id).filter(({ why }) => why === 'refused').length;
    const isAccepted = report?.runId === runId;
    // A process that was apart at its goal, and has never had a link, has got nothing since. Nor has its predecessor.
    const hasNeverLinked = isReachable && report?.linkDownSeconds === -1 && report.runId === track.goal?.runId;
    return {
      id,
      isReachable,
      isDown,
      report,
      askedMs,
      isImpaired: status.isImpaired === true,
      hasWrongClock: status.hasWrongClock === true,
      isOutOfSync:
        isOutOfSync(status, track, gap ?? (isAccepted || runId === '' ? null : {})) ||
        wasUnlinkedLong(status, monitor.silentMs(group.master!.id), host.state.settings['down-after-ms']),
      hasAtMost:
        hasNeverLinked && track.goal!.askedMs > track.apartSinceMs ? track.goal : gap?.isAway ? gap.goal! : null,
      isGone: !isReachable && 2 * refusals > host.voters.length,
      isVolatile: this.settingsOf(id).isVolatile,
      isBlank: id === group.master!.id && !isAccepted && this.isBlank(group),
      isConfirmer: this.mayHaveConfirmed(group, id),
      silentMs: monitor.silentMs(id),
      isAccepted,
      runSinceMs: monitor.runSinceMs(id),
      isObjectivelyDown: monitor.isObjectivelyDown(id),
      isRefusing: refusals > 0,
      isResponsive: isReachable && this.nowMs - askedMs <= FRESH_MS && !monitor.isBusy(id),
      reachesLeader: group.engine === 'redis' || monitor.unheardMs(id) <= FRESH_MS,
      trouble: monitor.impairment(id, 0)?.health ?? null,
      isConfirmed: unconfirmedSince === undefined || isFailpointOn('unconfirmed-member-fences'),
      answersWithoutMaster: monitor.answersWithout(id, group.master!.id),
      fencedEpoch: monitor.info(id)?.fencedEpoch ?? -1,
    };
  }

  /** Whether the new process of a master lacks the files of the accepted one. Without a log, it may never have saved any. */
  private isBlank(group: Group): boolean {
    const { host, monitor } = this;
    const { id, node } = group.master!;
    const { isVolatile, runId } = host.state.members.get(id)!;
    const info = monitor.info(id);
    if (isVolatile || ['', lostRunIdOf(id)].includes(runId) || host.state.view.slotsOf(group.id).length === 0)
      return false;
    if (info?.hasAutoQuorum !== true || !info.keepsFiles || info.report.isLoading || holdsData(info.report))
      return false;
    const hadData = (monitor.lastSeenAsMaster(id, runId, [])?.offset ?? 0) > OFFSET_OF_NOTHING;
    return (node ?? info.node) !== info.node || (info.hasLog === true && hadData);
  }

  /** A recovery loses the record of the confirmers. Until the master renews it, each replica that was found may be one. */
  private mayHaveConfirmed(group: Group, id: string): boolean {
    const { host, monitor } = this;
    const { runId } = host.state.members.get(id)!;
    const { confirmers } = host.state.members.get(group.master!.id)!;
    if (confirmers !== undefined) return confirmers.runIds.includes(runId);
    if (['', lostRunIdOf(id)].includes(runId) || monitor.info(id)?.report.priority === 0) return false;
    const infos = group.members.flatMap((member) => monitor.info(member.id) ?? []);
    return infos.length > 0 && infos.every((info) => info.hasAutoQuorum);
  }

  /** The settings of the accepted process: as it has last reported them here, or else as they are recorded. */
  private settingsOf(id: string): { readonly isVolatile: boolean; readonly writeQuorum: number } {
    const { isVolatile = false, runId, writeQuorum = 0 } = this.host.state.members.get(id)!;
    const info = this.monitor.info(id);
    if (info?.report.runId !== runId) return { isVolatile, writeQuorum };
    const keepsFiles = info.keepsFiles ?? this.watched.get(id)?.hasSavePoints ?? !isVolatile;
    return { isVolatile: !keepsFiles, writeQuorum: info.writeQuorum ?? 0 };
  }

  private watchedOf(group: Group, id: string): Watched {
    const masterRunId = this.masterRunIdOf(group);
    let watched = this.watched.get(id);
    if (watched?.masterRunId !== masterRunId) {
      watched = { track: NEW_TRACK, masterRunId, isNoting: false, hasSavePoints: null, saveAskedMs: -Infinity };
      this.watched.set(id, watched);
    }
    return watched;
  }

  private memberChanged(memberId: string): void {
    const { state } = this.host;
    const group = this.monitor.memberIndex.at(state, memberId)?.group;
    if (group?.state !== 'serving') return;
    const masterId = group.master!.id;
    const stallMsMax = Math.max(STALL_MS_MIN, state.settings['down-after-ms']);
    const master = this.sightingOf(group, stallMsMax);
    if (master === null) return;
    if (memberId === masterId) this.note(group, masterId, null);
    for (const { id } of group.members) {
      if (id === masterId || (memberId !== masterId && memberId !== id)) continue;
      const watched = this.watchedOf(group, id);
      const recorded = state.members.get(id)!.gap ?? null;
      const observation = { replica: this.memberOf(group, id), master, recorded, nowMs: this.nowMs, stallMsMax };
      watched.track = nextTrack(watched.track, observation);
      this.note(group, id, gapOf(watched.track, observation));
    }
  }

  /** Returns null unless the accepted process was last seen at work. */
  private sightingOf(group: Group, stallMsMax: number): MasterSighting | null {
    const { monitor } = this;
    const info = monitor.info(group.master!.id);
    if (info?.report.runId !== this.masterRunIdOf(group)) return null;
    const { isPending, role, stream } = info.report;
    if (role !== 'master' || isPending) return null;
    const heard = info.replicaLags?.filter((seconds) => 1000 * seconds < stallMsMax).length ?? Infinity;
    const seen = group.members.filter(({ id }) => monitor.info(id)?.report.isLinkUp && monitor.status(id).isReachable);
    return {
      stream,
      offset: promisedOffset(info.report, floorOf(this.host.state, group.id)),
      askedMs: monitor.status(group.master!.id).askedMs,
      hearsAny: heard > 0,
      hearsUnseen: heard > seen.length,
      isStopping: info.isStopping === true,
    };
  }

  /** Proposes to record what has changed about a member. */
  private note(group: Group, memberId: string, gap: SyncGap | null): void {
    const { host } = this;
    const watched = this.watchedOf(group, memberId);
    if (!host.isLeader || watched.isNoting) return;
    this.askForSavePoints(memberId, watched);
    const record = host.state.members.get(memberId)!;
    const { gap: recorded = null, isVolatile = false, runId, writeQuorum = 0 } = record;
    const info = this.monitor.info(memberId);
    const { announcement } = info?.report.runId === runId ? info : record;
    const settings = this.settingsOf(memberId);
    const isSame = gap === recorded && settings.isVolatile === isVolatile && settings.writeQuorum === writeQuorum;
    if (isSame && announcement === record.announcement) return;
    watched.isNoting = true;
    const command = {
      does: 'note-member',
      group: group.id,
      epoch: group.epoch,
      memberId,
      runId,
      gap,
      ...settings,
      ...(announcement !== undefined && { announcement }),
    } as const;
    host.propose(command, 'reconciler', () => (watched.isNoting = false));
  }

  private askForSavePoints(memberId: string, watched: Watched): void {
    if (this.monitor.info(memberId)?.keepsFiles !== null || this.nowMs - watched.saveAskedMs < ASK_FOR_SAVE_MS) return;
    watched.saveAskedMs = this.nowMs;
    this.monitor.command(memberId, ['CONFIG', 'GET', 'save'], (reply) => {
      if (Array.isArray(reply)) watched.hasSavePoints = reply[1] !== '';
    });
  }

  private masterRunIdOf({ master }: Group): string {
    return this.host.state.members.get(master!.id)!.runId;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
