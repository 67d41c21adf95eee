/**
 * What an operator does. A request may be refused or get no answer, because faults happen at the same time.
 */
import { MIB } from '../../../../src/base';
import { routesOutside, slotsText } from '../../../../src/slots';
import { anyOf, GROUPS } from '../cluster';
import { HOST, Server } from '../process';
import { send } from '../script';
import { isAtHome } from './faults';
import type { Action, Scene } from './scene';

const MEMBERS_MAX = 3;
const RETRY_MS = 300;
const FORCE_AFTER_MS = 2000;
const RECOVERY = 'the control plane is not recovered';

export const OPERATIONS = {
  move: {
    weight: 10,
    isHarmless: true,
    causes: ['copy', 'hold', 'hold', 'give', 'give'],
    isPossible: ({ cluster }) => cluster.view.dualWrite === null,
    begin({ availability, cluster, group, other, system }) {
      const movable = system.ledgers.slice(GROUPS.length).map(({ tag }) => tag);
      const owned = movable.filter((tag) => cluster.ownerOf(tag) === group);
      const [tags, target] = owned.length > 0 ? [owned, other] : [[anyOf(cluster.random, movable)], group];
      for (const tag of tags) availability.move(tag, target);
      cluster.request(['SLOTS', 'MOVE', slotsText(tags.map((tag) => cluster.slotOf(tag))), target]);
    },
  },
  switch: {
    weight: 3,
    isHarmless: true,
    causes: ['failover', 'promotion'],
    begin({ availability, cluster, group }) {
      availability.note(group, 'change');
      cluster.request(['GROUP', 'SWITCH', group, 'FORCE']);
    },
  },
  'force failover': {
    causes: ['failover', 'promotion'],
    // This accepts any loss, so a careful operator first looks whether the replicas are there.
    isPossible: ({ cluster, group }) => cluster.ailmentOf(group) === null,
    begin({ availability, cluster, group }) {
      availability.note(group, 'master');
      cluster.request(['GROUP', 'FAILOVER', group]);
    },
  },
  'new leader': {
    isHarmless: true,
    begin({ availability, cluster }) {
      availability.delay(cluster.configs[0], 0);
      cluster.request(['CONFIG', 'LEADER', 1 + cluster.random.below(cluster.configs.length)]);
    },
  },
  SIGTERM: {
    weight: 4,
    isHarmless: true,
    victims: ['master', 'master', 'master', 'replica', 'leader', 'proxy', 'mirror'],
    causes: ['failover', 'promotion'],
    isPossible: ({ victim }) => victim.isReady,
    begin: terminate,
  },
  'add member': {
    weight: 2,
    isHarmless: true,
    isPossible: ({ cluster, group }) => cluster.servers.filter((each) => each.group === group).length < MEMBERS_MAX,
    begin: addMember,
  },
  'remove member': {
    isHarmless: true,
    victims: ['replica', 'last replica'],
    isPossible: ({ cluster, group, system, victim }) =>
      isAtHome(victim) &&
      system.goals.length === 0 &&
      cluster.membersOf(group, 'replica').filter((each) => !system.removed.has(each)).length >
        Number(cluster.layout.groups[group - 1].hasQuorum),
    begin({ availability, cluster, group, system, victim }) {
      system.removed.add(victim);
      availability.harm(victim);
      cluster.request(['GROUP', 'REMOVE', group, victim.address]);
    },
  },
  'lower limits': {
    isHarmless: true,
    isPossible: ({ cluster }) => !cluster.layout.hasMirror,
    begin: lowerLimits,
  },
  'dual write': {
    weight: 16,
    isHarmless: true,
    needsMirror: true,
    causes: ['change of sides'],
    begin({ cluster }) {
      const { dualWrite } = cluster.view;
      if (dualWrite === null) cluster.request(['DUALWRITE', 'START', 'TO', cluster.external.address, 'FORCE']);
      else cluster.request(['DUALWRITE', 'SET-MODE', routesOutside(dualWrite) ? 'source-first' : 'target-first']);
    },
  },
  'stop dual write': {
    weight: 2,
    isHarmless: true,
    needsMirror: true,
    begin: ({ cluster }) => cluster.request(['DUALWRITE', 'STOP']),
  },
  'lose control plane': {
    weight: 2,
    isHarmless: true,
    isPossible: ({ system }) => !system.goals.includes(RECOVERY),
    begin: loseControlPlane,
  },
} satisfies Record<string, Action>;

/** The process starts again when it has ended and the time of the step is over. */
function terminate(scene: Scene): void {
  const { availability, cluster, group, system, victim } = scene;
  const { machine } = victim;
  const master = cluster.masterOf(group);
  if (victim === master && cluster.membersOf(group, 'replica').length > 0) availability.stop(master);
  else availability.harm(victim);
  let wasDiskFull = false;
  victim.terminate();
  scene.atEnd(() => undefined);
  scene.pursue(`${victim.name} does not end`, 50, () => {
    // A node that cannot save goes on, as Redis does.
    wasDiskFull ||= victim.disk.capacityBytes === 0 && victim instanceof Server && victim.layout.files !== 'none';
    if (cluster.time.nowMs < scene.endMs) return false;
    if (machine.isUp && wasDiskFull) victim.kill();
    if (!machine.isUp) system.revive(victim);
    return !machine.isUp;
  });
}

function addMember(scene: Scene): void {
  const { availability, cluster, group, system } = scene;
  const server = new Server(cluster, group, MEMBERS_MAX + ++system.addedServers, cluster.layout.groups[group - 1]);
  // It is like an absent replica until it has the data.
  availability.harm(server);
  cluster.servers.push(server);
  server.start();
  system.workload.addServer(server);
  scene.pursue(`${server.name} is not added`, RETRY_MS, () => {
    if (cluster.state.members.has(server.address)) return true;
    cluster.request(['GROUP', 'ADD', group, HOST, server.port]);
    return false;
  });
}

/** Lowers a limit for clients at the replicas, and exceeds it at the master. The replicas must still follow. */
function lowerLimits({ cluster, group, system, victim }: Scene): void {
  const key = `{${system.ledgers[group - 1].tag}}large`;
  for (const { node } of cluster.membersOf(group, 'replica')) node.settings.assign({ 'proto-max-bulk-len': MIB });
  send(cluster.outside, victim.port, [['MULTI'], ['SETRANGE', key, MIB, 'x'], ['DEL', key], ['EXEC']]);
}

function loseControlPlane(scene: Scene): void {
  const { cluster } = scene;
  for (const each of cluster.configs) {
    scene.kill(each, 'process');
    each.loseDisk();
  }
  let options: string[] = [];
  scene.pursue(RECOVERY, RETRY_MS, () => {
    if (cluster.leader?.node.plane.state.clusterId === cluster.state.clusterId) return true;
    cluster.request(['CLUSTER', 'RECOVER', ...cluster.state.members.keys(), ...options], (answer) => {
      if (answer.kind === 'value' || cluster.time.nowMs < scene.system.faultsEndMs + FORCE_AFTER_MS) return;
      // No node may have a view any more, or none can tell how a move or a change of sides has ended.
      scene.system.mayHaveStrays ||= answer.text.includes('may have given its slots');
      if (/has no view|may have given its slots|the dual write may have left/.test(answer.text))
        options = ['VIEW', JSON.stringify(cluster.view), 'FORCE'];
    });
    return false;
  });
}
