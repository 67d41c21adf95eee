/**
 * The faults and operations of the stage `linearizable`. The nth config server, proxy and member of each group share a machine.
 *
 * The judge excuses no loss. So a step that destroys a copy of the data is played only as the first of an episode, while
 * another member has each acknowledged write. What destroys a copy depends on the files that the members keep.
 */
import { slotsText } from '../../../../src/slots';
import { anyOf, type Cluster } from '../cluster';
import type { Ending, GroupLayout, Process } from '../process';

const SLOW_LINK_MS = 80;

/** By kind of files, the endings after which a member lacks writes that it had. */
const DESTROYING: Record<GroupLayout['files'], readonly Ending[]> = {
  always: ['disk'],
  everysec: ['disk', 'power'],
  rdb: ['disk', 'power', 'process'],
  none: ['disk', 'power', 'process', 'exit'],
};

export const machineWith = (cluster: Cluster, process: Process): Process[] =>
  cluster.all.filter(({ port }) => port % 10 === process.port % 10);

/** Each returns the processes that a step strikes. */
export const VICTIMS = {
  master: (cluster, group) => [cluster.masterOf(group)],
  replica: (cluster, group) => cluster.membersOf(group, 'replica').slice(0, 1),
  'last replica': (cluster, group) => cluster.membersOf(group, 'replica').slice(-1),
  replicas: (cluster, group) => cluster.membersOf(group, 'replica'),
  group: ({ servers }, group) => servers.filter((server) => server.group === group),
  proxy: ({ proxies, random }) => [anyOf(random, proxies)],
  'master and proxy': (cluster, group) => [cluster.masterOf(group), anyOf(cluster.random, cluster.proxies)],
  leader: ({ leader }) => (leader === undefined ? [] : [leader]),
  configs: ({ configs }) => configs,
  "master's machine": (cluster, group) => machineWith(cluster, cluster.masterOf(group)),
  "replica's machine": (cluster, group) =>
    machineWith(cluster, anyOf(cluster.random, cluster.membersOf(group, 'replica'))),
  all: ({ all }) => all,
} satisfies Record<string, (cluster: Cluster, group: number) => readonly Process[]>;
export type Victim = keyof typeof VICTIMS;

/** One step while it runs. */
export interface Strike {
  readonly cluster: Cluster;
  readonly victims: readonly Process[];
  readonly group: number;
  readonly tags: readonly string[];
  readonly forMs: number;
  readonly isFirst: boolean;
  /** Runs a task when the time of the step is over. */
  readonly atEnd: (task: () => void) => void;
  /** Cuts one direction until then. */
  readonly cut: (senders: readonly Process[], receivers: readonly Process[]) => void;
}

interface Fault {
  /** How often a seed draws it, compared with the others. */
  readonly weight: number;
  readonly victims: readonly Victim[];
  /** How it ends its victims. */
  readonly ending?: Ending;
  readonly begin: (strike: Strike) => void;
}

const ONE: readonly Victim[] = ['master', 'master', 'replica', 'last replica', "master's machine", "replica's machine"];
const ANY: readonly Victim[] = [...ONE, 'replicas', 'proxy', 'leader', 'configs'];

