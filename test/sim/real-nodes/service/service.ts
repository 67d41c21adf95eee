/**
 * The stage `service`: the members of `startRaft` keep a list, while they crash, lose disks, are cut off, come and go.
 *
 * Each command appends a unique value, and its result is its position. So the history is linearizable if and only if these
 * rules hold:
 *
 *   order      all members put the same value at each position, and no value at two
 *   stale      a command gets a position after all that had been answered before it began, and a read sees all those
 *   liveness   when the faults have ended, all members vote and answer
 */
import { Random, sleep, type World } from '../../../../src/base';
import { startService, type RaftService } from '../../../../src/nodes/raft-service/start-raft';
import { demand } from '../../models/violation';
import { anyOf, Cluster, type Print, type RealVerdict } from '../cluster';
import { HOST, Process } from '../process';

const EPISODES = 5;
const FIRST_PORT = 900;
const addressOf = (id: number): string => `${HOST}:${FIRST_PORT + id}`;

const EPISODE_KINDS = {
  'a crash': (group, [one]) => one.kill(group.pick(['process', 'power'])),
  'a power cut': (_, all) => all.forEach((each) => each.kill('power')),
  'a partition': (group, [one, ...others]) => others.forEach(({ port }) => group.network.separate(one.port, port)),
  async 'a lost disk'(group, [one, other]) {
    one.kill('disk');
    one.start();
    await group.wait(1000);
    group.pick([one, other]).kill('power');
  },
  /** The member without a disk and those that have missed commands would be a majority. */
  async 'a lost disk beside stale members'(group, [one, ...others]) {
    const stale = others.slice(0, Math.floor(others.length / 2));
    for (const each of stale) each.kill();
    await group.wait(3000);
    for (const each of others) each.kill();
    one.kill('disk');
    for (const each of [one, ...stale]) each.start();
    await group.wait(3000);
  },
  async 'a new member'(group, [one]) {
    const id = group.nextId++;
    group.launch(id, true);
    await group.insist((raft) => raft.addMember(id, addressOf(id)));
    await group.wait(500);
    one.kill();
  },
  async 'a removed member'(group, [one, ...others]) {
    if (others.length < 3) return;
    group.members = others;
    if (group.pick([true, false])) one.kill();
    await group.insist((raft) => raft.removeMember(one.port - FIRST_PORT));
    await group.wait(1000);
    one.kill();
  },
} satisfies Record<string, (group: Group, shuffled: Process<Program>[]) => unknown>;

export const SERVICE_PROBES = [
  ...Object.keys(EPISODE_KINDS),
  'commands',
  'commands repeated',
  'reads',
  'a late founder',
];

export function simulateService(seed: number, print: Print | null = null): Promise<RealVerdict> {
  const layout = { latencyMs: 5, clockSpread: 0.02, groups: [], owners: [], settings: {}, hasMirror: false };
  const group = new Group(new Random(seed), layout, print);
  return group.simulate(seed, () => {
    let isOver = false;
    group.play().then(
      () => (isOver = true),
      (error: Error) => (group.failure ??= error),
    );
    return group.runUntil(() => isOver, 600_000, 'the members do not all vote and answer');
  });
}

class Program {
  raft!: RaftService<number, number>;
  list: number[] = [];

  constructor(
    private readonly world: World,
    private readonly group: Group,
    private readonly place: { id: number; join?: string },
  ) {}

  async start(): Promise<void> {
    const { group } = this;
    const machine = {
      apply: (value: number) => group.notePosition(this.list.push(value), value),
      snapshot: () => this.list,
      restore: (list: number[]) => (this.list = list),
    };
    const onError = (error: Error) => (group.failure ??= error);
    const { peers, snapshotEvery } = group;
    this.raft = await startService(this.world, {
      ...this.place,
      peers,
      dir: '/data',
      machine,
      snapshotEvery,
      timeoutMs: 1000,
      onError,
    });
  }

  stop = () => this.raft.stop();
}

class Group extends Cluster {
  readonly pick = <const Item>(items: readonly Item[]): Item => anyOf(this.random, items);
  readonly founders = this.pick([
    [1, 2, 3],
    [1, 2, 3],
    [1, 2, 3, 4, 5],
  ]);
  readonly peers = Object.fromEntries(this.founders.map((id) => [id, addressOf(id)]));
  readonly snapshotEvery = this.pick([15, 100, 10_000]);
  members: Process<Program>[] = [];
  nextId = 6;
  private readonly values = new Map<number, number>();
  private readonly positions = new Map<number, number>();
  private answered = 0;
  private nextValue = 0;

