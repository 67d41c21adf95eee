/**
 * Writer: an application that writes new keys on several connections of ioredis, which reconnects and repeats by itself.
 *
 * A scenario is a series of steps. After each, the writer reads back every write that was ever acknowledged. A lost write
 * or a failed command is a failure, unless the step allows it.
 */
import { setTimeout } from 'node:timers/promises';
import type { Redis } from 'ioredis';
import { groupBy } from '../../src/base';
import { upTo } from '../harness/cluster';
import { timeOf } from '../harness/ledger';
import type { Report } from '../harness/report';
import { insist } from '../harness/until';

/** Pods that restart can keep a group from taking writes for minutes. */
const PATIENCE_MS = 240_000;
const CONNECTIONS = 4;
const PAUSE_MS = 10;
const KEYS_PER_READ = 500;
/** So many keys are certain to reach each group. */
const WRITES_OF_PROGRESS = 100;

export interface Allowed {
  readonly errors?: boolean;
  /** Whether a write that was acknowledged at this time of `performance.now()` may be lost. */
  readonly loss?: (atMs: number) => boolean;
}

export class Writer {
  readonly figures: string[] = [];
  readonly values: Record<string, number> = {};
  readonly failures: string[] = [];
  /** The time of each acknowledgement by its key, which is also the value. */
  private readonly acknowledged = new Map<string, number>();
  private readonly errors: { readonly text: string; readonly atMs: number }[] = [];
  private sent = 0;
  private isStopped = false;

  constructor(private readonly clients: readonly Redis[]) {
    for (const client of clients) void this.write(client);
  }

  async step(name: string, action: () => Promise<unknown>, allowed: Allowed = {}): Promise<void> {
    await this.progress();
    const startMs = performance.now();
    const before = this.acknowledged.size;
    await action();
    const duration = secondsSince(startMs);
    await this.progress();
    const writes = this.acknowledged.size - before;
    const pauseMs = this.longestPauseMs(startMs);
    const lost = await this.takeLost();
    const errors = this.errors.splice(0);
    this.figures.push(
      `${name}: ${duration} s, ${writes} writes, longest pause ${pauseMs} ms, ${lost.length} lost, ${errors.length} errors`,
    );
    const values = { seconds: duration, writes, pauseMs, lost: lost.length, errors: errors.length };
    for (const [what, value] of Object.entries(values)) this.values[`${name}: ${what}`] = value;
    const forbidden = lost.filter((atMs) => allowed.loss?.(atMs) !== true);
    if (forbidden.length > 0)
      this.failures.push(`${name}: ${forbidden.length} writes are lost, the first of ${timeOf(forbidden[0])}`);
    for (const [text, same] of groupBy(allowed.errors ? [] : errors, (each) => each.text))
      this.failures.push(`${name}: ${same.length} × ${text}, first at ${timeOf(same[0].atMs)}`);
  }

  /** The longest time since `fromMs` between two acknowledgements of the chosen keys, rounded up. */
  longestPauseMs(fromMs: number, isChosen = (_key: string) => true): number {
    const times = [...this.acknowledged]
      .filter(([key, atMs]) => atMs >= fromMs && isChosen(key))
      .map(([, atMs]) => atMs);
    return Math.ceil(times.reduce((longest, atMs, i) => Math.max(longest, atMs - (times[i - 1] ?? fromMs)), 0));
  }

  /** Waits until many writes in a row have succeeded. */
  async progress(): Promise<void> {
    let errors = -1;
    let goal = 0;
    const isReached = (): boolean => {
      if (errors !== this.errors.length) goal = this.acknowledged.size + WRITES_OF_PROGRESS;
      errors = this.errors.length;
      return this.acknowledged.size >= goal;
    };
    await insist('writes succeed', isReached, PATIENCE_MS);
  }

  stop(): void {
    this.isStopped = true;
    for (const client of this.clients) client.disconnect();
  }

  private async write(client: Redis): Promise<void> {
    while (!this.isStopped) {
      const key = `written:${this.sent++}`;
      try {
        await client.set(key, key);
        this.acknowledged.set(key, performance.now());
      } catch (error) {
        this.errors.push({ text: (error as Error).message, atMs: performance.now() });
      }
      await setTimeout(PAUSE_MS);
    }
  }

  /** Returns when the missing writes were acknowledged, and forgets them, so that each counts in one step. */
  private async takeLost(): Promise<number[]> {
    const unread = [...this.acknowledged.keys()];
    const lost = [];
    while (unread.length > 0) {
      const keys = unread.splice(0, KEYS_PER_READ);
      const values = await this.clients[0].mget(keys);
      for (const key of keys.filter((each, i) => values[i] !== each)) {
        lost.push(this.acknowledged.get(key)!);
        this.acknowledged.delete(key);
      }
    }
    return lost;
  }
}

/** Plays steps under a writer. If one throws, the report still has the figures of those before it. */
export async function underWrites(
  cluster: { client(): Promise<Redis> },
  play: (writer: Writer) => Promise<void>,
): Promise<Report> {
  const clients = [];
  for (const _ of upTo(CONNECTIONS)) clients.push(await cluster.client());
  const writer = new Writer(clients);
  await play(writer).catch((error: Error) => writer.failures.push(error.stack ?? error.message));
  writer.stop();
  return { figures: writer.figures.join('\n  '), values: writer.values, failures: writer.failures };
}

/** The result is rounded up. */
export function secondsSince(startMs: number): number {
  return Math.ceil((performance.now() - startMs) / 1000);
}
