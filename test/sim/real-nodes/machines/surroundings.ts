/**
 * The events of the stage `machines` that come from outside the product: clocks, disks, addresses, DNS, greedy clients and
 * other operators. Each leaves what the operator must mend to the judgement that follows it.
 */
import { DAY_MS, MINUTE_MS } from '../../../../src/base';
import { Client } from '../../../../src/net';
import { demand } from '../../models/violation';
import type { Computer } from './computer';
import type { Years } from './machines';
import { NOTICE_MS } from './operator';

type Event = (years: Years, computer: Computer) => unknown;

const CLIENTS_MAX = 20;

/** Fewer machines have no majority that could outvote one. */
const ofThree =
  (event: Event): Event =>
  (years, computer) =>
    years.operator.running.length >= 3 && event(years, computer);

export const SURROUNDINGS = {
  'a wrong clock': ofThree(async (years, computer) => {
    const { operator, pick } = years;
    const isAtBoot = pick([true, false]);
    for (const each of isAtBoot ? pick([[computer], operator.running]) : []) each.powerOff();
    computer.clock.set(pick([10 * MINUTE_MS, 2 * DAY_MS, 2 * DAY_MS, -2 * DAY_MS]));
    for (const each of operator.computers.values()) each.start();
    await operator.sleep(3 * NOTICE_MS);
    await expectFinding(years, 'clock-differs');
    const group = computer.groups.at(0) ?? 1;
    const { masters } = operator;
    await pick([
      () => operator.cachectl(`groups switch ${group} --to ${computer.name}:${computer.portOf(group)}`),
      () => operator.cachectl(`shape --groups ${masters.length + 1}`, 20_000),
      () => masters.find(({ group: id }) => id === group)?.process.kill(),
    ])();
  }),
  'a drifting clock': ofThree(async (years, computer) => {
    computer.clock.set(0, years.pick([0.1, -0.1]));
    await years.operator.sleep(20_000);
    await expectFinding(years, 'clock-differs');
  }),
  'a disk that returns to an earlier state': ofThree(async (years, any) => {
    const { operator, pick } = years;
    // The hard case is a follower, because its leader stays and remembers what it has acknowledged.
    const leader = (await operator.status())?.leader;
    const rows = await operator.control.read('MACHINE LIST');
    const follows = ({ name }: Computer): boolean =>
      rows.some((row) => row.host === name && row.config && row.config !== leader);
    const computer = pick([any, ...operator.running.filter(follows)]);
    const restore = computer.snapshot();
    await years.changeSetting();
    await years.writeMore();
    computer.powerOff();
    restore();
    await operator.sleep(pick([0, NOTICE_MS]));
    computer.start();
    await years.expectSurvival();
  }),
  'a clone': ofThree(async (years, computer) => {
    const { operator, pick } = years;
    const clone = computer.cloneAt(operator.newName());
    await years.changeSetting();
    const isOff = pick([false, false, true]);
    if (isOff) computer.powerOff();
    clone.start();
    await operator.sleep(2 * NOTICE_MS);
    await years.changeSetting();
    computer.start();
    await operator.until('the clone is refused', () => clone.refusal.includes('another machine'), 'identity');
    demand(computer.isSupervised, 'identity', () => `the original is refused: ${computer.refusal}`);
    clone.powerOff();
    await years.expectSurvival();
  }),
  async 'new addresses'({ operator, pick }, computer) {
    // Each machine learns the names of the others in its own rounds.
    await operator.sleep(2 * NOTICE_MS);
    const { computers, running } = operator;
    const moved = pick([[computer], running, running, running.slice(1)]);
    const isSwap = moved.length > 1 && pick([true, false]);
    const names = new Map(moved.map(({ name }, i) => [name, isSwap ? moved.at(i - 1)!.name : operator.newName()]));
    const pairs = Array.from(names, (pair) => pair.join('='));
    const peers = computer.peers.map((name) => names.get(name) ?? name);
    if (pick([true, false])) await Promise.all(moved.map((each) => each.stop()));
    for (const each of moved) {
      each.powerOff();
      computers.delete(each.name);
    }
    await operator.sleep(pick([0, NOTICE_MS]));
    for (const each of moved) {
      each.rename(pairs, peers);
      computers.set(each.name, each);
      each.start();
      await operator.sleep(pick([0, 2000]));
    }
  },
  'slow DNS': ofThree(async (years, computer) => {
    const { network, operator, pick } = years;
    network.lookupMs = pick([1500, 5000]);
    await computer.restart();
    await years.expectSurvival();
    // Each process has looked its names up by now.
    await operator.sleep(3 * network.lookupMs);
    network.lookupMs = 0;
  }),
  'no DNS': ofThree(async (years) => {
    const { network, operator, pick } = years;
    network.lookupMs = Infinity;
    const { computer } = pick(operator.masters);
    computer.powerOff();
    await years.expectWrites();
    network.lookupMs = 0;
    computer.start();
  }),
  'clients that take all connections': ofThree(async (years) => {
    const { operator, outside } = years;
    const isSet = await operator.cachectl(`settings set maxclients ${CLIENTS_MAX}`);
    demand(isSet, 'settings', () => 'maxclients is refused');
    const clients: Client[] = [];
    const leak = async (): Promise<void> => {
      for (const { name: host, groups, portOf } of operator.running)
        for (const port of groups.flatMap((group) => Array<number>(CLIENTS_MAX).fill(portOf(group))))
          await Client.connect({ host, port }, outside.machine.timers, {}, {}, null, outside).then(
            (client) => clients.push(client),
            () => undefined,
          );
    };
    await leak();
    years.pick(operator.masters).process.kill();
    await operator.sleep(500);
    await leak();
    await years.expectWrites();
    await operator.mend();
    await years.changeSetting();
    await operator.cachectl('settings set maxclients 10000');
    await years.judge();
    for (const client of clients) void client.close();
  }),
  'an upgrade by several operators at once': ofThree(async (years) => {
    const { operator } = years;
    if (!(await operator.haveAllCopies())) return;
    const stopped = new Set<string>();
    const upgrade = async (computer: Computer): Promise<void> => {
      await operator.until(
        'it may stop',
        () => operator.cachectl(`machines ok-to-stop ${computer.name}`),
        'stops',
        600_000,
      );
      stopped.add(computer.name);
      demand(stopped.size === 1, 'stops', () => `${[...stopped].join(' and ')} may stop at once`);
      await operator.sleep(years.pick([0, 2000]));
      await computer.restart();
      stopped.delete(computer.name);
    };
    await Promise.all(operator.running.map(upgrade));
    // With fewer replicas, not each machine can lead each group.
    if (operator.running.some(({ groups }) => groups.length < operator.masters.length)) return;
    const isSpread = (): boolean => {
      const counts = operator.running.map(
        (each) => operator.masters.filter(({ computer }) => computer === each).length,
      );
      return Math.max(...counts) - Math.min(...counts) <= 1;
    };
    await operator.until('the masters are spread', isSpread, 'placement', 2 * MINUTE_MS);
  }),
} satisfies Record<string, Event>;

async function expectFinding({ operator }: Years, kind: string): Promise<void> {
  const isFound = async () => (await operator.status())?.problems!.some(({ health }) => health === kind) === true;
  await operator.until(`status has ${kind}`, isFound, 'findings', 5 * NOTICE_MS);
}