  protected override async form(): Promise<void> {}

  async play(): Promise<void> {
    for (let i = 0; i < 2; i++) this.use().catch((error: Error) => (this.failure ??= error));
    const isLate = this.founders.length === 3 && this.pick([true, false, false]);
    for (const id of this.founders.slice(0, isLate ? 2 : 5)) this.launch(id, false);
    if (isLate) await this.meetLateFounder();
    for (let i = 0; i < EPISODES; i++) {
      await this.mend();
      const [name, play] = this.pick(Object.entries(EPISODE_KINDS));
      const at = this.random.below(this.members.length);
      this.trace(`EPISODE ${name}: ${this.members[at].name}`);
      this.probes.saw(name);
      await play(this, [...this.members.slice(at), ...this.members.slice(0, at)]);
      await this.wait(2000);
    }
    await this.mend();
  }

  launch(id: number, joins: boolean): void {
    const place = { id, ...(joins && { join: addressOf(id) }) };
    this.members.push(new Process(this, `member ${id}`, FIRST_PORT + id, (world) => new Program(world, this, place)));
    this.members.at(-1)!.start();
  }

  wait(mostMs: number): Promise<void> {
    return sleep(this.outside.machine.timers, 1 + this.random.below(mostMs));
  }

  notePosition(position: number, value: number): number {
    try {
      const isSame =
        (this.values.get(position) ?? value) === value && (this.positions.get(value) ?? position) === position;
      demand(isSame, 'order', () => `${value} is at ${position}, where ${this.values.get(position)} was`);
    } catch (error) {
      // What `apply` throws would only refuse the command.
      this.failure ??= error as Error;
    }
    this.values.set(position, value);
    this.positions.set(value, position);
    return position;
  }

  /** Repeats a call at any member until one answers. A member that dies never does. */
  async insist<Value>(
    call: (raft: Program['raft'], program: Program) => Promise<Value>,
    only?: Process<Program>,
  ): Promise<Value> {
    for (;;) {
      await this.wait(100);
      const { isReady, node } = only ?? this.pick(this.members);
      if (!isReady) continue;
      const answer = call(node.raft, node).then(
        (value) => ({ value }),
        () => undefined,
      );
      const outcome = await Promise.race([answer, sleep(this.outside.machine.timers, 1200)]);
      if (outcome !== undefined) return outcome.value;
    }
  }

  /** Member 2 never learns the first disk of member 3, with which member 1 has taken commands. */
  private async meetLateFounder(): Promise<void> {
    this.probes.saw('a late founder');
    await this.read(this.members[1]);
    this.launch(3, false);
    const [first, second, third] = this.members;
    this.network.separate(second.port, third.port);
    await this.wait(300);
    second.kill();
    await this.wait(4000);
    first.kill();
    third.kill('disk');
    this.network.healAll();
    for (const each of [second, third]) each.start();
    await this.wait(5000);
  }

  private async use(): Promise<void> {
    for (;;) {
      const [value, before] = [this.nextValue++, this.answered];
      let tries = 0;
      const position = await this.insist((raft) => (tries++, raft.propose(value, { id: String(value) })));
      demand(
        position > before && this.values.get(position) === value,
        'stale',
        () => `${value} gets ${position} after ${before}`,
      );
      this.answered = Math.max(this.answered, position);
      this.probes.saw(tries > 1 ? 'commands repeated' : 'commands');
      await this.read();
    }
  }

  private async read(only?: Process<Program>): Promise<void> {
    const before = this.answered;
    const list = await this.insist((raft, program) => raft.read(() => [...program.list]), only);
    const isPrefix = list.every((value, i) => this.values.get(i + 1) === value);
    demand(list.length >= before && isPrefix, 'stale', () => `a read has ${list.length} of ${before} values`);
    this.answered = Math.max(this.answered, list.length);
    this.probes.saw('reads');
  }

  private async mend(): Promise<void> {
    this.network.healAll();
    for (const each of this.members) if (!each.machine.isUp) each.start();
    for (const each of this.members) await this.read(each);
    const isWhole = ({ node }: Process<Program>): boolean =>
      node.raft.members.filter(({ isConnected, votes }) => isConnected && votes).length === this.members.length;
    do await this.wait(500);
    while (!this.members.every(isWhole));
  }
}