export const FAULTS = {
  kill: death('process', 4, [...ANY, 'group', 'all']),
  'power loss': death('power', 2, [...ANY, 'group', 'all']),
  'lose disk': death('disk', 1, ['master', 'replica', 'last replica']),
  restart: {
    weight: 2,
    victims: [...ANY, 'group', 'all'],
    ending: 'exit',
    begin({ atEnd, victims }) {
      for (const victim of victims) if (victim.isReady) victim.terminate();
      atEnd(() => revive(victims));
    },
  },
  freeze: {
    weight: 5,
    victims: [...ANY, 'proxy', 'proxy', 'all'],
    begin({ cluster, forMs, victims }) {
      for (const victim of victims) {
        // Half of the freezes begin between the commands of a turn and what the process sends for them.
        if (cluster.random.below(2) === 0) victim.machine.freezeNextTurnMs = forMs;
        else victim.pause(forMs);
      }
    },
  },
  isolate: {
    weight: 6,
    victims: [...ANY, "master's machine", 'master and proxy', 'group'],
    begin: (strike) => separate(strike, strike.cluster.all),
  },
  'cut from master': {
    weight: 3,
    victims: ['replica', 'last replica', 'replicas', 'proxy', 'configs'],
    begin: (strike) => separate(strike, [strike.cluster.masterOf(strike.group)]),
  },
  'cut from configs': {
    weight: 1,
    victims: ['master', 'replica', 'proxy'],
    begin: (strike) => separate(strike, strike.cluster.configs),
  },
  'one-way cuts': {
    weight: 1,
    victims: ONE,
    begin({ cluster, cut, victims }) {
      const some = (): Process[] => cluster.all.filter(() => cluster.random.below(2) === 0);
      cut(victims, some());
      cut(some(), victims);
    },
  },
  'reset links': {
    weight: 2,
    victims: ['master', 'master', 'replica', 'proxy'],
    begin({ cluster, victims }) {
      for (const { host, machine } of victims) {
        const links = host.connections.filter(({ peer }) => cluster.servers.some((each) => each.host === peer.host));
        machine.run(() => links.forEach((link) => link.reset()));
      }
    },
  },
  'slow links': {
    weight: 2,
    victims: ['master', 'replica', 'last replica', 'replicas', 'configs'],
    begin({ atEnd, cluster, victims }) {
      const { extraDelaysMs } = cluster.network;
      for (const { port } of victims) extraDelaysMs.set(port, SLOW_LINK_MS);
      atEnd(() => victims.forEach(({ port }) => extraDelaysMs.delete(port)));
    },
  },
  switch: {
    weight: 3,
    victims: ['master'],
    begin: ({ cluster, group }) => cluster.request(['GROUP', 'SWITCH', group]),
  },
  // Without FORCE, the operator accepts no loss.
  failover: {
    weight: 1,
    victims: ['master'],
    begin: ({ cluster, group }) => cluster.request(['GROUP', 'FAILOVER', group]),
  },
  move: {
    weight: 3,
    victims: ['master'],
    begin({ cluster, tags }) {
      const source = cluster.ownerOf(anyOf(cluster.random, tags));
      const slots = tags.filter((tag) => cluster.ownerOf(tag) === source).map((tag) => cluster.slotOf(tag));
      cluster.request(['SLOTS', 'MOVE', slotsText(slots), cluster.groups.find((group) => group !== source)!]);
    },
  },
} satisfies Record<string, Fault>;
/** These steps have no duration. */
export const MOMENTARY: readonly FaultName[] = ['reset links', 'switch', 'failover', 'move'];
export type FaultName = keyof typeof FAULTS;

/** Whether another copy of each acknowledged write outlives this step. */
export function leavesCopy(name: FaultName, { cluster, isFirst, victims }: Strike): boolean {
  const { ending }: Fault = FAULTS[name];
  const destroyed = cluster.servers.filter(
    (server) => victims.includes(server) && ending !== undefined && DESTROYING[server.layout.files].includes(ending),
  );
  const groups = new Set(destroyed.map(({ group }) => group));
  return destroyed.length === 0 || (isFirst && groups.size === destroyed.length);
}

export function revive(processes: readonly Process[]): void {
  for (const each of processes) if (!each.machine.isUp) each.start();
}

function death(ending: Ending, weight: number, victims: readonly Victim[]): Fault {
  return {
    weight,
    victims,
    ending,
    begin(strike) {
      for (const victim of strike.victims) victim.kill(ending);
      strike.atEnd(() => revive(strike.victims));
    },
  };
}

function separate({ cut, victims }: Strike, others: readonly Process[]): void {
  const rest = others.filter((each) => !victims.includes(each));
  cut(victims, rest);
  cut(rest, victims);
}
