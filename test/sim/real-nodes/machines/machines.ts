/**
 * The stage `machines`: what happens to a cluster of `slotcache node` over the years, without the calm times between.
 * After each event the operator follows the printed remedies. The rules are those of a user:
 *
 *   remedies   following them ends in "healthy"
 *   keys       no key is missing then, unless all its copies were destroyed or the operator has accepted that
 *   survival   a healthy cluster of three or more machines takes writes without any one of them
 *   split      each side of a split serves its own keys and reports it; the side that is given up sets its keys aside
 *   voters     each config server of a healthy cluster has the log
 *   findings   a wrong clock is reported
 *   identity   a clone is refused, and its original is not
 *   stops      only one machine at a time may stop
 *   placement  the masters are spread again after an upgrade
 *   settings   each data node of a healthy cluster has what `settings set` has acknowledged
 */
import { DAY_MS, Random, sum, within } from '../../../../src/base';
import type { ConfigNode } from '../../../../src/nodes/config';
import { proxySettings } from '../../../../src/nodes/proxy';
import { serverSettings } from '../../../../src/nodes/server';
import { logIn } from '../../../../src/operations';
import { roomIn } from '../../../../src/operations/machines/memory';
import { TABLES } from '../../../../src/programs/ctl/daemon-settings';
import { applicationPasswordOf } from '../../../../src/programs/machine/credentials';
import { readRecord } from '../../../../src/programs/machine/record';
import { demand } from '../../models/violation';
import { anyOf, Cluster, type Print, type RealVerdict } from '../cluster';
import type { Words } from '../script';
import { DIRECTORY, SCALE, type Computer } from './computer';
import { NOTICE_MS, Operator, USUAL_BYTES } from './operator';
import { SURROUNDINGS } from './surroundings';

const EVENTS_PER_SEED = 4;
const VALUE = 'v'.repeat(4000);
const SETTING = 'set-max-intset-entries';

