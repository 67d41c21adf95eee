/** The faults of the drill `linearizable`, and the clusters that get them. */
import { readFileSync } from 'node:fs';
import type { Machine } from '../../harness/machines';
import { sleep, until } from '../../harness/until';

/** The machines with each part at the start of a fault. */
export interface Places {
  readonly all: readonly Machine[];
  readonly master: Machine;
  readonly replicas: readonly Machine[];
  /** The one whose proxy has the usual name. */
  readonly proxy: Machine;
  /** Cuts a machine off from the others, but not from the clients. Returns what mends that. */
  readonly isolate: (machine: Machine, from?: readonly Machine[]) => () => void;
  /** A data node has taken so long to restart. The pause may be that much longer. */
  restartMs: number;
}

export interface Fault {
  /** Where the master is put beforehand. */
  readonly masterAt?: (places: Places) => Machine;
  readonly victim: (places: Places) => Machine;
  /** Returns a function if something must be mended. */
  readonly begin: (victim: Machine, places: Places) => unknown;
  readonly forMs: number;
  /** The longest pause of writes that is promised. */
  readonly pauseMsMax?: number;
  /** Whether each job must reach a consumer or stay in its queue, although consumers give up. */
  readonly losesNoJob?: true;
}

export interface Scenario {
  readonly does: string;
  readonly flags?: readonly string[];
  /** The delay of each packet between two machines. */
  readonly delayMs?: number;
  /** The zone of each machine. Otherwise there are three, each in its own. */
  readonly zones?: readonly string[];
  readonly faults: readonly FaultName[];
}

const DOWN_AFTER_MS = 3000;
/** This is long enough for a failover, and for writes at the successor. */
const SILENT_MS = 6000;
const FAILOVER_MS_MAX = DOWN_AFTER_MS + 2000;

const master = (places: Places): Machine => places.master;
const proxy = (places: Places): Machine => places.proxy;
const first = ({ replicas }: Places): Machine => replicas[0];
const second = ({ replicas }: Places): Machine => replicas[1];

/** The machine starts the process again. */
const KILL = { begin: (victim: Machine) => signal(victim, 'cache-server', 'SIGKILL'), forMs: 2000 };
const FREEZE = { begin: (victim: Machine) => freeze(victim, 'cache-server'), forMs: SILENT_MS };
const ISOLATE = { begin: (victim: Machine, { isolate }: Places) => isolate(victim), forMs: 8000, pauseMsMax: 6000 };

