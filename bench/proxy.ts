/**
 * What does cache-proxy cost per operation, compared with twemproxy?
 *
 * All proxies are in front of the same redis-server in the same run, and only the CPU of the proxy counts. Throughput
 * depends on the slowest of client, proxy and server on the available cores, so it says little about the proxy.
 */
import { type Bar, comparePipelines } from './pipelines';
import { ServerProcess } from './processes';
import { cacheProxy, REDIS_SERVER, twemproxy } from './programs';
import { circumstances, type Options, type Report } from './table';

/** Limits of our CPU per operation divided by twemproxy's. */
const TARGETS: Bar['targets'] = {
  1: { must: 0.8, aim: 0.7 },
  16: { must: 0.25, aim: 0.18 },
  64: { must: 0.14, aim: 0.1 },
};

export async function benchProxy(options: Options): Promise<Report> {
  const backend = await ServerProcess.start(REDIS_SERVER);
  const [ours, peer] = [cacheProxy(backend.port), twemproxy(backend.port)];
  try {
    const bars = [{ peers: [peer], targets: TARGETS }];
    const report = await comparePipelines({ topic: 'Proxy', ours, bars, backendPort: backend.port }, options);
    return {
      ...report,
      name: 'proxy',
      title: `${ours.name} and ${peer.name}, in front of one ${backend.name}: CPU of the proxy per operation`,
      method: [...report.method, ...(await circumstances([ours, peer, REDIS_SERVER], options))],
    };
  } finally {
    await backend.stop();
  }
}
