/**
 * The faults of processes, machines, disks and the network. Each says whom it harms: see availability.ts.
 */
import { anyOf } from '../cluster';
import { groupOf, HOST, Server, type Ending, type Process } from '../process';
import { send } from '../script';
import type { Action, Scene, Victim } from './scene';

const SERVERS: readonly Victim[] = ['master', 'master', 'master', 'replica', 'last replica'];
const REPLICAS: readonly Victim[] = ['replica', 'last replica'];
const ANY: readonly Victim[] = [...SERVERS, 'leader', 'config', 'proxy', 'mirror'];
const FAILOVER = ['failover', 'promotion'] as const;
/** The watchdog of a data node reports so often while the main thread is busy. */
const WATCHDOG_MS = 250;
/** A slow machine does not run for up to this share of `down-after-ms` at a time. */
const STALL_SHARE_MAX = 0.1;
const UNUSED_PORT = 9;
const SLOW_LINK_MS = 60;

const isRunning = ({ victim }: Scene): boolean => victim.isReady && victim.machine.isWell;

export const FAULTS = {
  kill: { ...death('process'), weight: 4, victims: ANY },
  'power loss': { ...death('power'), weight: 2, victims: ANY },
  'lose disk': { ...death('disk'), weight: 2, victims: SERVERS },
  'attested kill': {
    causes: FAILOVER,
    begin(scene) {
      // A machine without power refuses no connection, so its master is not missed any sooner.
      if (scene.victim.machine.isUp) death('process').begin(scene);
      attest(scene);
    },
  },
  'wrong attestation': { isHarmless: true, begin: attest },
  'kill group': {
    begin(scene) {
      for (const each of scene.cluster.servers) if (each.group === scene.group) scene.kill(each, 'process');
    },
  },
  'power loss of all': {
    begin(scene) {
      for (const each of scene.cluster.all) if (each !== scene.cluster.external) scene.kill(each, 'power');
    },
  },
  'kill configs': {
    weight: 3,
    isHarmless: true,
    begin(scene) {
      const ending = anyOf(scene.cluster.random, ['process', 'power'] as const);
      for (const each of scene.cluster.configs) scene.kill(each, ending);
    },
  },
  'swap addresses': {
    weight: 2,
    victims: SERVERS,
    isPossible: (scene) => canSwap(scene, scene.victim) && canSwap(scene, strangerOf(scene)),
    begin(scene) {
      const pair = [scene.victim, strangerOf(scene)];
      swap(scene, pair);
      scene.atEnd(() => swap(scene, pair));
    },
  },
  'swap within group': {
    victims: REPLICAS,
    isPossible: (scene) => isAtHome(scene.victim) && isAtHome(scene.cluster.masterOf(scene.group)),
    begin: (scene) => swap(scene, [scene.victim, scene.cluster.masterOf(scene.group)]),
  },
  'full disk': {
    weight: 2,
    victims: SERVERS,
    isPossible: ({ victim }) => victim.disk.capacityBytes > 0,
    begin: fillDisk,
  },
  pause: {
    weight: 3,
    victims: [...ANY, 'proxy', 'external'],
    causes: FAILOVER,
    begin(scene) {
      const { availability, cluster, forMs, victim } = scene;
      if (cluster.proxies.some((each) => each === victim)) availability.delay(victim, forMs);
      else availability.harm(victim);
      // Half of the pauses begin between the commands of a turn and their replies.
      if (cluster.random.below(2) === 0) victim.machine.freezeNextTurnMs = forMs;
      else victim.pause(forMs);
      scene.atEnd(() => undefined);
      scene.expectFailover('down-after-ms');
    },
  },
  'pause all': {
    weight: 2,
    isHarmless: true,
    begin(scene) {
      for (const each of scene.cluster.all) stall(scene, each, scene.forMs + scene.cluster.random.below(20));
    },
  },
  'slow machine': { isHarmless: true, victims: ANY, begin: (scene) => starve(scene, [scene.victim]) },
  'slow machines': { isHarmless: true, begin: (scene) => starve(scene, scene.cluster.all) },
  'slow network': {
    isHarmless: true,
    victims: ANY,
    begin(scene) {
      const { availability, cluster, victim } = scene;
      const { port } = victim;
      availability.delay(victim, 10 * SLOW_LINK_MS);
      cluster.network.extraDelaysMs.set(port, SLOW_LINK_MS);
      scene.atEnd(() => cluster.network.extraDelaysMs.delete(port));
    },
  },
  busy: { weight: 2, isHarmless: true, isPossible: isRunning, begin: keepBusy },
  isolate: {
    weight: 2,
    victims: [...ANY, 'external'],
    causes: FAILOVER,
    begin(scene) {
      scene.separate([scene.victim]);
      scene.expectFailover('down-after-ms');
    },
  },
  'isolate with proxy': {
    causes: FAILOVER,
    begin(scene) {
      scene.separate([scene.victim, anyOf(scene.cluster.random, scene.cluster.proxies)]);
      scene.expectFailover('down-after-ms');
    },
  },
  'isolate group with proxy': {
    causes: FAILOVER,
    begin(scene) {
      const { proxies, random, servers } = scene.cluster;
      scene.separate([...servers.filter(({ group }) => group === scene.group), anyOf(random, proxies)]);
    },
  },
  'cut from configs': {
    weight: 2,
    victims: [...SERVERS, 'mirror'],
    causes: FAILOVER,
    begin: (scene) => scene.separate([scene.victim], scene.cluster.configs),
  },
  'cut proxy from configs': {
    isHarmless: true,
    victims: ['proxy'],
    begin(scene) {
      scene.availability.uninformed.add(scene.victim);
      scene.cut([scene.victim], scene.cluster.configs);
      scene.cut(scene.cluster.configs, [scene.victim]);
    },
  },
  'isolate configs': { weight: 2, isHarmless: true, begin: (scene) => scene.separate(scene.cluster.configs) },
  'wrong config servers': { victims: SERVERS, isPossible: isRunning, begin: misconfigure },
  'cut from master': {
    weight: 2,
    victims: [...REPLICAS, 'proxy', 'leader'],
    begin: (scene) => scene.separate([scene.victim], [scene.cluster.masterOf(scene.group)]),
  },
  'lose replies': {
    begin(scene) {
      scene.availability.harm(scene.victim);
      scene.cut([scene.victim], scene.cluster.proxies);
    },
  },
  partition: {
    begin: (scene) => scene.separate(someOf(scene, scene.cluster.all)),
  },
  'one-way cuts': {
    weight: 2,
    victims: ANY,
    begin(scene) {
      scene.availability.harm(scene.victim);
      scene.cut([scene.victim], someOf(scene, scene.cluster.all));
      scene.cut(someOf(scene, scene.cluster.all), [scene.victim]);
    },
  },
  'delay bytes': { weight: 2, victims: ['proxy', 'proxy', 'replica', 'leader', 'mirror'], begin: delayBytes },
  'break connections': { weight: 2, victims: [...ANY, 'proxy'], begin: breakConnections },
} satisfies Record<string, Action>;

