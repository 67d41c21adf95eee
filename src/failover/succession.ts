/**
 * Succession: who becomes the master of a group, or for whom the group waits.
 *
 * The newest copy wins, and it may be on a member that does not answer. So the group goes on only if
 *
 * - a member that is in sync answers (copies.ts), or
 * - no absent member can bring newer data than the best one that answers.
 *
 * A member that has restarted is not in sync, whatever it had before. The exception is a master that stopped cleanly.
 * The model is Kafka's set of in-sync replicas with KIP-966.
 *
 * With `write-quorum k`, a replica in sync is not enough, because the last confirmed write may be on k others. So fewer
 * than k replicas may be unaccounted for, and no priority outranks an offset. Then none of them needs to be in sync, either.
 *
 * With `write-quorum auto`, the record of the confirmers takes the place of being in sync. The last confirmed write may be
 * on any one of them, so all must answer, and a successor needs as much as each. If the master was alone, it is awaited.
 * A recovery of the config servers loses that record. Then each replica may be a confirmer, and one must be in sync too.
 */
import { isFailpointOn } from '../base';
import { isWithinLagLimit, preferredOf } from './choose';
import { compareCopies, Copies, type Copy } from './copies';
import type { DataEvidence, NamedStatus } from './evidence';
import { isBelowFloor, promisedOffset } from './floor';
import type { Position } from './report';

/** A silent process without files may be paused or cut off. After so long, its machine is taken for lost. */
const VOLATILE_WAIT_MS = 30_000;

export interface SuccessionRules {
  /** Reports that were requested earlier do not count. */
  readonly sinceMs: number;
  /** An operator accepts any loss. */
  readonly isForced?: boolean;
  /** `failover-wait-ms` has passed. */
  readonly isOverdue?: boolean;
  /** A member that an operator has named, and whose priority may therefore be 0. */
  readonly target?: string;
  /** Members that cannot become the master now. Their data still count. */
  readonly excluded?: readonly string[];
}

export interface Succession {
  /** It may be the copy of the former master. Null if the group must wait. */
  readonly successor: Copy | null;
  /** The absent members that may bring newer data. */
  readonly awaited: readonly string[];
  readonly copies: Copies;
}

export function successionOf(group: DataEvidence, rules: SuccessionRules): Succession {
  const copies = new Copies(group, rules.sinceMs);
  const acceptsLoss = rules.isForced === true || (rules.isOverdue === true && group.writeQuorum === 0);
  const awaited = acceptsLoss || isFailpointOn('absent-members-ignored') ? [] : awaitedOf(group, copies);
  const promotable = copies.all.filter((copy) => isPromotable(copy, group, copies, rules));
  const fit = awaited.length > 0 ? [] : withEnoughData(promotable, group, copies, acceptsLoss);
  const master = fit.find((copy) => copy === copies.master) ?? null;
  const replica = preferredOf(fit.filter((copy) => copy !== master));
  // A replica that has kept running knows which interrupted writes have run. If all have restarted, the roles stay.
  const keepsRoles =
    master?.isRestarted === true && !master.isImpaired && !master.hasWrongClock && replica?.isRestarted === true;
  return { successor: keepsRoles ? master : (replica ?? master), awaited, copies };
}

function awaitedOf(group: DataEvidence, copies: Copies): string[] {
  const { master, replicas, writeQuorum } = group;
  if (copies.master?.isInSync === true) return [];
  const best = copies.all.at(0);
  const mayHaveGotMore = ({ hasAtMost, isGone, isReachable }: NamedStatus): boolean => {
    // A silent replica may have returned to its master unseen, and confirmed a write.
    const isCertain = writeQuorum === 0 || isGone === true || isReachable;
    return !hasAtMost || !isCertain || best === undefined || !copies.reaches(best, hasAtMost);
  };
  const isWitness = ({ id }: NamedStatus): boolean => copies.all.some((one) => one.memberId === id && !one.isRestarted);
  const unaccounted = replicas.filter((member) => !isWitness(member) && (member.isConfirmer || mayHaveGotMore(member)));
  const hasQuorum =
    writeQuorum === 0
      ? !hasUnrecordedConfirmer(group, unaccounted)
      : unaccounted.length < writeQuorum || isFailpointOn('quorum-not-awaited');
  const isCovered = isConfirming(group)
    ? copies.all.some((copy) => hasAllConfirmed(copy, group, copies))
    : hasQuorum && (copies.all.some(({ isInSync }) => isInSync) || hasAllAcknowledged(group, copies));
  if (isCovered) return [];
  return [master, ...unaccounted]
    .filter((member) => copies.absent.includes(member) && mayBringData(member, writeQuorum > 0 || isConfirming(group)))
    .map(({ id }) => id);
}

