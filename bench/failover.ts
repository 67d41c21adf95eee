/**
 * How long do writes wait when a master is lost? One table has `slotcache node`, separate daemons and Redis with Sentinel.
 *
 * The two setups of slotcache differ after a crash: a machine reports that its child has ended, while separate daemons
 * wait for the lease of the dead master.
 */
import { DOWN_AFTER_MS } from '../test/drill/control/formation';
import { FAILOVER_ROUNDS, failoverRows, passedDrill, TIME_COLUMNS, timeRow } from './faults';
import { machineKills } from './platform';
import { CACHE_SERVER, REDIS_SERVER } from './programs';
import { SENTINEL_METHOD, sentinelRows } from './sentinel';
import { circumstances, type Options, type Report } from './table';

const MACHINE_ROUNDS = 20;

export async function benchFailover(options: Options): Promise<Report> {
  const machines = timeRow('master killed (`kill -9`)', await machineKills(options.quick ? 2 : MACHINE_ROUNDS));
  const daemons = await failoverRows(passedDrill, '', options.quick ? 1 : FAILOVER_ROUNDS);
  const sentinel = await sentinelRows(options);
  return {
    name: 'failover',
    title: 'slotcache node, separate daemons, and Redis with Sentinel',
    method: [
      'A time lasts until the next write, unless its row names another end.',
      '`slotcache node`: three machines with TLS, and two groups of a master and a replica. Only the process of the master is killed. Eight clients write to a proxy every 5 ms, and the longest wait of a round counts.',
      `Separate daemons: three network namespaces act as zones. Each has a config server, a data node of the same group, and a proxy. A client writes each millisecond through a proxy outside the master's zone. \`down-after-ms\` is ${DOWN_AFTER_MS}, the default.`,
      `Sentinel: ${SENTINEL_METHOD}`,
      ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
    ],
    columns: ['ms', ...TIME_COLUMNS],
    rows: [
      ...inSetup('`slotcache node`', [machines]),
      ...inSetup('daemons', daemons),
      ...inSetup('Sentinel', sentinel),
    ],
  };
}

function inSetup(setup: string, rows: readonly string[][]): string[][] {
  return rows.map(([label, ...cells]) => [`${setup}, ${label}`, ...cells]);
}
