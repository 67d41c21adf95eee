/**
 * RaftNemesis: injects faults into a simulated Raft cluster, like those that machines, networks and operators cause.
 *
 * Faults come at random times. If the swarm has an `aimRate`, they also come at critical moments: when a node has
 * just become leader or waits for its disk. Faults at critical moments find 3 to 70 times as many bugs as others.
 * Every fault ends by itself after a while. `end` ends all of them.
 */
import { HOUR_MS, type Random } from '../../../../src/base';
import { membersOf, votersOf, type MembershipStep } from '../../../../src/raft';
import { HEALED_SYNC_MS, Nemesis, PAUSE_MS_MAX, type Direction, type Side } from '../nemesis';
import type { SimulatedNetwork } from '../simulated-network';
import type { RaftMember } from './raft-member';
import type { RaftFault, RaftSwarm } from './raft-swarm';

const AIMED: readonly RaftFault[] = ['crash', 'power-loss', 'pause', 'freeze', 'isolate', 'one-way', 'transfer'];

export class RaftNemesis extends Nemesis {
  constructor(
    private readonly swarm: RaftSwarm,
    network: SimulatedNetwork,
    private readonly members: readonly RaftMember[],
    random: Random,
  ) {
    super(network, random);
  }

  start(): void {
    this.time.after(this.drawMs(this.swarm.faultEveryMs), () => {
      if (this.isOver) return;
      this.inject(this.oneOf(this.swarm.faults), this.anyMember());
      this.start();
    });
  }

  /** A member has just become leader or waits for its disk. Injects a fault there with some probability. */
  criticalMoment(member: RaftMember, kind: 'leads' | 'syncs'): void {
    const { aimRate, faults } = this.swarm;
    const rate = kind === 'leads' ? aimRate : aimRate / 20;
    if (this.isOver || rate === 0 || this.random.fraction() >= rate) return;
    const possible = faults.filter((fault) => AIMED.includes(fault));
    if (possible.length === 0) return;
    const fault = this.oneOf(possible);
    const { life } = member.machine;
    this.time.after(this.drawMs(kind === 'leads' ? 10 : member.disk.syncMeanMs / 2), () => {
      if (!this.isOver && life === member.machine.life) this.inject(fault, member);
    });
  }

  override end(): void {
    super.end();
    for (const member of this.members) {
      member.disk.syncMeanMs = HEALED_SYNC_MS;
      if (!member.isUp) member.boot();
      else member.machine.resume();
    }
  }

  /** Restarts a process that has ended by itself. */
  restartLater(member: RaftMember): void {
    this.time.after(10 + this.drawMs(400), () => {
      if (!member.isUp) member.boot();
    });
  }

  private inject(fault: RaftFault, member: RaftMember): void {
    const { random, network } = this;
    this.injected.saw(fault);
    const faults: Record<RaftFault, () => void> = {
      crash: () => this.crash(member, 'process'),
      'power-loss': () => this.crash(member, 'power'),
      pause: () => member.machine.pause(Math.min(PAUSE_MS_MAX, this.drawMs(random.below(4) === 0 ? 3000 : 250))),
      freeze: () => (member.machine.freezeNextTurnMs = this.drawMs(400)),
      isolate: () => this.cutBetween([member], this.othersThan(member), 'both'),
      'one-way': () => this.cutBetween([member], this.othersThan(member), random.below(2) === 0 ? 'out' : 'in'),
      split: () => this.split(),
      ring: () => this.ring(),
      flap: () => this.flap(member, this.anyMember(), 8),
      clog: () => network.clog(member.machine.index, this.anyMember().machine.index, this.drawMs(500)),
      'slow-disk': () => this.slowDisk(member.disk, 150),
      'bad-disk': () => member.disk.failNextSync(),
      'wall-jump': () => member.machine.jumpWall((random.fraction() * 2 - 1) * HOUR_MS),
      transfer: () => this.transfer(),
      membership: () => this.changeMembership(),
      replacement: () => this.replaceVoters(),
    };
    faults[fault]();
  }

