import type { World } from '../../base';
import { currentTransport, fitClientsToOpenFiles, REDIS_VERSION } from '../../net';
import {
  attachWatchdog,
  DataNode,
  IGNORED_SETTINGS,
  SERVER_DIRECTIVES,
  serverMetrics,
  serverSettings,
  warmUp,
  warnOfMemoryLimit,
} from '../../nodes/server';
import { chooseTransport, type Daemon } from './daemon';
import { announceInAdvance } from './data-credit';
import { prepareForTraffic } from './first-traffic';
import { inlineMore, isTriedNode } from './node-flags';

const settings = serverSettings();
const { values } = settings;

export const serverDaemon: Daemon<DataNode> = {
  name: 'cache-server',
  description: 'A Redis-compatible in-memory data node. Understands redis.conf and the flags of redis-server.',
  settings,
  ignoredSettings: Object.keys(IGNORED_SETTINGS),
  directives: SERVER_DIRECTIVES,
  versionSuffix: ` (Redis ${REDIS_VERSION} compatible) bits=64`,
  setUp: inlineMore,
  faults: values,
  metrics: { at: values, of: serverMetrics },
  check: (log) => fitClientsToOpenFiles(settings, log, false) ?? chooseTransport(values.transport, log),
  async make(world, configFile) {
    await prepareForTraffic(world, values, () => warmUp(world, settings));
    return makeNode(world, configFile);
  },
};

export function makeNode(world: World, configFile: string | null): DataNode {
  const node = new DataNode(world, settings, configFile);
  if (currentTransport() === 'native' && isTriedNode()) announceInAdvance(node.keyspace.arena.pool);
  warnOfMemoryLimit(settings, world.log);
  attachWatchdog(node);
  return node;
}
