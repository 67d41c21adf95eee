/**
 * FailoverRequests: changes of master that operators request. It checks whether the change is possible, selects the
 * target, and answers the operator when the change has ended.
 *
 * A planned switch promises to lose no data. It begins only if everything suggests that it will succeed: the master
 * answers, and the target is online and follows it. A forced failover promises only an attempt.
 */
import { chooseReplica, positionOf } from '../../failover';
import type { Group } from '../../slots';
import type { ControlHost, SwitchOutcome } from '../control-host';
import type { Monitor } from './monitor';
import type { FailoverKind, FailoverReport } from '../state/records';

type Plan = { readonly group: Group; readonly target: string } | { readonly refusal: string };

export class FailoverRequests {
  private readonly waiting = new Map<number, (outcome: SwitchOutcome) => void>();

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
  ) {}

  /** The group and target for a request, or the reason why it is refused. */
  plan(kind: Exclude<FailoverKind, 'automatic'>, id: number, target: string): Plan {
    const group = this.host.state.view.group(id);
    if (!this.host.isLeader) return { refusal: 'this config server does not lead' };
    if (group === null) return { refusal: `there is no group ${id}` };
    const { master, members, state } = group;
    if (master === null || members.length < 2) return { refusal: `group ${id} has no replica that could be master` };
    // A planned switch ends by itself after a short time. Only a failover that does not end can be replaced by force.
    const isOverridden = kind === 'forced' && state === 'failing-over';
    if ((state !== 'serving' && !isOverridden) || this.waiting.has(id))
      return { refusal: `group ${id} is changing its master already` };
    if (target === master.id) return { refusal: `${target} is the master of group ${id} already` };
    if (target !== '' && !members.some((member) => member.id === target)) {
      return { refusal: `${target} is not a member of group ${id}` };
    }
    if (kind === 'forced') return { group, target };
    if (!this.monitor.status(master.id).isReachable) {
      return { refusal: `${master.id} does not answer; GROUP FAILOVER does not need its answer` };
    }
    const choices = target === '' ? members.map((member) => member.id) : [target];
    const chosen = switchTarget(this.monitor, group, choices, target !== '');
    if (chosen === null) {
      const refusal =
        target === ''
          ? `no replica of group ${id} is online and follows ${master.id}`
          : `${target} is not online, or does not follow ${master.id}`;
      return { refusal };
    }
    return { group, target: chosen };
  }

  wait(group: number, done: (outcome: SwitchOutcome) => void): void {
    this.waiting.set(group, done);
  }

  /** Answers the request that waits for this group. */
  settle(group: number, outcome: SwitchOutcome): void {
    const done = this.waiting.get(group);
    this.waiting.delete(group);
    done?.(outcome);
  }

  /** The change of a group has ended. `report` is null if the group was deleted. */
  ended(group: number, report: FailoverReport | null): void {
    if (report === null || report.outcome === 'abandoned') {
      this.settle(group, { isDone: false, code: 'ABANDONED', message: report?.reason ?? `group ${group} is gone` });
      return;
    }
    const { newMaster, phases, bytesLostAtLeast, bytesLostAtMost } = report;
    const times = phases.map(({ phase, ms }) => `${phase} ${ms} ms`).join(', ');
    const lost = bytesLostAtMost >= 0 ? `at most ${bytesLostAtMost}` : `at least ${bytesLostAtLeast}`;
    this.settle(group, {
      isDone: true,
      newMaster,
      text: `${newMaster} is master (${times}); ${lost} bytes lost`,
    });
  }

  /** Answers all waiting requests with an error. */
  failAll(code: string, message: string): void {
    for (const group of this.waiting.keys()) this.settle(group, { isDone: false, code, message });
  }
}

/**
 * The best of these members for a planned switch; null if none follows the master.
 * @param isNamed whether an operator has chosen, who may name a replica that has priority 0 or cannot write
 */
export function switchTarget(
  monitor: Monitor,
  { master }: Group,
  memberIds: readonly string[],
  isNamed: boolean,
): string | null {
  const stream = monitor.info(master!.id)?.report.stream ?? '';
  const candidates = memberIds.flatMap((id) => {
    const { report, isReachable, isImpaired } = monitor.status(id);
    if (id === master!.id || report === null || report.role === 'master' || (isImpaired && !isNamed)) return [];
    const isHealthy = isReachable && report.isLinkUp && !report.isLoading && !report.isSyncing;
    const priority = isNamed ? 1 : report.priority;
    const { runId } = report;
    return [{ memberId: id, isHealthy, priority, ...positionOf(report), runId, isFollower: true, isPromoted: false }];
  });
  const rules = { stream, lineage: [], masterOffset: -1, lagLimitBytes: 0, isForced: false };
  return chooseReplica(candidates, rules)?.memberId ?? null;
}