/** Each gets a machine at random. */
const EVENTS = {
  'a new machine': ({ operator, pick }) => operator.buy(USUAL_BYTES * pick([0.5, 0.875, 1, 1, 2])),
  'a restart': (_, computer) => computer.restart(),
  'less memory': ({ pick }, computer) =>
    Object.assign(computer, { dataBytes: USUAL_BYTES * pick([0.125, 0.75]) }).restart(),
  'other flags': (_, computer) => {
    computer.flags.push('--server', 'maxmemory-policy', 'allkeys-random');
    return computer.restart();
  },
  'a dead supervisor': (_, computer) => computer.killSupervisor(),
  'a blocked port': async ({ operator }, computer) => {
    computer.isCardBlocked = true;
    await operator.sleep(12_000);
    await operator.mend();
    computer.isCardBlocked = false;
  },
  'a greedy program'({ operator }, computer) {
    computer.hasGreedyProgram = true;
    return operator.sleep(2 * NOTICE_MS);
  },
  'a lost secret file': (_, computer) => (computer.key = null),
  async 'a new secret'({ operator, pick }, forgotten) {
    operator.key = operator.newKey();
    const restarts = pick([true, false]);
    for (const computer of operator.running.filter((each) => each !== forgotten || operator.running.length === 1)) {
      computer.key = operator.key;
      if (restarts) await computer.restart();
    }
  },
  'a setting': (years) => years.changeSetting(),
  'a shape': ({ operator, pick }) =>
    operator.cachectl(`shape --groups ${pick([1, 2, 3])} --replicas ${pick([1, 2, 2, 3])}`, pick([2000, 60_000])),
  async 'the advised shape'({ operator }) {
    const [, line] = /idle.*'slotcache (.*?)'/.exec(String((await operator.status())?.notes)) ?? [];
    if (line !== undefined) await operator.cachectl(line);
  },
  async 'a drain'({ operator, pick }, computer) {
    if (pick([true, true, false])) await operator.buy();
    if (!(await operator.cachectl(`machines drain ${computer.name}`))) return;
    await operator.sleep(NOTICE_MS);
    await operator.mend();
    if (await operator.cachectl(`machines remove ${computer.name}`)) operator.throwAway(computer);
  },
  async 'a long absence'(years, computer) {
    computer.powerOff();
    await years.expectWrites();
    await years.operator.sleep(years.pick([0, 15_000]));
    computer.start();
  },
  async 'a lost machine'(years, computer) {
    if (years.operator.computers.size < 3) return;
    computer.powerOff();
    await years.expectWrites();
    years.operator.throwAway(computer);
  },
  'a lost disk'({ operator }, computer) {
    if (operator.computers.size < 3) return;
    operator.throwAway(computer);
    // The operator may have chosen to keep no copies.
    operator.acceptsLoss ||= computer.groups.some((id) => !operator.running.some(({ groups }) => groups.includes(id)));
    computer.powerOn();
    operator.setUp(computer.name, computer.peers, computer.dataBytes);
  },
  'a damaged file': ({ operator, pick }, computer) =>
    operator.computers.size >= 3 &&
    computer.folders.size > 1 &&
    computer.damage(pick([...computer.folders.keys()].filter((id) => id !== 'proxy'))),
  async 'a power cut'({ operator }) {
    for (const computer of operator.running) computer.powerOff();
    for (const computer of operator.computers.values()) {
      await operator.sleep(1000);
      computer.start();
    }
  },
  async 'a lost majority'({ operator, pick }, survivor) {
    const lost = operator.running.filter((each) => each !== survivor && each.folders.has('config')).slice(0, 2);
    if (lost.length < 2 || survivor.folders.size < 3) return;
    for (const computer of lost) operator.throwAway(computer);
    await operator.sleep(NOTICE_MS);
    await operator.mend();
    // They were only switched off, and still have a majority of the former config servers.
    for (const computer of pick([lost, []]))
      operator.computers.set(computer.name, computer).get(computer.name)!.start();
  },
  'a lost majority, of which one returns': async ({ operator }, survivor) => {
    const lost = operator.running.filter((each) => each !== survivor);
    if (lost.length !== 2 || survivor.folders.size < 3) return;
    for (const computer of lost) operator.throwAway(computer);
    await operator.sleep(NOTICE_MS);
    await operator.recover(survivor);
    operator.computers.set(lost[0].name, lost[0]);
    const { outlived = [] } = readRecord(lost[0].disk, DIRECTORY)!;
    lost[0].start();
    // If it has last seen a majority without the survivor, it rightly reports a split, which the operator must end.
    if (outlived.includes(survivor.name)) return operator.sleep(4 * NOTICE_MS);
    const hasJoined = async () =>
      (await operator.control.read('NODE LIST')).some(({ id }) => id.startsWith(`${lost[0].name}:`));
    await operator.until('it joins by itself', () => hasJoined().catch(() => false));
  },
  'a split that the majority wins': (years, computer) => years.split(computer, false),
  'a split that the recovered machine wins': (years, computer) => years.split(computer, true),
  ...SURROUNDINGS,
} satisfies Record<string, (years: Years, computer: Computer) => unknown>;

export type MachineEvent = keyof typeof EVENTS;
export const MACHINES_PROBES = [
  ...Object.keys(EVENTS),
  ...'refusals recoveries machine-down machine-small unsupervised few-members few-configs settings-differ secret-waits'.split(
    ' ',
  ),
];

export interface Story {
  readonly founders: number;
  readonly groups: number;
  /** The share of the first capacity that the keys take. */
  readonly fill: number;
  readonly events: readonly MachineEvent[];
}

