/**
 * What does cache-server cost per operation, compared with Redis and Valkey?
 *
 * At pipeline 1 most of the cost is that of the kernel and the transport. At 64 most of it is the server's own work
 * for a command.
 */
import { newestPeers } from './peers';
import { type Bar, comparePipelines } from './pipelines';
import { CACHE_SERVER, REDIS_SERVER } from './programs';
import { circumstances, type Options, type Report } from './table';

/** Limits of our CPU per operation divided by that of the faster of the newest Redis and the newest Valkey. */
const NEWEST: Bar['targets'] = {
  1: { must: 1.08, aim: 1 },
  16: { must: 0.85, aim: 0.6 },
  64: { must: 0.78, aim: 0.5 },
};
/** The same for the redis-server in PATH. They were set for Debian's 7.0.15. */
const INSTALLED: Bar['targets'] = {
  1: { must: 1.08, aim: 1 },
  16: { must: 0.75, aim: 0.55 },
  64: { must: 0.6, aim: 0.4 },
};

export async function benchServer(options: Options): Promise<Report> {
  const newest = options.calibrate ? [] : newestPeers();
  const bars = [
    { peers: newest, targets: NEWEST },
    { peers: [REDIS_SERVER], targets: INSTALLED },
  ].filter(({ peers }) => peers.length > 0);
  const report = await comparePipelines({ ours: CACHE_SERVER, bars }, options);
  return {
    ...report,
    name: 'server',
    title: 'cache-server, Redis and Valkey: CPU per operation',
    method: [
      ...report.method,
      'Of the newest Redis and the newest Valkey, the one with less CPU counts at each pipeline.',
      ...(await circumstances([CACHE_SERVER, ...newest, REDIS_SERVER], options)),
    ],
  };
}
