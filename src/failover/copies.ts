/**
 * Copies: the data that the members of a group have now, in one order from the newest to the oldest.
 *
 * Offsets can be compared only within a stream. But a member in a later stream has all that the group kept of the earlier
 * ones. So copies are ordered by their *generation*, which is the place of their stream in the group's history, and then
 * by offset. A stream that was not recorded is the newest one if the master or a replica that followed it to its end has
 * it. Any other such stream may be that of a deposed master, and ranks below the last recorded one.
 */
import { isFailpointOn } from '../base';
import { isWithinLagLimit, type Candidate } from './choose';
import type { DataEvidence, NamedStatus } from './evidence';
import { isBelowFloor } from './floor';
import { candidateOf, isNewerThan, OFFSET_OF_NOTHING, positionOf, type MemberReport, type Position } from './report';

export interface Copy extends Candidate {
  readonly generation: number;
  /** A replica lacks at most the writes that were on their way to it. The master lacks nothing. */
  readonly isInSync: boolean;
  /** See `MemberReport.keptRunId`. */
  readonly keptRunId?: string | undefined;
}

/** The generations of copies that have no place in the history. */
const UNRELATED = -1;
const EMPTY = -2;

export class Copies {
  /** The copies of the members that have answered, newest first. */
  readonly all: readonly Copy[];
  /** That of the process at the master's address; null if it has not answered. */
  readonly master: Copy | null;
  /** The members that have not answered, or are still loading. */
  readonly absent: readonly NamedStatus[];
  /** The index is the generation. */
  private readonly streams: string[];

  /** @param sinceMs reports that were requested earlier do not count */
  constructor(
    private readonly group: DataEvidence,
    sinceMs: number,
  ) {
    const { lastSeen, lineage, master, replicas } = group;
    const members = [...replicas, master];
    const present = members.filter((each) => each.isReachable && isNewerThan(each, sinceMs) && !each.report!.isLoading);
    const candidates = present.map((member) => this.candidateOf(member));
    this.absent = members.filter((member) => !present.includes(member));
    this.streams = lineage.map(({ stream }) => stream);
    if (lastSeen !== null && !this.streams.includes(lastSeen.stream)) this.streams.push(lastSeen.stream);
    const unrecorded = this.unrecordedStream(candidates);
    if (unrecorded !== null) this.streams.push(unrecorded);
    const copies = present.flatMap((member, i) => (member === master ? [] : this.ofReplica(member, candidates[i])));
    this.master = present.includes(master) ? this.ofMaster(candidates.at(-1)!, copies) : null;
    this.all = [...copies, ...(this.master === null ? [] : [this.master])].sort((a, b) => compareCopies(b, a));
  }

  /** Whether a copy has all that the group has kept up to this position. */
  reaches(copy: Copy, { stream, offset }: Position): boolean {
    if (copy.stream === stream) return copy.offset >= offset;
    const generation = this.streams.indexOf(stream);
    return generation >= 0 && copy.generation > generation;
  }

  private candidateOf(member: NamedStatus): Candidate {
    const { lastSeen, lineage, master, masterRunId } = this.group;
    const { offset, runId, stream } = member.report!;
    const candidate = candidateOf(member.id, member, master.id, lastSeen, lineage);
    if (member === master) return runId === masterRunId ? { ...candidate, stream, offset } : candidate;
    // A stock master feeds replicas right after its restart. They then have its files, and no more.
    const report = master.isReachable ? master.report : null;
    const isRefilled = report?.role === 'master' && !report.isPending && ![report.runId, ''].includes(masterRunId);
    return isRefilled && stream === report.stream
      ? { ...candidate, ...positionOf(report), isRestarted: true }
      : candidate;
  }

