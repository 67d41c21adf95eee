/**
 * Decides which replicas are in sync, and so may replace their master without waiting for anybody.
 *
 * A replica is *apart* while it is stopped, has no link, gets a full synchronisation or makes no progress. That alone
 * means nothing, because all replicas are apart when their master dies. It is out of sync once the master answers a
 * *later* question. The master's position in that answer is its *goal*, and it is in sync again when it has reached that.
 * A replica that lags but makes progress is never apart.
 *
 * Each config server keeps a track of each replica in memory, and the leader records the changes in the state. The state
 * outlives the config servers. The track covers the moment between a change and its record, in both directions.
 */
import type { MemberEvidence } from './evidence';
import { connectedUntilMs, positionOf, type LastSeenPosition, type MemberStatus, type Position } from './report';

/** What the state records of a member that is out of sync. */
export interface SyncGap {
  /** The master's position when it was seen without this member. A new process has none at first, and needs only its link. */
  readonly goal?: Position;
  /** The member has been away since then, so it has nothing beyond the goal. */
  readonly isAway?: true;
}

export interface SyncTrack {
  /** The offset of the replica, and since when it has stayed there although the master had more; else Infinity. */
  readonly offset: number;
  readonly stalledSinceMs: number;
  /** Since when it is apart; else Infinity. */
  readonly apartSinceMs: number;
  /** Null while it is in sync. `runId` names the process that had last answered for the replica. */
  readonly goal: (LastSeenPosition & { readonly runId: string }) | null;
  /** Whether that process took its link for working while it was apart, as a frozen one does. */
  readonly wasUnaware: boolean;
  /** When the master was first found to hear a replica more than is seen here; Infinity if it does not. */
  readonly unseenSinceMs: number;
}

export const NEW_TRACK: SyncTrack = {
  offset: -1,
  stalledSinceMs: Infinity,
  apartSinceMs: Infinity,
  goal: null,
  wasUnaware: false,
  unseenSinceMs: Infinity,
};

/** The last report of a master at work. Its offset is that of the last write that it may have acknowledged. */
export interface MasterSighting extends LastSeenPosition {
  /** Whether it hears any replica, and whether it hears more of them than this config server does. */
  readonly hearsAny: boolean;
  readonly hearsUnseen: boolean;
  /** It is about to stop, and will send no more after that. */
  readonly isStopping: boolean;
}

export interface SyncObservation {
  readonly replica: MemberEvidence;
  readonly master: MasterSighting;
  readonly recorded: SyncGap | null;
  readonly nowMs: number;
  /** How long a replica may make no progress. */
  readonly stallMsMax: number;
}

/** Reports give the age of a lost link in whole seconds. */
const LINK_AGE_ERROR_MS = 1000;
const UNLINKED_FACTOR_MAX = 10;
/**
 * A replica that catches up from its master's disk can reach its goal and still lack gigabytes. So the goal moves on while
 * the lag exceeds this, which is the default output limit of a replica.
 */
const RETURN_LAG_BYTES_MAX = 256 * 1024 * 1024;

/** Must be called for each new report of the replica or its master. */
export function nextTrack(track: SyncTrack, observation: SyncObservation): SyncTrack {
  const { master, nowMs, recorded, replica, stallMsMax } = observation;
  const { offset = -1, runId = '', isLinkUp = false } = replica.report ?? {};
  const isStill = offset === track.offset && offset < master.offset;
  const stalledSinceMs = isStill ? Math.min(track.stalledSinceMs, nowMs) : Infinity;
  const isApart = !isLinked(observation) || replica.askedMs - stalledSinceMs >= stallMsMax;
  const apartSinceMs = isApart ? Math.min(track.apartSinceMs, nowMs) : Infinity;
  const unseenSinceMs = master.hearsUnseen ? Math.min(track.unseenSinceMs, master.askedMs) : Infinity;
  const next = { ...track, offset, stalledSinceMs, apartSinceMs, unseenSinceMs };
  const goal = { stream: master.stream, offset: master.offset, askedMs: master.askedMs, runId };
  if (master.askedMs === track.goal?.askedMs) return next;
  // The replica may have connected since its last report, and then the master's last writes are on their way to it.
  const mayHaveLinked = unseenSinceMs === master.askedMs;
  // One that only the config servers miss may be right about its link. Its offset will show that.
  const wasUnaware = isLinkUp && (replica.isReachable || !master.hearsUnseen);
  if (master.askedMs > apartSinceMs && !mayHaveLinked) return { ...next, goal, wasUnaware };
  if (master.isStopping || (recorded?.goal && track.goal === null)) return { ...next, goal };
  if (isApart) return next;
  if (track.goal !== null && master.offset - offset > RETURN_LAG_BYTES_MAX) return { ...next, goal };
  return { ...next, wasUnaware: false, goal: recorded === null && reaches(replica, track.goal) ? null : track.goal };
}

