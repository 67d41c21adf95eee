/**
 * Succession: who becomes the master of a group, or for whom the group waits.
 *
 * The newest copy wins, and it may be on a member that does not answer. So the group goes on only if
 *
 * - a member that is in sync answers (copies.ts), or
 * - no absent member can bring newer data than the best one that answers.
 *
 * A member that has restarted is not in sync, whatever it had before. But a master that stopped cleanly keeps its
 * standing, and so does a master or a confirmer that has ended in the same boot and has whole files.
 * The model is Kafka's set of in-sync replicas with KIP-966.
 *
 * That is the rule for `write-quorum 0`. Each kind of that setting has one, and confirmation.ts has its counterpart.
 *
 * With `write-quorum k`, a replica in sync is not enough, because the last confirmed write may be on k others. So fewer
 * than k replicas may be unaccounted for, and no priority outranks an offset. Then none of them needs to be in sync, either.
 *
 * With `write-quorum auto`, the record of the confirmers takes the place of being in sync. The last confirmed write may be
 * on any one of them, so all must answer, and a successor needs as much as each. If the master was alone, it is awaited,
 * even when it answers without its files: its disk may only be missing, and a person must know of that loss.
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

/** What a kind of `write-quorum` demands before a group goes on. */
interface Rule {
  /** Whether a silent member without files is waited for without a limit. */
  readonly losesNothing: boolean;
  /** Whether `failover-wait-ms` ends the wait. */
  readonly hasWaitLimit: boolean;
  /** Whether a replica may confirm writes although the config servers believe that it has been left behind. */
  readonly countsAnyReplica: boolean;
  /**
   * Whether the members that have answered have all that was promised.
   * @param unaccounted the replicas that may have had more than they show now
   */
  isCovered(group: DataEvidence, copies: Copies, unaccounted: readonly NamedStatus[]): boolean;
  /**
   * Returns the copies that have enough data.
   * @param promotable newest first
   */
  fitting(promotable: readonly Copy[], group: DataEvidence, copies: Copies, acceptsLoss: boolean): Copy[];
}

const RULES = {
  none: {
    losesNothing: false,
    hasWaitLimit: true,
    countsAnyReplica: false,
    isCovered: (group, copies, unaccounted) => hasCopyInSync(copies) && !hasUnrecordedConfirmer(group, unaccounted),
    fitting: fittingByPriority,
  },
  count: {
    losesNothing: true,
    hasWaitLimit: false,
    countsAnyReplica: true,
    isCovered: (group, copies, unaccounted) =>
      (unaccounted.length < group.writeQuorum || isFailpointOn('quorum-not-awaited')) &&
      (hasCopyInSync(copies) || hasAllAcknowledged(group, copies)),
    fitting: (promotable, _, copies, acceptsLoss) => newestOf(promotable, copies, acceptsLoss),
  },
  auto: {
    losesNothing: true,
    hasWaitLimit: true,
    countsAnyReplica: false,
    isCovered: (group, copies) => copies.all.some((copy) => hasAllConfirmed(copy, group, copies)),
    fitting: (promotable, group, copies, acceptsLoss) =>
      newestOf(promotable, copies, acceptsLoss || promotable.some((copy) => hasAllConfirmed(copy, group, copies))),
  },
} satisfies Record<string, Rule>;

/** A record of confirmers outlasts a change to a number by a moment, so the number decides. */
function ruleOf({ confirmers, writeQuorum }: DataEvidence): Rule {
  if (writeQuorum > 0) return RULES.count;
  return confirmers == null || isFailpointOn('confirmer-not-awaited') ? RULES.none : RULES.auto;
}

export function successionOf(group: DataEvidence, rules: SuccessionRules): Succession {
  const rule = ruleOf(group);
  const copies = new Copies(group, rules.sinceMs);
  const acceptsLoss = rules.isForced === true || (rules.isOverdue === true && rule.hasWaitLimit);
  const awaited = acceptsLoss || isFailpointOn('absent-members-ignored') ? [] : awaitedOf(rule, group, copies);
  const promotable = copies.all.filter((copy) => isPromotable(copy, group, copies, rules));
  const fit =
    awaited.length > 0
      ? []
      : (promisedBy(promotable, group, copies) ?? rule.fitting(promotable, group, copies, acceptsLoss));
  const master = fit.find((copy) => copy === copies.master) ?? null;
  const replica = preferredOf(fit.filter((copy) => copy !== master));
  // A replica that has kept running knows which interrupted writes have run. If all have restarted, the roles stay.
  const keepsRoles =
    master?.isRestarted === true && !master.isImpaired && !master.hasWrongClock && replica?.isRestarted === true;
  return { successor: keepsRoles ? master : (replica ?? master), awaited, copies };
}

