import { disposable, realTimers, realWorld, type SettingsInput, type World } from '../../base';
import { addressText, networkOf, systemNetwork } from '../../net';
import { DataNode } from './data-node';
import { serverSettings, type ServerSettings } from './settings';
import { attachWatchdog } from './watchdog/watchdog';

/** A running server. */
export interface RunningServer {
  readonly host: string;
  readonly port: number;
  /** `redis://host:port`, for clients. */
  readonly url: string;
  /** The node itself, for its keyspace, its statistics and connections in memory. */
  readonly node: DataNode;
  /**
   * Saves the data if there are save points, as at SIGTERM, and closes everything.
   * @throws CacheError FILE_FAILED (rejects) if the save fails; the server has stopped anyway
   */
  stop(): Promise<void>;
}

/**
 * Starts a data node in this process. By default it listens on 127.0.0.1 and a free port, and stores
 * nothing on disk. The settings are those of cache-server (and redis.conf) by name, for example
 * `{ port: 6379, dir: 'data', appendonly: 'yes' }`. For tests, `slotcache/testing` has a `startServer` that can also
 * seed data, advance time and inject faults.
 * @throws CacheError LISTEN_FAILED, BAD_SETTING, FILE_FAILED, BAD_RDB, BAD_AOF (rejects)
 */
export async function startServer(
  settings: SettingsInput<ServerSettings['table']> = {},
  world: World = realWorld(),
): Promise<RunningServer & AsyncDisposable> {
  const all = serverSettings();
  const isPortOpen = settings.port === undefined;
  all.assign({ bind: ['127.0.0.1'], save: [], ...(isPortOpen ? { port: 0 } : {}), ...settings });
  const node = new DataNode(world, all);
  if (world.timers === realTimers && networkOf(world) === systemNetwork) attachWatchdog(node);
  await node.start();
  const where =
    isPortOpen || node.addresses.length === 0 ? await node.listen({ host: '127.0.0.1', port: 0 }) : node.addresses[0];
  const { host, port } = 'port' in where ? where : { host: where.path, port: 0 };
  return disposable({ host, port, url: `redis://${addressText(where)}`, node, stop: () => node.stop() });
}
