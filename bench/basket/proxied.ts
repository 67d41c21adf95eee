/** What do cache-proxy and cache-server cost together, compared with a peer to which the clients connect directly? */
import { middleOf, ratioOf } from '../cost-comparison';
import { type Program, ServerProcess } from '../processes';
import { CACHE_SERVER, cacheProxy, withServers } from '../programs';
import { RANDOM } from '../redis-benchmark';
import { pacedLoad, type Schedule } from '../rounds';
import { figure, labelOf, type Table } from '../table';
import { DATASETS, value } from './datasets';
import { inWarmRounds } from './measure';

export const PROXIED = 'proxy and server together';

const LOADS = [1, 16, 64].flatMap((pipeline) =>
  [`SET token:${RANDOM} ${value(30)}`, `GET token:${RANDOM}`].map((line) => ({
    words: line.split(' '),
    pipeline,
    range: DATASETS.tokens.range,
  })),
);

export async function compareProxied(peer: Program, schedule: Schedule): Promise<Table> {
  const backend = await ServerProcess.start(CACHE_SERVER);
  try {
    const costs = await withServers([cacheProxy(backend.port), peer], async (servers) => {
      for (const server of servers) if (server !== null) await DATASETS.tokens.fill(server);
      const cases = LOADS.map((load) =>
        pacedLoad(load, (server) => server.cpuMicros() + (server === servers[0] ? backend.cpuMicros() : 0)),
      );
      return inWarmRounds(servers, cases, schedule);
    });
    return {
      columns: ['µs/op, 30 B', PROXIED, `${await labelOf(peer)}, direct`, 'ratio'],
      rows: costs.map((sides, i) => [
        `${LOADS[i].words[0]}, P=${LOADS[i].pipeline}`,
        ...sides.map((series) => figure(middleOf(series)?.cpuMicros ?? null, 2)),
        figure(ratioOf(sides[0], sides[1]), 2),
      ]),
    };
  } finally {
    await backend.stop();
  }
}
