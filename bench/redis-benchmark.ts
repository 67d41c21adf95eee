/**
 * redis-benchmark: the load generator for measurements of CPU per operation. It is written in C, so one core is
 * enough to keep a server busy, and it is widely known.
 */
import { BenchError, run } from './processes';
import { runInSlices } from './slices';

export const CLIENTS = 50;
const REMEDY = 'install it (Debian package redis-tools)';

/** The placeholder for a random number of 12 digits below the load's `range`, new for each command. */
export const RANDOM = '__rand_int__';

/** The commands to send. */
export interface Load {
  /** The words of a command, or options that select a built-in test. */
  readonly words: readonly string[];
  readonly requests: number;
  readonly pipeline: number;
  readonly range: number;
  readonly clients?: number;
}

/** Runs a load. Resolves with the operations per second that redis-benchmark reports. @throws BenchError */
export async function redisBenchmark(port: number, load: Load): Promise<number> {
  const { words, requests } = load;
  const said = await run('redis-benchmark', argumentsOf(port, load), REMEDY);
  // The last line of its CSV: "SET","81300.81","0.352",…: name, operations per second, latencies.
  const match = /^.*?","([0-9.]+|inf)",[^\n]*$/.exec(said.trimEnd().split('\n').at(-1) ?? '');
  if (match === null) throw new BenchError(`redis-benchmark printed no figure for ${words.join(' ')}: ${said.trim()}`);
  // It prints "inf" for a run of less than 1 ms, so the rate is at least that of 1 ms.
  return match[1] === 'inf' ? requests * 1000 : Number(match[1]);
}

export async function medianLatencyMicros(port: number, load: Load): Promise<number> {
  const lines = (await run('redis-benchmark', argumentsOf(port, load), REMEDY)).trimEnd().split('\n');
  const [names, values] = lines.slice(-2).map((line) => JSON.parse(`[${line}]`) as string[]);
  return 1000 * Number(values[names.indexOf('p50_latency_ms')]);
}

/** Runs a load in turns with other loads (see slices.ts). Resolves with the operations per second of its own slices. */
export async function redisBenchmarkInSlices(
  port: number,
  load: Load,
  afterSlice?: () => Promise<void>,
): Promise<number> {
  return (1000 * load.requests) / (await runInSlices('redis-benchmark', argumentsOf(port, load), REMEDY, afterSlice));
}

function argumentsOf(port: number, { words, requests, pipeline, range, clients = CLIENTS }: Load): string[] {
  return ['-p', port, '-n', requests, '-P', pipeline, '-c', clients, '-r', range, '--csv', ...words].map(String);
}