  /** The stream that the master began after it was last seen; null if none is known. Offsets continue in a new stream. */
  private unrecordedStream(candidates: readonly Candidate[]): string | null {
    const { lastSeen, lineage, master, replicas } = this.group;
    const known = candidates.filter(({ stream }) => stream === this.streams.at(-1));
    const leastOffset = Math.max(lastSeen?.offset ?? lineage.at(-1)?.since ?? 0, ...known.map(({ offset }) => offset));
    const isWitness = ({ isFollower, isRestarted, memberId, offset }: Candidate): boolean => {
      if (memberId === master.id) return offset > OFFSET_OF_NOTHING && offset >= leastOffset;
      const { formerStream, role } = replicas.find(({ id }) => id === memberId)!.report!;
      const hasContinued = role === 'replica' && formerStream === this.streams.at(-1);
      return !isRestarted && (hasContinued || this.streams.length === 0 || (isFollower && known.length === 0));
    };
    const witnesses = candidates.filter(
      (one) => one.stream !== '' && !this.streams.includes(one.stream) && isWitness(one),
    );
    return witnesses.sort((a, b) => b.offset - a.offset).at(0)?.stream ?? null;
  }

  private ofReplica(member: NamedStatus, candidate: Candidate): Copy {
    const { lagLimitBytes, lastSeen, lineage } = this.group;
    // A restarted master has left its stream, even if the next one is not recorded yet.
    const isLeft = lineage.some(({ keptUntil, stream }) => stream === candidate.stream && keptUntil !== undefined);
    const report = member.report!;
    // A replica joins the stream of a new master before it has got the rest of the former one.
    const keptUntil = lineage.find(({ stream }) => stream === report.formerStream)?.keptUntil ?? 0;
    const hasFollowed =
      (!candidate.isRestarted && !member.isOutOfSync && !report.isLeftBehind) ||
      isFailpointOn(candidate.isRestarted ? 'restarted-replica-in-sync' : 'unlinked-replica-in-sync');
    const isInSync =
      hasFollowed &&
      !isLeft &&
      candidate.offset >= keptUntil &&
      !report.isSyncing &&
      candidate.stream === this.streams.at(-1) &&
      !isBelowFloor(report, this.group, lastSeen) &&
      isWithinLagLimit(candidate, { masterOffset: lastSeen?.offset ?? -1, lagLimitBytes, isForced: false });
    return { ...candidate, isInSync, keptRunId: report.keptRunId, generation: this.generationOf(candidate, report) };
  }

  private ofMaster(candidate: Candidate, replicas: readonly Copy[]): Copy {
    const { master, masterRunId } = this.group;
    const report = master.report!;
    const isInSync =
      report.runId === masterRunId ||
      report.keptRunId === masterRunId ||
      report.cleanRunIds?.includes(masterRunId) === true ||
      isFailpointOn('crashed-master-in-sync');
    const generation = this.generationOf(candidate, report);
    if (generation >= 0 || !report.hasKeys) return { ...candidate, isInSync, generation };
    // A master's files have no position if it had no replica at that time, or if they are the log of a stock server.
    const isNewest = isInSync || (report.hasUnpositionedLog === true && !replicas.some((copy) => copy.isInSync));
    if (isNewest) return { ...candidate, isInSync, generation: this.streams.length };
    return { ...candidate, isInSync, generation: candidate.offset > OFFSET_OF_NOTHING ? generation : this.beforeLast };
  }

  private generationOf({ offset, stream }: Position, { hasKeys }: MemberReport): number {
    if (this.streams.includes(stream)) return this.streams.indexOf(stream);
    if (offset <= OFFSET_OF_NOTHING) return hasKeys ? UNRELATED : EMPTY;
    return offset >= (this.group.lineage.at(-1)?.since ?? 0) ? this.beforeLast : UNRELATED;
  }

  private get beforeLast(): number {
    return Math.max(0, this.streams.length - 1) - 0.5;
  }
}

/** Positive if the first copy is newer, and 0 if both are equal. */
export function compareCopies(one: Copy, other: Copy): number {
  return one.generation - other.generation || (one.generation === EMPTY ? 0 : one.offset - other.offset);
}