  private crash(member: RaftMember, kill: 'process' | 'power'): void {
    if (!member.isUp) return;
    member.crash(kill);
    // The kernel of a dead process closes its connections. The other nodes may notice that no process listens there.
    if (kill === 'process' && !this.swarm.readsByLease) {
      for (const other of this.othersThan(member)) {
        if (!other.isUp || this.network.isCut(member.machine.index, other.machine.index)) continue;
        this.network.send(member.machine, other.machine, () => other.noticeGone(member.id));
      }
    }
    this.restartLater(member);
  }

  private cutBetween(side: Side, others: Side, way: Direction): void {
    this.cut(side, others, way, this.drawMs(this.random.below(3) === 0 ? 2000 : 400));
  }

  private split(): void {
    const left = this.members.filter(() => this.random.below(2) === 0);
    const right = this.members.filter((member) => !left.includes(member));
    this.cutBetween(left, right, 'both');
  }

  /** Every node reaches a majority, but each one a different majority. */
  private ring(): void {
    const { members } = this;
    const reach = members.length >> 2;
    const links: [number, number][] = [];
    members.forEach((one, i) => {
      members.forEach((other, j) => {
        const distance = Math.min((i - j + members.length) % members.length, (j - i + members.length) % members.length);
        if (distance > Math.max(1, reach)) links.push([one.machine.index, other.machine.index]);
      });
    });
    this.cutLinks(links, this.drawMs(1500));
  }

  private flap(one: RaftMember, other: RaftMember, times: number): void {
    if (times === 0 || this.isOver || one === other) return;
    this.cutLinks([[one.machine.index, other.machine.index]], 20 + this.drawMs(60));
    this.time.after(100 + this.drawMs(100), () => this.flap(one, other, times - 1));
  }

  private leader(): RaftMember | undefined {
    return this.members.find(({ node, machine }) => node?.isLeader === true && machine.isWell);
  }

  private transfer(): void {
    const leader = this.leader();
    const target = this.anyMember();
    if (leader !== undefined && leader !== target) leader.machine.run(() => leader.node?.transferTo(target.id));
  }

  /** Adds, removes, promotes or demotes one to three members. Sometimes requests two changes at once. */
  private changeMembership(): void {
    const leader = this.leader();
    if (leader === undefined) return;
    const { node } = leader;
    leader.machine.run(() => {
      for (let changes = 1 + this.random.below(2); changes > 0; changes--)
        node!.changeMembership(this.drawSteps(leader), () => {});
    });
  }

  /**
   * Replaces most of the voters at once. In half of the cases it then also cuts the new voters off from the old ones.
   */
  private replaceVoters(): void {
    const leader = this.leader();
    if (leader === undefined) return;
    const { voters } = leader.node!.membership;
    const coming = this.members.filter(({ id }) => !voters.includes(id));
    const going = this.members.filter(({ id }) => voters.includes(id) && id !== leader.id).slice(0, coming.length);
    const steps = [
      ...coming.map(({ id }): MembershipStep => ({ does: 'add-voter', node: id })),
      ...going.map(({ id }): MembershipStep => ({ does: 'remove', node: id })),
    ];
    leader.machine.run(() => leader.node!.changeMembership(steps, () => {}));
    if (this.random.below(2) === 0) return;
    this.time.after(this.drawMs(30), () => {
      const side = this.random.below(2) === 0 ? coming : [...coming, leader];
      const others = this.members.filter((member) => !side.includes(member));
      if (!this.isOver) this.cutBetween(side, others, 'both');
    });
  }

  private drawSteps(leader: RaftMember): MembershipStep[] {
    const { membership } = leader.node!;
    const voters = votersOf(membership).length;
    const members = membersOf(membership);
    const steps: MembershipStep[] = [];
    for (let count = 1 + this.random.below(3); count > 0; count--) {
      const { id } = this.anyMember();
      const isMember = members.includes(id);
      if (isMember && voters <= 3 && this.random.below(2) === 0) continue;
      const does = isMember ? (['remove', 'add-learner', 'add-voter'] as const)[this.random.below(3)] : 'add-voter';
      if (!steps.some(({ node }) => node === id)) steps.push({ does, node: id });
    }
    return steps;
  }

  private anyMember(): RaftMember {
    return this.oneOf(this.members);
  }

  private othersThan(member: RaftMember): RaftMember[] {
    return this.members.filter((other) => other !== member);
  }
}
