/**
 * MembershipReconciler: makes Raft's membership match the servers in the state. It works on the leader only.
 *
 * The state lists the servers; Raft itself records which of them vote. The leader compares the two regularly,
 * and takes one step at a time:
 * - A listed server that Raft does not know becomes a learner, unless its version is too old for the log.
 * - A learner becomes a voter when the state has its incarnation, and it has the log.
 * - A server that is no longer listed is removed. One that has lost its disk goes before its successor comes, because
 *   with both of them a majority would need one more server.
 *
 * Each step depends only on the current state, so any leader can continue what another one began.
 */
import type { World } from '../../../base';
import { isJoint, membersOf, votersOf, type MembershipStep, type NodeId, type RaftNode } from '../../../raft';
import { ASSIGNED_ID_MIN, type ListedServer } from './peer-status';

const TICK_MS = 100;

export class MembershipReconciler {
  private isBusy = false;
  private cancelTick: (() => void) | null = null;

  constructor(
    private readonly world: Pick<World, 'timers' | 'log'>,
    private readonly raft: RaftNode,
    private readonly servers: () => readonly ListedServer[],
    private readonly mayJoin: (id: NodeId) => boolean,
    private readonly title: string,
  ) {}

  start(): void {
    this.cancelTick = this.world.timers.every(TICK_MS, () => this.takeStep());
  }

  stop(): void {
    this.cancelTick?.();
  }

  takeStep(): void {
    const { raft } = this;
    if (this.isBusy || !raft.isLeader || isJoint(raft.membership)) return;
    const step = this.nextStep();
    if (step === null) return;
    this.isBusy = true;
    raft.changeMembership([step], (outcome) => {
      this.isBusy = false;
      if (outcome.kind === 'applied') this.world.log('notice', `${this.title}: ${step.does} ${step.node}`);
    });
  }

  private nextStep(): MembershipStep | null {
    const { raft } = this;
    const configs = this.servers();
    const members = membersOf(raft.membership);
    const voters = votersOf(raft.membership);
    // This may be the leader itself: Raft then hands over the leadership.
    const gone = members.find((id) => !configs.some((config) => config.id === id));
    for (const { id, incarnation } of configs) {
      if (id >= ASSIGNED_ID_MIN && gone !== undefined && gone !== raft.id) continue;
      if (!members.includes(id) && !this.mayJoin(id)) continue;
      if (!members.includes(id)) return { does: 'add-learner', node: id };
      if (!voters.includes(id) && incarnation !== '' && raft.hasCaughtUp(id)) return { does: 'add-voter', node: id };
    }
    return gone === undefined ? null : { does: 'remove', node: gone };
  }
}