/** @param aim what a test decides instead of the seed */
export function simulateMachines(
  seed: number,
  aim: Partial<Story> = {},
  print: Print | null = null,
): Promise<RealVerdict> {
  // An import would take real time.
  Object.assign(TABLES, {
    server: async () => ({ settings: serverSettings() }),
    proxy: async () => ({ settings: proxySettings() }),
  });
  const random = new Random(seed);
  const story: Story = {
    founders: anyOf(random, [1, 3, 3, 3]),
    groups: anyOf(random, [1, 1, 2]),
    fill: anyOf(random, [0.1, 0.4, 0.7]),
    events: Array.from({ length: EVENTS_PER_SEED }, () => anyOf(random, Object.keys(EVENTS) as MachineEvent[])),
    ...aim,
  };
  const years = new Years(
    random,
    { latencyMs: 1, clockSpread: 0.02, groups: [], owners: [], settings: {}, hasMirror: false },
    print,
  );
  years.trace(`PLAN ${JSON.stringify(story)}`);
  return years.simulate(seed, () => {
    let isOver = false;
    years.play(story).then(
      () => (isOver = true),
      (error: Error) => (years.failure ??= error),
    );
    return years.runUntil(() => isOver);
  });
}

export class Years extends Cluster {
  readonly operator = new Operator(this);
  setting: number | null = null;
  /** The applications never learn of a new secret. */
  private readonly password = applicationPasswordOf(this.operator.key);
  private keys: string[] = [];

  readonly pick = <Item>(items: readonly Item[]): Item => anyOf(this.random, items);

  /** The machines form their cluster themselves. */
  protected override async form(): Promise<void> {}

  async play({ events, fill, founders, groups }: Story): Promise<void> {
    const { operator } = this;
    const peers = Array.from({ length: founders }, () => operator.newName());
    // The keys must take their share of the memory, but equal values would shrink to nothing.
    operator.flags = ['--server', 'maxmemory-policy', 'allkeys-lru', '--server', 'value-compression', 'no'];
    for (const name of peers) operator.setUp(name, peers, USUAL_BYTES, ['--groups', String(groups)]);
    await operator.mend();
    const count = Math.floor((fill * groups * roomIn(USUAL_BYTES / groups)) / SCALE / VALUE.length);
    this.keys = Array.from({ length: count }, (_, i) => `key:${i}`);
    await this.send(this.keys.map((key, i) => ['SET', key, VALUE, ...(i % 2 === 0 ? [] : ['PX', DAY_MS])]));
    while (operator.computers.size < 3 && this.pick([true, true, true, false])) await operator.buy();
    await this.judge();
    for (const event of events) {
      const computer = this.pick(operator.running);
      this.trace(`EVENT ${event}: ${computer.name}`);
      this.probes.saw(event);
      await EVENTS[event](this, computer);
      await this.judge();
    }
  }

  async changeSetting(): Promise<void> {
    const value = this.pick([100, 200, 300].filter((each) => each !== this.setting));
    this.setting = (await this.operator.cachectl(`settings set ${SETTING} ${value}`)) ? value : null;
  }

  /** Returns when the disks and the replicas have the new keys. */
  async writeMore(): Promise<void> {
    await this.addKeys();
    await this.operator.sleep(NOTICE_MS);
  }

  /** Once the cluster is healthy, a machine with a master loses its power, just after some writes were acknowledged. */
  async expectSurvival(): Promise<void> {
    await this.judge();
    const { computer } = this.pick(this.operator.masters);
    if (this.operator.computers.size >= 3) await this.addKeys();
    computer.powerOff();
    await this.expectWrites();
    computer.start();
  }

  async expectWrites(): Promise<void> {
    if (this.operator.computers.size >= 3)
      await this.send(
        this.keys.slice(0, 30).map((key) => ['PERSIST', key]),
        'survival',
      );
  }