function death(ending: Ending): Action {
  return {
    causes: FAILOVER,
    // An empty node may take any role, so at a foreign address it would join that group for good.
    isPossible: ({ victim }) => victim.machine.isUp && (ending !== 'disk' || isAtHome(victim)),
    begin(scene) {
      scene.kill(scene.victim, ending);
      scene.expectFailover(ending === 'power' ? 'down-after-ms' : 'lease-ms');
    },
  };
}

function attest({ cluster, group }: Scene): void {
  for (const { port } of cluster.configs)
    send(cluster.outside, port, [['NODE', 'ENDED', cluster.masterOf(group).node.runId]]);
}

function someOf<Item>({ cluster }: Scene, items: readonly Item[]): Item[] {
  return items.filter(() => cluster.random.below(5) < 2);
}

export function isAtHome(victim: Process): boolean {
  return victim instanceof Server && groupOf(victim.port) === victim.group;
}

function strangerOf({ cluster, other }: Scene): Server {
  return cluster.servers.filter(({ group }) => group === other).at(-1)!;
}

/** Only a node that has keys on its disk is bound to its group. */
function canSwap({ availability, system }: Scene, victim: Process): boolean {
  if (!(victim instanceof Server) || victim.layout.files === 'none' || system.goals.length > 0) return false;
  return (
    availability.isUndisturbed(victim) &&
    system.ledgers[victim.group - 1].writesAt(victim.node).some(({ settledMs }) => settledMs < Infinity)
  );
}

