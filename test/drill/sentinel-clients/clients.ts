/**
 * Real clients in Sentinel mode, each in its own process.
 *
 * A program takes the variables of `cachectl url --sentinel`, and the arguments library, way and list. In round n it appends n
 * to the list, and reads one of the SEEDS. It prints `W n reply` and `R n reply`, where an error begins with "- ". In the
 * way `defaults` a client has no options. In `replicas` it reads from replicas, and has the timeouts of the guide.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { Child } from '../../harness/child';
import { compileClients } from '../compiled-clients';

const PYTHON = process.env['SLOTCACHE_PYTHON'] ?? '/usr/bin/python3';
const SOURCES = join(import.meta.dirname, 'programs');
const program = (ending: string): string => join(SOURCES, `client.${ending}`);

export const SEEDS = Array.from({ length: 20 }, (_, i) => `seed:${i}`);
export const SEED_VALUE = 'value';
export const WAYS = ['defaults', 'replicas'] as const;

/** Returns the command of each library. */
export function compileLibraries(): Record<string, readonly string[]> {
  const { go, java } = compileClients(SOURCES);
  return {
    ioredis: [process.execPath, program('mjs')],
    'node-redis': [process.execPath, program('mjs')],
    'redis-py': [PYTHON, program('py')],
    Predis: ['php', program('php')],
    phpredis: ['php', program('php')],
    Ruby: ['ruby', program('rb')],
    redigo: go,
    Jedis: java,
  };
}

export const hasLibraries =
  'SLOTCACHE_JEDIS' in process.env &&
  [
    [PYTHON, '-c', 'import redis'],
    ['php', '-r', "require 'Predis/Autoloader.php'; new Redis();"],
    ['ruby', '-rredis', '-e1'],
    ['go', 'version'],
  ].every(([command, ...args]) => spawnSync(command, args).status === 0);

export type Variables = Readonly<Record<string, string>>;

export function variablesIn(text: string): Variables {
  return Object.fromEntries(text.split('\n').flatMap((line) => (line.includes('=') ? [line.split('=')] : [])));
}

interface Step {
  readonly kind: string;
  readonly round: string;
  readonly reply: string;
  readonly isError: boolean;
  readonly atMs: number;
}

let nextList = 0;

export class SentinelClient {
  readonly name: string;
  readonly list = `list:${nextList++}`;
  readonly steps: Step[] = [];
  readonly child: Child;

  constructor(library: string, command: readonly string[], way: (typeof WAYS)[number], variables: Variables) {
    this.name = `${library} (${way})`;
    this.child = new Child([...command, library, way, this.list], { env: { ...process.env, ...variables } });
    createInterface(this.child.child.stdout!).on('line', (line) => {
      const [, kind, round, reply] = /^([WR]) (\d+) ?(.*)/.exec(line) ?? [];
      if (kind) this.steps.push({ kind, round, reply, isError: reply.startsWith('- '), atMs: performance.now() });
    });
  }

  /** Whether a whole round has succeeded that began after this time. */
  worksSince(sinceMs: number): boolean {
    const { steps } = this;
    const isGood = (at: number): boolean => steps[at].atMs > sinceMs && !steps[at].isError;
    return steps.some(
      (step, i) => i >= 2 && step.kind === 'R' && steps[i - 2].atMs > sinceMs && isGood(i) && isGood(i - 1),
    );
  }

  /** What went wrong, by the elements that the list has afterwards. The pause is the longest time without a write. */
  outcome(elements: readonly string[], sinceMs: number) {
    const acknowledged = this.steps.filter(({ isError, kind }) => kind === 'W' && !isError);
    const times = acknowledged.map(({ atMs }) => atMs);
    const present = new Set(elements);
    return {
      writes: acknowledged.length,
      lost: acknowledged.filter(({ round }) => !present.has(round)).length,
      twice: elements.length - present.size,
      misses: this.steps.filter(({ isError, kind, reply }) => kind === 'R' && !isError && reply !== SEED_VALUE).length,
      errors: this.steps.filter(({ isError }) => isError).map(({ kind, reply }) => `${kind} ${reply}`),
      pauseMs: Math.round(
        times.reduce((most, atMs, i) => (atMs > sinceMs ? Math.max(most, atMs - times[i - 1]) : most), 0),
      ),
    };
  }
}
