/**
 * FailoverRequests: changes of master that operators request. It checks whether the change is possible, selects the
 * target, and answers the operator when the change has ended.
 *
 * A planned switch promises to lose no data. It begins only if everything suggests that it will succeed: the master
 * answers, and the target is online and follows it. A forced failover promises only an attempt.
 */
import { isFailpointOn } from '../../../base';
import { isRestarted, switchTarget } from '../../../failover';
import { bytesText } from '../../../parts/documents';
import { cutsData } from '../../../parts/views';
import type { Group } from '../../../slots';
import type { ControlHost, SwitchOutcome } from '../control-host';
import type { GroupWatch } from './group-watch';
import type { NodeInfo } from './info-reader';
import type { Monitor } from './monitor';
import type { FailoverKind, FailoverReport } from '../state/records';

type Plan = { readonly group: Group; readonly target: string } | { readonly refusal: string };

export class FailoverRequests {
  private readonly waiting = new Map<number, (outcome: SwitchOutcome) => void>();

  constructor(
    private readonly host: ControlHost,
    private readonly watch: GroupWatch,
    private readonly monitor: Monitor,
  ) {}

  /** The group and target for a request, or the reason why it is refused. */
  plan(kind: Exclude<FailoverKind, 'automatic'>, id: number, target: string): Plan {
    const group = this.host.state.view.group(id);
    if (!this.host.isLeader) return { refusal: 'this config server does not lead' };
    if (group === null) return { refusal: `there is no group ${id}` };
    const { master, members, state } = group;
    if (master === null || (members.length < 2 && state === 'serving'))
      return { refusal: `group ${id} has no replica that could be master` };
    const evidence = this.watch.evidenceOf(group);
    // A planned switch ends by itself after a short time. Only a failover that does not end can be taken over.
    const isOverridden = kind === 'forced' && state === 'failing-over';
    if ((state !== 'serving' && !isOverridden) || this.waiting.has(id))
      return { refusal: `group ${id} is changing its master already` };
    const mayRestore =
      kind === 'forced' && (isOverridden || isRestarted(evidence)) && !isFailpointOn('master-not-forced');
    if (target === master.id && !mayRestore) return { refusal: `${target} is the master of group ${id} already` };
    if (target !== '' && !members.some((member) => member.id === target)) {
      return { refusal: `${target} is not a member of group ${id}` };
    }
    if (kind === 'forced') return { group, target };
    if (!evidence.master.isReachable) {
      return { refusal: `${master.id} does not answer; GROUP FAILOVER does not need its answer` };
    }
    const choices = evidence.replicas.filter((replica) => target === '' || replica.id === target);
    const lackOf = (member: string) => whyTooSmall(this.monitor.info(member), this.monitor.info(master.id));
    const large = choices.filter((replica) => lackOf(replica.id) === null);
    if (large.length === 0) return { refusal: `${choices[0].id} ${lackOf(choices[0].id)}; raise its maxmemory first` };
    const hasteOf = (member: string) => this.monitor.clocks.whyEarlier(member, master.id);
    const punctual = large.filter((replica) => hasteOf(replica.id) === null);
    if (punctual.length === 0) return { refusal: hasteOf(large[0].id)! };
    const chosen = switchTarget(evidence, punctual, target !== '');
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
    if (report === null || !isFulfilledBy(report)) {
      this.settle(group, { isDone: false, code: 'ABANDONED', message: report?.reason ?? `group ${group} is gone` });
      return;
    }
    const { phases, bytesLostAtLeast, bytesLostAtMost } = report;
    const newMaster = report.newMaster || report.formerMaster;
    const times = phases.map(({ phase, ms }) => `${phase} ${ms} ms`).join(', ') || 'it has restarted';
    const least = bytesLostAtLeast > 0 ? `at least ${bytesLostAtLeast}` : 'an unknown number of';
    const lost = bytesLostAtMost >= 0 ? `at most ${bytesLostAtMost}` : least;
    this.settle(group, {
      isDone: true,
      newMaster,
      text: `${newMaster} is master (${times}); ${lost} bytes lost`,
    });
  }

  /** Answers all waiting requests with an error. */
  leadershipLost(): void {
    const message = 'this config server no longer leads; the new leader continues the change of master';
    for (const group of this.waiting.keys()) this.settle(group, { isDone: false, code: 'NOQUORUM', message });
  }
}

/** Why a replica would evict keys or refuse writes as soon as it is promoted, as the rest of a sentence; else null. */
export function whyTooSmall(replica: NodeInfo | null, master: NodeInfo | null | undefined): string | null {
  if (replica === null || master == null) return null;
  const { maxBytes, usedBytes } = replica.memory;
  if (!cutsData(maxBytes, usedBytes, master.memory.maxBytes)) return null;
  return `has ${bytesText(usedBytes)} of data, but as a master it could keep only ${bytesText(maxBytes)}`;
}

/** Whether the group has a new master, which may be a new process of the former one. */
export function isFulfilledBy({ isRestored, kind, outcome }: FailoverReport): boolean {
  return outcome === 'promoted' || (isRestored === true && kind !== 'planned');
}
