/**
 * The servers with which the client libraries are tested: anything that behaves like a Redis server
 * and can be started on a port.
 *
 * A target starts once per test file. It may be stopped and started again on the same port, as after a
 * crash.
 */
import { ProxyNode, proxySettings, realWorld, startServer } from '../../../src/public';

export interface RunningTarget {
  readonly host: string;
  readonly port: number;
  readonly url: string;
  stop(): Promise<void>;
}

export interface TargetSettings {
  readonly port?: number;
  readonly requirepass?: string;
}

export interface Target {
  readonly name: string;
  start(settings?: TargetSettings): Promise<RunningTarget>;
}

export const targets: readonly Target[] = [
  {
    name: 'data node',
    start: (settings = {}) => startServer(settings),
  },
  {
    name: 'proxy',
    start: startBehindProxy,
  },
];

/** Two data nodes behind a proxy, which together form one target. */
async function startBehindProxy(given: TargetSettings = {}): Promise<RunningTarget> {
  const servers = [await startServer(), await startServer()];
  const settings = proxySettings();
  settings.assign({
    bind: ['127.0.0.1'],
    'slot-rules': 'bull:*: bq:*:',
    port: given.port ?? 0,
    requirepass: given.requirepass ?? '',
  });
  for (const [i, { host, port }] of servers.entries())
    settings.set('group', [String(i + 1), `${host}:${port}`], 'file');
  const proxy = new ProxyNode(realWorld(), settings);
  await proxy.start();
  const address = given.port === undefined ? await proxy.listen({ host: '127.0.0.1', port: 0 }) : proxy.addresses[0];
  const { host, port } = address as { host: string; port: number };
  return {
    host,
    port,
    url: `redis://${host}:${port}`,
    stop: async () => {
      await proxy.stop();
      await Promise.all(servers.map((server) => server.stop()));
    },
  };
}

/** All 256 bytes, followed by two that are not valid UTF-8. */
export const EVERY_BYTE = Buffer.concat([
  Buffer.from(Array.from({ length: 256 }, (_, i) => i)),
  Buffer.from([0xc3, 0x28]),
]);

/** Bytes without repetition, so that a lost or duplicated chunk is detected. */
export function largeValue(megabytes: number): Buffer {
  const value = Buffer.allocUnsafe(megabytes * 1_000_000);
  for (let i = 0; i + 4 <= value.length; i += 4) value.writeUInt32LE((i * 2654435761) >>> 0, i);
  return value;
}
