/** What does active expiry cost, and how many expired keys does it leave in memory, compared with Redis and Valkey? */
import { setTimeout as sleep } from 'node:timers/promises';
import { ask, load, NUMBERS_MAX, Template } from './loader';
import { newestPeers } from './peers';
import { BenchError, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, withServers } from './programs';
import { circumstances, figure, labelOf, type Options, type Report } from './table';

const QUICK_DIVISOR = 20;
const VALUE = 'v'.repeat(32);

const EXPIRING_KEYS = 1_000_000;
/** They expire evenly, in so many steps. */
const EXPIRY_STEPS = 200;
const EXPIRY_STEP_MS = 1000;
/** Before the first key expires; from then until the measurement; and its length. */
const EXPIRY_LOADING_MS = 60_000;
const EXPIRY_SETTLING_MS = 20_000;
const EXPIRY_MEASURED_MS = 15_000;

type Servers = readonly (ServerProcess | null)[];

export async function benchExpiry(options: Options): Promise<Report> {
  const programs = options.calibrate
    ? [again(REDIS_SERVER), REDIS_SERVER]
    : [CACHE_SERVER, ...newestPeers(), REDIS_SERVER];
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const rows = await withServers(programs, (servers) => compareExpiries(servers, divisor));
  return {
    name: 'expiry',
    title: 'cache-server, Redis and Valkey: active expiry',
    method: [
      `${figure(EXPIRING_KEYS / divisor)} keys expire evenly within ${(EXPIRY_STEPS * EXPIRY_STEP_MS) / divisor / 1000} s, without clients; measured once, for ${EXPIRY_MEASURED_MS / divisor / 1000} s.`,
      ...(await circumstances(programs, options)),
    ],
    columns: ['', ...(await Promise.all(programs.map(labelOf)))],
    rows,
  };
}

async function compareExpiries(servers: Servers, divisor: number): Promise<string[][]> {
  const keysPerStep = EXPIRING_KEYS / EXPIRY_STEPS;
  const steps = EXPIRY_STEPS / divisor;
  const firstMs = Date.now() + EXPIRY_LOADING_MS / Math.sqrt(divisor);
  for (const server of servers) {
    for (let step = 0; server !== null && step < steps; step++) {
      const template = new Template('SET', 'key:#######', VALUE, 'PXAT', (firstMs + step * EXPIRY_STEP_MS).toFixed());
      await load(server.port, template, step * keysPerStep, (step + 1) * keysPerStep, NUMBERS_MAX);
    }
  }
  if (Date.now() > firstMs) throw new BenchError('the first keys have expired before the last ones were loaded');
  await sleep(firstMs + EXPIRY_SETTLING_MS / divisor - Date.now());
  const before = servers.map((server) => server?.cpuMicros() ?? 0);
  const measuredMs = EXPIRY_MEASURED_MS / divisor;
  await sleep(measuredMs);
  const cpu = servers.map((server, i) => server && (server.cpuMicros() - before[i]) / measuredMs / 10);
  const stale: (number | null)[] = [];
  for (const server of servers) {
    const size = server && parseInt((await ask(server.port, 'DBSIZE')).slice(1));
    const live = (steps - Math.ceil((Date.now() - firstMs) / EXPIRY_STEP_MS)) * keysPerStep;
    stale.push(size && (100 * (size - live)) / size);
  }
  return [
    rowOfShares(`expiry of ${figure((keysPerStep * 1000) / EXPIRY_STEP_MS)} keys/s: share of a core`, cpu),
    rowOfShares('… expired keys that are still in memory', stale),
  ];
}

function rowOfShares(name: string, percentages: readonly (number | null)[]): string[] {
  return [name, ...percentages.map((percentage) => figure(percentage, 1, ' %'))];
}