function swap({ availability }: Scene, pair: readonly Process[]): void {
  for (const each of pair) availability.harm(each);
  for (const each of pair) each.kill();
  [pair[0].port, pair[1].port] = [pair[1].port, pair[0].port];
  for (const each of pair) each.start();
}

function fillDisk(scene: Scene): void {
  const { availability, cluster } = scene;
  const victim = scene.victim as Server;
  const save = (): void => void (victim.layout.files === 'rdb' && send(cluster.outside, victim.port, [['BGSAVE']]));
  availability.harm(victim);
  victim.disk.capacityBytes = 0;
  save();
  // A switch is tried first. It fails if the master has writes that it could not store, because it does not send those.
  scene.expectFailover('unwritable-after-ms', 'switch-timeout-ms', 'lease-ms');
  scene.atEnd(() => {
    victim.disk.capacityBytes = Infinity;
    save();
  });
}

/** The config servers reach the node, but it does not reach them. */
function misconfigure(scene: Scene): void {
  const { host, machine, node } = scene.victim as Server;
  const use = (addresses: readonly string[]): void =>
    machine.run(() => node.settings.assign({ 'config-servers': addresses }));
  scene.availability.harm(scene.victim);
  use([`${HOST}:${UNUSED_PORT}`]);
  for (const each of host.connections)
    if (scene.cluster.configs.some((config) => config.host === each.peer.host)) machine.run(() => each.reset());
  scene.atEnd(() => use(scene.cluster.configs.map(({ address }) => address)));
  scene.expectFailover('unwritable-after-ms', 'switch-timeout-ms', 'lease-ms');
}

function stall(scene: Scene, victim: Process, durationMs: number): void {
  scene.availability.delay(victim, durationMs);
  victim.pause(durationMs);
  scene.atEnd(() => undefined);
}

function starve(scene: Scene, victims: readonly Process[]): void {
  const { random, state } = scene.cluster;
  for (const victim of victims) {
    scene.availability.delay(victim, scene.forMs);
    scene.repeat(() => {
      const stallMs = random.fraction() ** 2 * STALL_SHARE_MAX * state.settings['down-after-ms'];
      if (victim.machine.isWell) victim.pause(stallMs);
      return stallMs + 5 + random.below(30);
    });
  }
}

/** One long command. The watchdog is another thread on the same machine, so the same cuts apply to it. */
function keepBusy(scene: Scene): void {
  const { configs, network, time } = scene.cluster;
  const { machine, node, port } = scene.victim as Server;
  const watchdog = network.newHost(port);
  const startMs = time.nowMs;
  stall(scene, scene.victim, scene.forMs);
  scene.repeat(() => {
    const busyMs = Math.round(time.nowMs - startMs);
    if (busyMs > 0 && machine.isUp)
      for (const each of configs) send(watchdog, each.port, [['NODE', 'BUSY', node.runId, busyMs]]);
    return WATCHDOG_MS;
  });
}

/** Some connections of the victim receive nothing any more, and are reset in the end. New ones work. */
function breakConnections(scene: Scene): void {
  const { host, machine } = scene.victim;
  scene.availability.harm(scene.victim);
  for (const connection of someOf(scene, host.connections)) {
    connection.isHeld = () => true;
    scene.atEnd(() => machine.run(() => connection.reset()));
  }
}

/** What the victim sends to the master over some of its present connections arrives late. New ones work. */
function delayBytes(scene: Scene): void {
  const { availability, cluster, endMs, group, victim } = scene;
  const { host, machine } = cluster.masterOf(group);
  availability.harm(victim);
  for (const connection of host.connections) {
    if (connection.peer.host !== victim.host || connection.isHeld() || cluster.random.below(4) === 0) continue;
    connection.isHeld = () => cluster.time.nowMs < endMs;
    scene.atEnd(() => machine.run(() => connection.deliver()));
  }
}
