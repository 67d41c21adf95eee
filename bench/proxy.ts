/**
 * What does cache-proxy cost per operation, compared with twemproxy?
 *
 * Both are in front of the same redis-server in the same run, and only the CPU of the proxy counts. Throughput
 * depends on the slowest of client, proxy and server on the available cores, so it says little about the proxy.
 */
import { compareServers, COMPARISON_METHOD, comparisonColumns } from './cost-comparison';
import { ServerProcess } from './processes';
import { again, cacheProxy, REDIS_SERVER, startContenders, stopContenders, twemproxy } from './programs';
import { circumstances, type Options, type Report, type Target } from './table';

/** Limits of our CPU per operation divided by twemproxy's, by pipeline. */
const TARGETS: ReadonlyMap<number, Target> = new Map([
  [1, { must: 1.0, aim: 0.8 }],
  [16, { must: 0.4, aim: 0.3 }],
  [64, { must: 0.18, aim: 0.12 }],
]);

export async function benchProxy(options: Options): Promise<Report> {
  const backend = await ServerProcess.start(REDIS_SERVER);
  const peer = twemproxy(backend.port);
  const ours = options.calibrate ? again(peer) : cacheProxy(backend.port);
  try {
    const contenders = await startContenders(ours, peer);
    try {
      return {
        name: 'proxy',
        title: `${ours.name} and ${peer.name}, in front of one ${backend.name}: CPU of the proxy per operation`,
        method: [...COMPARISON_METHOD, ...(await circumstances([ours, peer, REDIS_SERVER], options))],
        columns: comparisonColumns(ours.name, peer.name),
        rows: await compareServers(contenders, TARGETS, options),
      };
    } finally {
      await stopContenders(contenders);
    }
  } finally {
    await backend.stop();
  }
}