function awaitedOf(rule: Rule, group: DataEvidence, copies: Copies): string[] {
  const { master, replicas } = group;
  if (copies.master?.isInSync === true) return [];
  if (isOnlyCopyLost(group, copies)) return [master.id];
  const best = copies.all.at(0);
  const mayHaveGotMore = ({ hasAtMost, isGone, isReachable }: NamedStatus): boolean => {
    // A silent replica may have returned to its master unseen, and confirmed a write.
    const isCertain = !rule.countsAnyReplica || isGone === true || isReachable;
    return !hasAtMost || !isCertain || best === undefined || !copies.reaches(best, hasAtMost);
  };
  const isWitness = ({ id }: NamedStatus): boolean =>
    copies.all.some((one) => one.memberId === id && (!one.isRestarted || one.keptRunId !== undefined));
  const unaccounted = replicas.filter((member) => !isWitness(member) && (member.isConfirmer || mayHaveGotMore(member)));
  if (rule.isCovered(group, copies, unaccounted)) return [];
  return [master, ...unaccounted]
    .filter((member) => copies.absent.includes(member) && mayBringData(member, rule.losesNothing))
    .map(({ id }) => id);
}

/** Whether the master has returned without its files, and no other member can have its last writes. */
export function isOnlyCopyLost({ confirmers, master, replicas }: DataEvidence, copies: Copies): boolean {
  if (master.isBlank !== true || copies.master === null) return false;
  if (confirmers == null) return replicas.length === 0;
  const hasFloor = (copy: Copy): boolean => copy.generation >= 0 && copies.reaches(copy, confirmers.floor);
  return confirmers.runIds.length === 0 || (copies.absent.length === 0 && !copies.all.some(hasFloor));
}

function hasCopyInSync({ all }: Copies): boolean {
  return all.some(({ isInSync }) => isInSync);
}

function hasUnrecordedConfirmer({ confirmers }: DataEvidence, replicas: readonly NamedStatus[]): boolean {
  return confirmers == null && replicas.some(({ isConfirmer }) => isConfirmer);
}

/** Whether the confirmers prove that this copy has each acknowledged write. */
function hasAllConfirmed(copy: Copy, group: DataEvidence, copies: Copies): boolean {
  const { confirmers, lastSeen, master, replicas } = group;
  if (confirmers!.runIds.length === 0) return false;
  // A process that has lost its standing, or has given its data up for a snapshot, no longer knows what it has confirmed.
  const isMatched = (runId: string): boolean =>
    copies.all.some(
      (one) =>
        [one.runId, one.keptRunId].includes(runId) &&
        one.isHealthy &&
        one.generation >= 0 &&
        compareCopies(copy, one) >= 0,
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
function hasAllAcknowledged({ floor, master, masterRunId }: DataEvidence, copies: Copies): boolean {
  const { report } = master;
  const best = copies.all.at(0);
  if (best === undefined || report?.runId !== masterRunId || report.role !== 'master') return false;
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

/** A master that still answers says itself which writes a successor must have. Returns null if that decides nothing. */
function promisedBy(promotable: readonly Copy[], group: DataEvidence, { master }: Copies): Copy[] | null {
  if (master?.runId !== group.masterRunId) return null;
  const whole = reaching(promotable, { ...master, offset: promisedOffset(group.master.report!, group.floor) });
  return whole.length > 0 ? whole : null;
}

/** @param isEnough whether the best promotable copy suffices, even if a member that cannot be promoted has more */
function newestOf(promotable: readonly Copy[], copies: Copies, isEnough: boolean): Copy[] {
  return reaching(promotable, isEnough ? promotable[0] : copies.all[0]);
}

function reaching(promotable: readonly Copy[], least: Copy): Copy[] {
  return promotable.filter((copy) => compareCopies(copy, least) >= 0);
}

function fittingByPriority(
  promotable: readonly Copy[],
  group: DataEvidence,
  copies: Copies,
  acceptsLoss: boolean,
): Copy[] {
  const inSync = promotable.filter((copy) => copy !== copies.master && copy.isInSync);
  const newest = newestOf(promotable, copies, acceptsLoss || inSync.length > 0);
  if (hasUnrecordedConfirmer(group, group.replicas)) return newest;
  // Among replicas in sync the priority decides, as in Redis. But none of them wins against more data from a restart.
  const rival = promotable.find((copy) => !inSync.includes(copy));
  const unbeaten = inSync.filter((copy) => rival === undefined || compareCopies(copy, rival) >= 0);
  return unbeaten.length > 0 ? unbeaten : newest;
}

/** How many bytes of the master's stream a copy is known to lack. */
export function knownLossBytes(lastSeen: Position | null, copy: Pick<Copy, 'generation' | 'offset'>): number {
  return Math.max(0, (lastSeen?.offset ?? 0) - (copy.generation < 0 ? 0 : copy.offset));
}
