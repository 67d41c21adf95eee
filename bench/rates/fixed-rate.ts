/** Sends requests at a fixed rate with load.c, which is compiled at its first use. */
import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Child } from '../../test/harness/child';
import { failureOf, run, scratchDirectory } from '../processes';

/** More late requests than these would be most of the slowest thousandth. */
const LATE_SHARE_MAX = 0.0005;
const ATTEMPTS_PER_ROUND = 2;

export const LOAD_METHOD = `A program in C sends single requests at even intervals over 32 connections. A latency counts from when the request was due. A round is discarded if that program was paused, so that it sent over ${100 * LATE_SHARE_MAX} % of the requests more than 1 ms late.`;

export interface Traffic {
  readonly perSecond: number;
  readonly seconds: number;
  readonly keys: number;
  readonly valueBytes: number;
  readonly writePercent: number;
  /** Whether each write is followed by `WAIT 1 0`. */
  readonly waits?: boolean | undefined;
}

/** All times are in ms. */
export interface Latencies {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly longest: number;
  /** The median of the writes alone. */
  readonly writeP50: number;
  /** Whether the load itself was paused, so that these figures say little about the server. */
  readonly wasPaused: boolean;
}

/** Returns the path of a compiled C program of this folder. */
export async function loadProgram(name: 'batches' | 'load' = 'load'): Promise<string> {
  const program = join(scratchDirectory(), name);
  if (!existsSync(program))
    await run('cc', ['-O2', '-o', program, resolve(`bench/rates/${name}.c`)], 'install it (Debian package gcc)');
  return program;
}

/** Returns the first and the last arguments of those programs. */
export function targetOf(to: URL | number): { address: string[]; login: string[] } {
  const { hostname, password, port, username } = typeof to === 'number' ? new URL(`redis://127.0.0.1:${to}`) : to;
  const login = password === '' ? [] : [username || 'default', decodeURIComponent(password)];
  return { address: [hostname, port], login };
}

/**
 * @param to a URL, or a port of 127.0.0.1
 * @param during begins with the traffic, which ends with it
 */
export async function send(to: URL | number, traffic: Traffic, during?: () => Promise<unknown>): Promise<Latencies> {
  const program = await loadProgram();
  const { address, login } = targetOf(to);
  const { keys, perSecond, seconds, valueBytes, waits = false, writePercent } = traffic;
  const numbers = [perSecond, seconds, keys, valueBytes, writePercent, Number(waits)];
  const load = new Child([program, ...address, ...numbers.map(String), ...login]);
  if (during !== undefined) {
    await load.says(/begun/);
    await during().finally(() => load.kill('SIGTERM'));
  }
  if ((await load.ended).code !== 0) throw failureOf('the load', load);
  const result = JSON.parse(load.stdout) as Latencies & { lateShare: number };
  return { ...result, wasPaused: result.lateShare > LATE_SHARE_MAX };
}

/** Lets several sides take turns, and discards each turn in which the load was paused. */
export class Rounds {
  private played = 0;
  private discarded = 0;

  get summary(): string {
    return `${this.discarded} of ${this.played} were discarded.`;
  }

  /** Returns the results by side. On a noisy machine a side has fewer than `count`, or none. */
  async run<Result extends Latencies>(count: number, sides: readonly (() => Promise<Result>)[]): Promise<Result[][]> {
    const results = sides.map((): Result[] => []);
    const order = [...sides.keys()];
    for (let attempt = 0; attempt < ATTEMPTS_PER_ROUND * count; attempt++) {
      for (const side of order.filter((each) => results[each].length < count)) {
        const result = await sides[side]();
        this.played++;
        if (result.wasPaused) this.discarded++;
        else results[side].push(result);
      }
      order.reverse();
    }
    return results;
  }
}