export const FAULTS = {
  'the first of two replicas is killed': { ...KILL, victim: first, pauseMsMax: 100 },
  'the second of two replicas is killed': { ...KILL, victim: second, pauseMsMax: 100 },
  'the first of two replicas is frozen': { ...FREEZE, victim: first, pauseMsMax: 100 },
  'the second of two replicas is frozen': { ...FREEZE, victim: second, pauseMsMax: 100 },
  'the last replica is killed': { ...KILL, victim: first, pauseMsMax: 1000 },
  "the last replica's machine crashes": { victim: first, begin: crash, forMs: 3000, pauseMsMax: 1000 },
  'the last replica is frozen': { ...FREEZE, victim: first, pauseMsMax: DOWN_AFTER_MS + 1000, losesNoJob: true },
  "a proxy loses its link to the master's machine ten times for half a second": {
    victim: ({ all, master: own }) => all.find((machine) => machine !== own)!,
    async begin(_, { all, isolate, master: own }) {
      const others = all.filter((machine) => machine !== own);
      for (let i = 0; i < 10; i++) {
        const mend = isolate(others[i % others.length], [own]);
        await sleep(500);
        mend();
        await sleep(1500);
      }
    },
    forMs: 0,
  },
  'zone a is lost': lostZone('a'),
  'zone b is lost': lostZone('b'),
  'zone c is lost': lostZone('c'),
  "a replica's machine is lost, and the master is killed": killedBesideLoss(first, master),
  "the master's machine is lost, and a replica is killed": killedBesideLoss(master, first),
  'the named proxy is isolated with the master': { ...ISOLATE, victim: proxy, masterAt: proxy },
  'the named proxy is isolated from the master': {
    ...ISOLATE,
    victim: proxy,
    masterAt: ({ all, proxy: named }) => all.find((machine) => machine !== named)!,
  },
  'the named proxy is frozen': { victim: proxy, begin: (victim) => freeze(victim, 'cache-proxy'), forMs: SILENT_MS },
  'the master is killed': { ...KILL, victim: master },
  'the master is frozen': { ...FREEZE, victim: master },
  "the master's machine crashes": { victim: master, begin: crash, forMs: 3000 },
  "the master's machine is isolated": { ...ISOLATE, victim: master },
  'a replica is frozen, and then the master is killed': {
    victim: master,
    async begin(victim, places) {
      const thaw = freeze(first(places), 'cache-server');
      await sleep(DOWN_AFTER_MS + 1500);
      signal(victim, 'cache-server', 'SIGKILL');
      return thaw;
    },
    forMs: 0,
  },
  'all machines crash': {
    victim: master,
    begin(_, { all }) {
      const restarts = all.map(crash);
      return () => restarts.forEach((restart) => restart());
    },
    forMs: 500,
  },
  'a switch': { victim: master, begin: (victim) => victim.cachectl('groups', 'switch', '1'), forMs: 500 },
  // The other faults know only group 1, so this one must come last.
  'a move to a new group': { victim: master, begin: (victim) => victim.cachectl('shape', '--groups', '2'), forMs: 500 },
} satisfies Record<string, Fault>;
export type FaultName = keyof typeof FAULTS;

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'lost-replica': {
    does: 'each of two replicas is killed, and frozen',
    faults: [
      'the first of two replicas is killed',
      'the second of two replicas is killed',
      'the first of two replicas is frozen',
      'the second of two replicas is frozen',
    ],
  },
  'lost-proxy': {
    does: 'the proxy with the usual name is isolated, and frozen',
    faults: [
      'the named proxy is isolated with the master',
      'the named proxy is isolated from the master',
      'the named proxy is frozen',
    ],
  },
  'two-replicas': {
    does: 'the master is killed, frozen, isolated and switched; all crash; slots move',
    faults: [
      'the master is killed',
      'the master is frozen',
      "the master's machine is isolated",
      'a switch',
      'all machines crash',
      'a move to a new group',
    ],
  },
  'one-replica': {
    does: 'the only replica is killed and frozen, and so is its master',
    flags: ['--replicas', '1'],
    faults: [
      'the last replica is killed',
      "the last replica's machine crashes",
      'the last replica is frozen',
      "the master's machine is isolated",
      'a replica is frozen, and then the master is killed',
    ],
  },
  'short-cuts': {
    does: 'links break for half a second, under clients that give up after 300 ms',
    faults: ["a proxy loses its link to the master's machine ten times for half a second"],
  },
  restarts: {
    does: 'a data node is killed while another machine is lost',
    faults: [
      "a replica's machine is lost, and the master is killed",
      "the master's machine is lost, and a replica is killed",
    ],
  },
  zones: {
    does: 'five machines with three groups lose each of their three zones; reads stay in their zone',
    flags: ['--groups', '3', '--memory-limit', '1gb', '--metrics-bind', '0.0.0.0'],
    zones: ['a', 'b', 'c', 'a', 'b'],
    faults: ['zone a is lost', 'zone b is lost', 'zone c is lost'],
  },
  'cluster-clients': {
    does: 'faults of the master, and a move, under clients of Redis Cluster',
    flags: ['--cluster-clients', 'yes'],
    faults: [
      "the master's machine is isolated",
      'the master is killed',
      'the master is frozen',
      'a move to a new group',
    ],
  },
  'slow-links': {
    does: 'faults of the master while each packet between the machines takes 10 ms',
    delayMs: 10,
    faults: ["the master's machine crashes", "the master's machine is isolated", 'the master is frozen', 'a switch'],
  },
};

/** The other machines hear nothing more, as after a loss of power. Clients see their connections end. */
function lose(machines: readonly Machine[], { all, isolate }: Places): () => void {
  const others = all.filter((each) => !machines.includes(each));
  // The cuts take a second, and the machines must go silent at the same moment.
  for (const pid of machines.flatMap(({ pids }) => pids)) process.kill(pid, 'SIGSTOP');
  const mends = [...machines.map((each) => isolate(each, others)), ...machines.map(crash)];
  return () => mends.forEach((mend) => mend());
}

function lostZone(zone: string): Fault {
  const inZone = ({ all }: Places): Machine[] => all.filter(({ flags }) => flags[flags.indexOf('--zone') + 1] === zone);
  return {
    victim: (places) => inZone(places)[0],
    begin: (_, places) => lose(inZone(places), places),
    forMs: 10_000,
    pauseMsMax: FAILOVER_MS_MAX,
  };
}

function killedBesideLoss(lost: Fault['victim'], killed: Fault['victim']): Fault {
  return {
    victim: lost,
    async begin(victim, places) {
      const mend = lose([victim], places);
      await sleep(500);
      const starts = (): number => killed(places).dataLogs[0].split('Waiting for the config servers').length;
      const [before, killedMs] = [starts(), performance.now()];
      signal(killed(places), 'cache-server', 'SIGKILL');
      await until('the data node restarts', () => starts() > before);
      places.restartMs = performance.now() - killedMs;
      return mend;
    },
    forMs: 8000,
    pauseMsMax: FAILOVER_MS_MAX,
  };
}

function signal({ host, pids }: Machine, program: string, name: NodeJS.Signals): number[] {
  const found = pids.filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(program));
  if (found.length === 0) throw new Error(`${host} runs no ${program}`);
  for (const pid of found) process.kill(pid, name);
  return found;
}

function freeze(machine: Machine, program: string): () => void {
  const frozen = signal(machine, program, 'SIGSTOP');
  return () => machine.pids.forEach((pid) => frozen.includes(pid) && process.kill(pid, 'SIGCONT'));
}

function crash(machine: Machine): () => void {
  machine.crash();
  return () => machine.start();
}