/** What the state should record now. It is `recorded` itself if that is still right. */
export function gapOf(track: SyncTrack, observation: SyncObservation): SyncGap | null {
  const { master, recorded, replica, stallMsMax } = observation;
  const goal = track.goal && { stream: track.goal.stream, offset: track.goal.offset };
  const hasCaughtUp = reaches(replica, goal) && reaches(replica, recorded?.goal ?? null);
  const isFollowing = replica.isReachable && replica.isAccepted && track.apartSinceMs === Infinity && !track.wasUnaware;
  if (isFollowing && hasCaughtUp) return null;
  if (goal === null) return recorded;
  const apartMs = track.goal!.askedMs - track.apartSinceMs;
  if (isAway(observation) && apartMs > 0) return recorded?.isAway ? recorded : { goal, isAway: true };
  if (recorded?.goal) return recorded.isAway && (replica.isReachable || master.hearsUnseen) ? { goal } : recorded;
  // A replica that reconnects at once, as after each change of master, is worth no entry in the log.
  return !hasCaughtUp || apartMs >= stallMsMax ? { goal } : recorded;
}

/** Whether the replica may lack more than the writes that were on their way when its master was lost. */
export function isOutOfSync(status: MemberStatus, { goal, wasUnaware }: SyncTrack, recorded: SyncGap | null): boolean {
  const { askedMs, report } = status;
  if (goal === null || report === null)
    return recorded !== null && (recorded.goal !== undefined || report?.role !== 'replica');
  const isSameRun = report.runId === goal.runId;
  // A former leader may have promoted it already, and then it says nothing about its link.
  const wasLinked =
    report.role === 'master' ? isSameRun : connectedUntilMs(report, askedMs) + LINK_AGE_ERROR_MS >= goal.askedMs;
  return !wasLinked || (wasUnaware && isSameRun) || !reaches(status, goal) || !reaches(status, recorded?.goal ?? null);
}

/**
 * Sentinel's rule, for a replica that cannot say whether its master went on without it: it lost its link long before the
 * master was missed. This also works if no config server ran at that time.
 */
export function wasUnlinkedLong({ report }: MemberStatus, masterSilentMs: number, downAfterMs: number): boolean {
  if (report === null || report.isLeftBehind !== undefined) return false;
  return 1000 * report.linkDownSeconds > masterSilentMs + UNLINKED_FACTOR_MAX * downAfterMs;
}

function isAway({ master, replica }: SyncObservation): boolean {
  return !replica.isReachable && replica.isObjectivelyDown && !master.hearsUnseen;
}

function isLinked({ master, replica }: SyncObservation): boolean {
  const { isReachable, report } = replica;
  if (!master.hearsAny) return false;
  if (!isReachable || report === null) return !replica.isObjectivelyDown;
  return report.isLinkUp && !report.isSyncing && report.stream === master.stream;
}

/** A position in another stream is no obstacle here, because only a replica in the newest stream counts (copies.ts). */
function reaches({ report }: MemberStatus, goal: Position | null): boolean {
  if (goal === null || report === null) return goal === null;
  const { offset, stream } = positionOf(report);
  return stream !== goal.stream || offset >= goal.offset;
}