/** Whether the master had `write-quorum auto`. A record outlasts a change to a number by a moment. */
function isConfirming({ confirmers, writeQuorum }: DataEvidence): boolean {
  return confirmers != null && writeQuorum === 0 && !isFailpointOn('confirmer-not-awaited');
}

function hasUnrecordedConfirmer({ confirmers }: DataEvidence, replicas: readonly NamedStatus[]): boolean {
  return confirmers == null && replicas.some(({ isConfirmer }) => isConfirmer);
}

/** Whether the confirmers prove that this copy has each acknowledged write. */
function hasAllConfirmed(copy: Copy, group: DataEvidence, copies: Copies): boolean {
  const { confirmers, lastSeen, master, replicas } = group;
  if (!isConfirming(group) || confirmers!.runIds.length === 0) return false;
  // A process that has restarted, or has given its data up for a snapshot, no longer knows what it has confirmed.
  const isMatched = (runId: string): boolean =>
    copies.all.some(
      (one) => one.runId === runId && one.isHealthy && one.generation >= 0 && compareCopies(copy, one) >= 0,
    );
  const { report } = [master, ...replicas].find(({ id }) => id === copy.memberId)!;
  return (
    confirmers!.runIds.every(isMatched) &&
    copies.reaches(copy, confirmers!.floor) &&
    !isBelowFloor(report!, group, lastSeen)
  );
}

/**
 * Under a quorum, a replica that was cut off has missed only writes that others have confirmed, or that nobody was promised.
 * The quorum may be younger than the data, so the best copy must also reach what the master has last called acknowledged.
 */
function hasAllAcknowledged({ floor, master, masterRunId, writeQuorum }: DataEvidence, copies: Copies): boolean {
  const { report } = master;
  const best = copies.all.at(0);
  if (writeQuorum === 0 || best === undefined || report?.runId !== masterRunId || report.role !== 'master')
    return false;
  const isWhole = copies.all.every(({ isHealthy }) => isHealthy);
  return isWhole && copies.reaches(best, { stream: report.stream, offset: promisedOffset(report, floor) });
}

function mayBringData({ isGone, isVolatile, silentMs = 0 }: NamedStatus, losesNothing: boolean): boolean {
  if (isVolatile !== true || isFailpointOn('volatile-member-awaited')) return true;
  return isGone !== true && (losesNothing || silentMs < VOLATILE_WAIT_MS);
}

function isPromotable(copy: Copy, group: DataEvidence, copies: Copies, rules: SuccessionRules): boolean {
  if (rules.excluded?.includes(copy.memberId) === true) return false;
  if (copy === copies.master) return true;
  // When all members have answered, waiting brings no replica within the limit.
  const isForced = rules.isForced === true || group.lagLimitBytes === 0 || copies.absent.length === 0;
  const limit = { masterOffset: group.lastSeen?.offset ?? -1, lagLimitBytes: group.lagLimitBytes, isForced };
  return (copy.priority > 0 || copy.memberId === rules.target) && isWithinLagLimit(copy, limit);
}

/** @param promotable newest first */
function withEnoughData(
  promotable: readonly Copy[],
  group: DataEvidence,
  copies: Copies,
  acceptsLoss: boolean,
): Copy[] {
  const { master } = copies;
  const reaching = (least: Copy): Copy[] => promotable.filter((copy) => compareCopies(copy, least) >= 0);
  if (master?.runId === group.masterRunId) {
    // The master itself says which writes a successor must have.
    const whole = reaching({ ...master, offset: promisedOffset(group.master.report!, group.floor) });
    if (whole.length > 0) return whole;
  }
  const inSync = promotable.filter((copy) => copy !== master && copy.isInSync);
  const mayLag = inSync.length > 0 && group.writeQuorum === 0 && !isConfirming(group);
  const isEnough = mayLag || acceptsLoss || promotable.some((copy) => hasAllConfirmed(copy, group, copies));
  const newest = reaching(isEnough ? promotable[0] : copies.all[0]);
  if (!mayLag || hasUnrecordedConfirmer(group, group.replicas)) return newest;
  // Among replicas in sync the priority decides, as in Redis. But none of them wins against more data from a restart.
  const rival = promotable.find((copy) => !inSync.includes(copy));
  const unbeaten = inSync.filter((copy) => rival === undefined || compareCopies(copy, rival) >= 0);
  return unbeaten.length > 0 ? unbeaten : newest;
}

/** How many bytes of the master's stream a copy is known to lack. */
export function knownLossBytes(lastSeen: Position | null, copy: Pick<Copy, 'generation' | 'offset'>): number {
  return Math.max(0, (lastSeen?.offset ?? 0) - (copy.generation < 0 ? 0 : copy.offset));
}
