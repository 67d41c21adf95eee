/**
 * MemberReport: the part of a data node's state on which a change of master depends.
 *
 * A *stream* is the sequence of writes of one master, named by its replication ID. An offset is a position in a
 * stream, in bytes. A node that becomes a master begins a stream of its own, and remembers at which offset it left
 * the former one. So two nodes can be compared only if their positions are in the same stream.
 */
import type { Candidate } from './choose';
import { isBefore, type ReplicationHistory } from './replication-history';

export interface MemberReport {
  /** Identifies the run of its process. */
  readonly runId: string;
  readonly role: 'master' | 'replica';
  /** The replication id that it writes or follows (`master_replid`). */
  readonly stream: string;
  /** How many bytes of the stream it has applied. */
  readonly offset: number;
  /**
   * The stream that it had before this one (`master_replid2`), and how many bytes of that are in its data; '' and −1
   * for none.
   */
  readonly formerStream: string;
  readonly formerOffset: number;
  /** 0: never promoted. Else the lowest priority is promoted first. */
  readonly priority: number;
  /** The address of its master; '' and 0 for a master. */
  readonly masterHost: string;
  readonly masterPort: number;
  /** It is connected to its master. */
  readonly isLinkUp: boolean;
  /** For how many whole seconds (rounded down) it has been disconnected; 0 if connected, −1 if it never was. */
  readonly linkDownSeconds: number;
  /** It is receiving a snapshot from its master: its data are incomplete. */
  readonly isSyncing: boolean;
  readonly isLoading: boolean;
  /** A cache-server that was started and has not been assigned a role yet. It has the data of its files. */
  readonly isPending: boolean;
  /** It has at least one key. */
  readonly hasKeys: boolean;
  /** A master has acknowledged no write beyond this offset. Without it, that is `offset`. */
  readonly acknowledgedOffset?: number;
  /** A replica has found its master at work since it lost its link, and so may lack any number of writes. */
  readonly isLeftBehind?: boolean;
  /** The earlier processes whose data it has loaded completely, because they stopped cleanly. */
  readonly cleanRunIds?: readonly string[];
  /** An earlier process has ended in this boot, and it has all that this one has acknowledged or confirmed. @internal */
  readonly keptRunId?: string;
  /** A stock server has an append-only file, from which it loads recent data but no position. */
  readonly hasUnpositionedLog?: boolean;
}

/**
 * A stock Redis server reports this offset or a lower one if it never had data of a stream, or lost them when a full
 * sync began.
 */
export const OFFSET_OF_NOTHING = 1;

/** A position in a stream, in bytes. */
export interface Position {
  readonly stream: string;
  readonly offset: number;
}

/**
 * Returns the position of a member's data in the stream of the group's former master. A replica reports that position
 * itself, and so does a node that waits for its role. For a node that was promoted, or restarted as a master from its
 * files, it is the point at which it left that stream.
 * @param history with it, a deposed master that has not followed its successor yet is recognised. It is still in its own stream
 */
export function positionOf(report: MemberReport, history: ReplicationHistory = []): Position {
  const isDeposed = isBefore(history, report.stream, history.at(-1)?.stream ?? '');
  if (report.role === 'replica' || report.isPending || isDeposed)
    return { stream: report.stream, offset: report.offset };
  return { stream: report.formerStream, offset: report.formerOffset };
}

/**
 * What an observer knows about a member. A report shows the state at the time of the question or later, never an
 * earlier state. So everything that is concluded from it applies to the time when the question was asked (`askedMs`).
 */
export interface MemberStatus {
  /** It is not subjectively down, and there is a connection to it. */
  readonly isReachable: boolean;
  readonly isDown: boolean;
  /** It gets no lease or its disk fails, so it could not take writes as a master. */
  readonly isImpaired?: boolean;
  /** Its time of day differs from that of most machines. */
  readonly hasWrongClock?: boolean;
  /** Its master has gone on without it, and it has not caught up since. */
  readonly isOutOfSync?: boolean;
  /** It is known to have got no acknowledged write beyond this position. */
  readonly hasAtMost?: Position | null;
  /** A majority finds that its process has ended. */
  readonly isGone?: boolean;
  /** It keeps no files, so its data end with its process. */
  readonly isVolatile?: boolean;
  /** It is a master that keeps files, and its new process has none of them. @internal */
  readonly isBlank?: boolean;
  /** Its process is one of the recorded confirmers of its master, or may be one if the record is missing. @internal */
  readonly isConfirmer?: boolean;
  /** Milliseconds since its last reply. */
  readonly silentMs?: number;
  /** Its newest report and when that was requested; null and −Infinity for none. */
  readonly report: MemberReport | null;
  readonly askedMs: number;
}

/** A position, and when it was requested. */
export interface LastSeenPosition extends Position {
  readonly askedMs: number;
}

/** Whether the report shows the state at `sinceMs` or later. */
export function isNewerThan({ report, askedMs }: MemberStatus, sinceMs: number): boolean {
  return report !== null && askedMs >= sinceMs;
}

/**
 * Returns the candidate for a member that has reported.
 * @param formerMaster `host:port`
 * @param lastSeen the last known position of the former master; null if unknown
 */
export function candidateOf(
  memberId: string,
  { report, isReachable, isImpaired = false, hasWrongClock, askedMs }: MemberStatus,
  formerMaster: string,
  lastSeen: LastSeenPosition | null,
  history: ReplicationHistory = [],
): Candidate {
  const { runId, priority, isLoading, isSyncing, isPending, role, masterHost, masterPort } = report!;
  const followsFormerMaster = `${masterHost}:${masterPort}` === formerMaster;
  return {
    memberId,
    isHealthy: isReachable && !isLoading && !isSyncing,
    isImpaired,
    ...(hasWrongClock === true && { hasWrongClock }),
    isRestarted: isPending || (role === 'replica' && report!.linkDownSeconds < 0),
    priority,
    ...positionOf(report!, history),
    runId,
    isFollower: followsFormerMaster && lastSeen !== null && connectedUntilMs(report!, askedMs) >= lastSeen.askedMs,
    isPromoted: role === 'master' && !isPending,
  };
}

/**
 * Returns until when the replica was connected to its master. Exact to about one second, because the report has whole
 * seconds.
 */
export function connectedUntilMs({ isLinkUp, linkDownSeconds }: MemberReport, askedMs: number): number {
  if (isLinkUp) return askedMs;
  return linkDownSeconds < 0 ? -Infinity : askedMs - 1000 * linkDownSeconds;
}
