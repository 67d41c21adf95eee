/**
 * Measures any number of servers in interleaved rounds.
 *
 * In each round all servers run a case before the next case begins: either one after the other, or at the same time
 * in slices (slices.ts), which has much less noise. The order is reversed every round. Only figures of the same round
 * are divided by each other; cost-comparison.ts does that.
 */
import type { ServerProcess } from './processes';
import { CLIENTS, type Load, redisBenchmarkInSlices } from './redis-benchmark';
import type { Options } from './table';

/** The least number of pipelines that each client sends in a round, and the least number of requests. */
const BATCHES_MIN = 4;
const REQUESTS_MIN = 800;

/** The cost of one case for one server. */
export interface Cost {
  /** CPU per operation in µs. */
  readonly cpuMicros: number;
  readonly operationsPerSecond: number;
}

/** The costs of one case for one server, by round. It is empty if the server is missing. */
export type Series = readonly Cost[];

/** Runs a case once. */
export type Measurement = (server: ServerProcess, schedule: Schedule) => Promise<Cost>;

/** Opens the connections of all clients, sends the requests and closes. Resolves with the operations per second. */
type Send = (server: ServerProcess, requests: number) => Promise<number>;

/** Reads the CPU time in µs that counts as that of a server. */
type Meter = (server: ServerProcess) => number;

const ownCpu: Meter = (server) => server.cpuMicros();

export interface Schedule {
  readonly rounds: number;
  /** Rounds that are not counted. In them V8 compiles the code, and `paced` finds the number of requests. */
  readonly warmUps: number;
  /** How long one server runs one case; 0 if the case has a fixed amount of work. */
  readonly roundMs: number;
  /** Whether the servers run a case at the same time. Its load must then wait for its turns (see slices.ts). */
  readonly isSliced: boolean;
}

/** For the cases of `paced`, `pacedLoad` and `fixedLoad`. */
export function slicedRounds({ quick }: Pick<Options, 'quick'>, rounds = 7, roundMs = 400): Schedule {
  if (quick) return { rounds: 1, warmUps: 1, roundMs: 40, isSliced: true };
  return { rounds, warmUps: 3, roundMs, isSliced: true };
}

/** For cases that take a second or more. The caller warms the servers up. */
export function longRounds({ quick }: Pick<Options, 'quick'>): Schedule {
  return { rounds: quick ? 1 : 5, warmUps: 0, roundMs: 0, isSliced: false };
}

/** Runs all cases on all servers. Returns the costs by case, then by server. */
export async function inRounds(
  servers: readonly (ServerProcess | null)[],
  cases: readonly Measurement[],
  schedule: Schedule,
): Promise<Series[][]> {
  const { rounds, warmUps } = schedule;
  const costs = cases.map(() => servers.map((): Cost[] => []));
  const order = [...servers.entries()];
  for (let round = -warmUps; round < rounds; round++) {
    console.error(round < 0 ? 'warming up' : `round ${round + 1} of ${rounds}`);
    for (const [i, measure] of cases.entries()) {
      const measureOne = async ([j, server]: (typeof order)[number]): Promise<void> => {
        if (server === null) return;
        const cost = await measure(server, schedule);
        if (round >= 0) costs[i][j].push(cost);
      };
      if (schedule.isSliced) await Promise.all(order.map(measureOne));
      else for (const entry of order) await measureOne(entry);
    }
    order.reverse();
  }
  return costs;
}

/**
 * A case that lasts about `roundMs` on every server: the number of requests follows the server's rate in the
 * previous round. It is a multiple of the pipelines of all clients.
 */
export function paced(pipeline: number, send: Send, meter = ownCpu): Measurement {
  const batch = CLIENTS * pipeline;
  const rates = new Map<ServerProcess, number>();
  return async (server, schedule) => {
    const wanted = Math.max(((rates.get(server) ?? 0) * schedule.roundMs) / 1000, BATCHES_MIN * batch, REQUESTS_MIN);
    const cost = await runOnce(server, send, Math.round(wanted / batch) * batch, meter);
    rates.set(server, cost.operationsPerSecond);
    return cost;
  };
}

/** A paced case of redis-benchmark. */
export function pacedLoad(load: Omit<Load, 'requests'>, meter = ownCpu): Measurement {
  return paced(load.pipeline, ({ port }, requests) => redisBenchmarkInSlices(port, { ...load, requests }), meter);
}

/** A case of redis-benchmark with the same number of requests in every round. */
export function fixedLoad(load: Load): Measurement {
  const send: Send = ({ port }, requests) => redisBenchmarkInSlices(port, { ...load, requests });
  return (server) => runOnce(server, send, load.requests);
}

/** The CPU includes that for opening the connections, and that of the idle server between its slices. */
async function runOnce(server: ServerProcess, send: Send, requests: number, meter = ownCpu): Promise<Cost> {
  const before = meter(server);
  const operationsPerSecond = await send(server, requests);
  return { cpuMicros: (meter(server) - before) / requests, operationsPerSecond };
}

/** The cost of each of the `count` operations that `work` causes. */
export async function costOf(server: ServerProcess, count: number, work: () => Promise<void>): Promise<Cost> {
  const [cpuBefore, startMs] = [server.cpuMicros(), performance.now()];
  await work();
  return {
    cpuMicros: (server.cpuMicros() - cpuBefore) / count,
    operationsPerSecond: (1000 * count) / (performance.now() - startMs),
  };
}
