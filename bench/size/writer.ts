/** Clients that fill a server, and that write at a steady rate while a job runs. */
import { randomBytes } from 'node:crypto';
import type { Client } from '../../src/net';
import type { CommandArgument } from '../../src/resp';
import { sleep } from '../../test/harness/until';

export type Command = readonly CommandArgument[];

const BATCH = 1000;
const EVERY_MS = 10;

/** Text that no compressor of a snapshot can shorten. */
export function noise(length: number): string {
  return randomBytes(length).toString('base64url').slice(0, length);
}

/** Sends the commands for the numbers below `count`, in pipelines. */
export async function fill(client: Client, count: number, commandsFor: (i: number) => Command[]): Promise<void> {
  for (let from = 0; from < count; from += BATCH) {
    const commands = Array.from({ length: Math.min(BATCH, count - from) }, (_, i) => commandsFor(from + i)).flat();
    await Promise.all(commands.map((words) => client.command(...words)));
  }
}

export interface Written {
  readonly perSecond: number;
  readonly longestWaitMs: number;
  readonly seconds: number;
}

/** Writes until the work has ended, and rejects if a write fails. What is more than a second late is left out. */
export async function writeDuring(
  client: Client,
  perSecond: number,
  next: () => Command,
  work: () => Promise<unknown>,
): Promise<Written> {
  const startMs = performance.now();
  const state = { isOver: false, count: 0, longestWaitMs: 0 };
  const write = async (): Promise<void> => {
    for (let dueMs = startMs; !state.isOver; dueMs = Math.max(dueMs + EVERY_MS, performance.now() - 1000)) {
      const earlyMs = dueMs - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      const sentMs = performance.now();
      const replies = Array.from({ length: (perSecond * EVERY_MS) / 1000 }, () => client.command(...next()));
      state.count += (await Promise.all(replies)).length;
      state.longestWaitMs = Math.max(state.longestWaitMs, performance.now() - sentMs);
    }
  };
  await Promise.all([write(), work().finally(() => (state.isOver = true))]);
  const seconds = (performance.now() - startMs) / 1000;
  return { perSecond: state.count / seconds, longestWaitMs: state.longestWaitMs, seconds };
}

export function below(count: number): number {
  return Math.floor(Math.random() * count);
}