  /** Recovers a machine that is only cut off. Both sides must keep their own writes, until one is given up. */
  async split(lone: Computer, isLoneKept: boolean): Promise<void> {
    const { keys, network, operator } = this;
    const others = operator.running.filter((each) => each !== lone);
    const groups = (await operator.status())?.groups ?? Infinity;
    if (others.length !== 2 || operator.running.some(({ folders }) => folders.size < 2 + groups)) return;
    for (const { index } of others) network.separate(lone.index, index);
    await operator.sleep(2 * NOTICE_MS);
    await operator.recover(lone);
    const sides = [others, [lone]].map((computers, side) => ({
      computers,
      own: Array.from({ length: 20 + 20 * side }, (_, i) => `side:${side}:${keys.length}:${i}`),
    }));
    for (const { computers, own } of sides)
      await this.send(
        own.map((key) => ['SET', key, '']),
        'survival',
        computers,
      );
    // A power cut takes the last second of writes along.
    await operator.sleep(NOTICE_MS);
    const restartsFirst = this.pick([true, false]);
    if (restartsFirst) for (const computer of others) computer.powerOff();
    network.healAll();
    if (!restartsFirst) {
      // A failover on one side must not choose a member that serves the other.
      const first = this.pick(others);
      for (const [id, { process }] of first.folders) if (id.startsWith('group')) process.kill();
      await operator.sleep(30_000);
    }
    for (const computer of others) {
      if (!restartsFirst) computer.powerOff();
      computer.start();
      await operator.sleep(30_000);
    }
    for (const { computers, own } of sides) {
      for (const computer of computers) {
        const counts = await this.send(
          sides.map((side) => ['EXISTS', ...side.own]),
          'split',
          [computer],
        );
        const isApart = sides.every((side, i) => counts[i] === (side.own === own ? own.length : 0));
        demand(isApart, 'split', () => `${computer.name} has ${String(counts)} keys of the two sides`);
        demand(computer.login!.split !== undefined, 'split', () => `${computer.name} reports none`);
      }
    }
    const [kept, givenUp] = isLoneKept ? sides.reverse() : sides;
    await operator.keep(this.pick(kept.computers));
    for (const { formerKeys, name } of givenUp.computers)
      demand(
        sum(formerKeys.slice(-groups), Number) > keys.length || operator.acceptsLoss,
        'split',
        () => `${name} has set nothing aside`,
      );
    keys.push(...kept.own);
  }

  async judge(): Promise<void> {
    const { keys, operator, setting } = this;
    await operator.sleep(NOTICE_MS);
    await operator.mend();
    const { version } = await operator.control.view();
    const hasLog = ({ folders }: Computer): boolean =>
      ((folders.get('config')?.process.node as unknown as ConfigNode)?.plane.state.view.version ?? version) >= version;
    await operator.until(
      'each config server has the log',
      () => operator.running.every(hasLog),
      'voters',
      4 * NOTICE_MS,
    );
    const [count] = await this.send([['EXISTS', ...keys]]);
    demand(operator.acceptsLoss || count === keys.length, 'keys', () => `${String(count)} of ${keys.length} are left`);
    const nodes = operator.running.flatMap(({ folders }) =>
      [...folders.values()].filter(({ spec }) => spec.kind === 'server'),
    );
    for (const { process } of nodes.filter(
      ({ process }) => process.node.controlPlane!.duty === 'serve' || process.node.isReplica,
    ))
      demand(
        [null, process.node.settings.values[SETTING]].includes(setting),
        'settings',
        () => `${process.name} lacks ${setting}`,
      );
  }

  private async addKeys(): Promise<void> {
    const keys = Array.from({ length: 20 }, (_, i) => `more:${this.keys.length + i}`);
    await this.send(keys.map((key) => ['SET', key, '']));
    this.keys.push(...keys);
  }

  /** Repeats the commands through any proxy until none of them fails. */
  private async send(commands: readonly Words[], rule?: string, through?: readonly Computer[]): Promise<unknown[]> {
    const { operator, outside: network, password } = this;
    const { timers } = network.machine;
    let replies: unknown[] = [];
    const attempt = async (): Promise<boolean> => {
      const client = await logIn(timers, {
        host: this.pick(through ?? operator.running).name,
        port: 6380,
        password,
        network,
      });
      replies = await within(timers, 10_000, 'the proxy', client.pipeline(commands)).finally(() => client.close());
      return !replies.some((reply) => reply instanceof Error);
    };
    await operator.until(`${commands[0][0]} succeeds`, () => attempt().catch(() => false), rule);
    return replies;
  }
}
