/**
 * Explains why a group has no master, for `slotcache status`, the log, and the reply to a request that cannot end.
 */
import { shellWord, timeText } from '../../../parts/documents';
import { isOnlyCopyLost, knownLossBytes, successionOf, type Copy, type GroupEvidence } from '../../../failover';
import type { FailoverReport } from '../state/records';
import type { ConfigState } from '../state/state';

/** For so long, status names a loss that has happened. */
const LOSS_SHOWN_MS = 24 * 3_600_000;
/** A member is recorded as out of sync at most this much later than `down-after-ms` after its last write. */
const GAP_DELAY_MS_MAX = 2000;

export interface Outage {
  /** The absent members that may have newer data. */
  readonly awaited: readonly string[];
  /** Whole sentences: the cause, what the command would lose, and the command. */
  readonly problem: string;
  /** The command that ends the outage. If no node is left, it has a placeholder for a new one. */
  readonly command: string;
}

/**
 * @param cause a sentence without its full stop; null if it is the choice of a successor
 * @param spare a node that asks to join the group
 */
export function outageOf(
  state: ConfigState,
  group: number,
  evidence: GroupEvidence,
  cause: string | null,
  spare?: string,
): Outage {
  const { awaited, copies, successor } = successionOf(evidence, { sinceMs: -Infinity });
  const best = successor ?? copies.all.at(0);
  const target = best?.memberId ?? spare;
  const words = `groups failover ${group} --to ${target === undefined ? '<host:port>' : shellWord(target)} --force`;
  if (isOnlyCopyLost(evidence, copies) && best !== undefined) {
    const { id } = evidence.master;
    const loss =
      best.generation < 0
        ? 'all keys of the group'
        : periodText(lacksSinceMs(state, best), state.failovers.get(group)?.beganAtMs);
    const absent = copies.absent.map((member) => member.id).join(' and ');
    const first = absent === '' ? '' : ` Otherwise start ${absent} first, which may have most of them.`;
    const problem = `${id} has returned without its data, and no other member has its last writes. Promoting ${best.memberId} would lose ${loss}. Start ${id} with its disk.${first} Or accept the loss with 'slotcache ${words}'.`;
    return { awaited, command: `slotcache ${words}`, problem };
  }
  const isLoading = (id: string): boolean =>
    copies.absent.some((each) => each.id === id && each.isReachable && each.report?.isLoading);
  const names = awaited.map((id) => (isLoading(id) ? `${id} (loading)` : id)).join(' and ');
  const waits = awaited.length === 0 ? null : `The group waits for ${names}, which may have newer data`;
  const causes = [cause, waits].filter((each) => each !== null);
  const choice =
    best === undefined
      ? 'A new node would begin without any of the keys'
      : `Promoting ${best.memberId} would lose ${lossOf(state, evidence, best)}`;
  const { master, replicas } = evidence;
  const canBeFenced =
    master.isReachable || master.isGone || replicas.some((each) => each.isReachable && each.isConfirmed);
  const caution = canBeFenced ? '' : `make sure that ${master.id} has stopped and `;
  const remedy = `Start the missing members, or ${caution}accept the loss with 'slotcache ${words}'`;
  const sentences = [...(causes.length > 0 ? causes : [whyNotPromoted(evidence, best, successor)]), choice, remedy];
  return { awaited, command: `slotcache ${words}`, problem: `${sentences.join('. ')}.` };
}

function whyNotPromoted({ master }: GroupEvidence, best: Copy | undefined, successor: Copy | null): string {
  if (best === undefined) return 'No member answers';
  if (successor !== null) return `No replica confirms that ${master.id} has lost the lease of its group`;
  return `${best.memberId} has the newest data, but ${best.priority === 0 ? 'the priority 0' : 'exceeds lag-limit-bytes'}`;
}

function lossOf(state: ConfigState, { lastSeen, master }: GroupEvidence, copy: Copy): string {
  const { gap } = state.members.get(copy.memberId)!;
  const bytes = knownLossBytes(lastSeen ?? gap?.goal ?? null, copy);
  if (lastSeen?.stream === copy.stream && copy.offset >= lastSeen.offset)
    return 'any writes that the master has acknowledged since its last answer to the config servers';
  const amount = bytes > 0 ? `at least ${bytes} bytes of writes` : 'an unknown number of writes';
  if (copy.memberId === master.id || gap === undefined) return amount;
  return `${amount}, among them all since ${timeText(gap.sinceMs)}`;
}

/** The Unix time in ms up to which a copy certainly has the writes of its group; 0 if that is unknown. */
export function lacksSinceMs({ members, settings }: ConfigState, { generation, memberId }: Copy): number {
  const gap = generation < 0 ? undefined : members.get(memberId)!.gap;
  return gap === undefined ? 0 : gap.sinceMs - settings['down-after-ms'] - GAP_DELAY_MS_MAX;
}

function periodText(fromMs: number, toMs?: number): string {
  const end = toMs === undefined ? 'its end' : timeText(toMs);
  return fromMs === 0 ? `writes from before ${end}` : `the writes between ${timeText(fromMs)} and ${end}`;
}

/** Names the acknowledged writes that recent changes of master have given up. */
export function lossNotes(reports: readonly FailoverReport[], nowMs: number): string[] {
  return reports.flatMap(({ beganAtMs, endedAtMs, formerMaster, group, lostSinceMs }) =>
    lostSinceMs === undefined || nowMs - endedAtMs > LOSS_SHOWN_MS
      ? []
      : `lost-writes: group ${group} may lack ${periodText(lostSinceMs, beganAtMs)}, because ${formerMaster} had the only copy.`,
  );
}
