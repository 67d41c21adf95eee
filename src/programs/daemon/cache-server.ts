import { readdirSync, readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { currentTransport, fitClientsToOpenFiles, makeBatchThreads, REDIS_VERSION } from '../../net';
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
import { inlineMore } from './node-flags';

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
    // The warm-up comes first, so that the objects of the node get the shapes for which the code was compiled.
    // A member of a cluster gets none: it runs other code than a lone node, and its group may be waiting for it.
    if (values['config-servers'].length === 0 && !isOverloaded()) await warmUp(world);
    const reason = currentTransport() === 'native' ? useBatchThreads() : null;
    if (reason !== null) world.log('verbose', `Background threads keep their scheduling policy: ${reason}`);
    const node = new DataNode(world, settings, configFile);
    warnOfMemoryLimit(settings, world.log);
    attachWatchdog(node);
    return node;
  },
};

/**
 * The warm-up costs most of a second of CPU, to save the first clients 20 ms. Where processes already wait for a core, that
 * would delay the start by seconds, and slow down the nodes that serve. Both numbers are the host's, also in a container.
 */
function isOverloaded(): boolean {
  return loadavg()[0] > 1.5 * cpus().length;
}

/**
 * Gives all threads of the process but the main one Linux's policy SCHED_BATCH. Returns null, or the reason why not.
 *
 * These threads collect garbage, compile and write files. If no core is idle, one that wakes up by default interrupts the
 * event loop at once, for milliseconds. With SCHED_BATCH it waits until the current time slice ends, and has the same share
 * of CPU. SCHED_IDLE is no alternative: on a busy machine, the event loop then waits a second for the collector (measured).
 */
function useBatchThreads(): string | null {
  try {
    // The `SystemCallFilter` of a systemd unit ends a process that makes a forbidden call.
    const isFiltered = /^Seccomp:\s*2/m.test(readFileSync('/proc/self/status', 'latin1'));
    if (isFiltered && process.env.INVOCATION_ID !== undefined) return 'systemd filters system calls';
    const threads = readdirSync('/proc/self/task').map(Number);
    makeBatchThreads(threads.filter((thread) => thread !== process.pid));
    return null;
  } catch (error) {
    return (error as Error).message.split('\n')[0];
  }
}
