/**
 * A load for differences of about one percent: all clients send a pipeline together, and wait until all have their replies.
 *
 * Under redis-benchmark, the scheduler decides how many commands a process finds in one turn, and with that its CPU per
 * command. Two equal proxies then differ by 20 % and more in single rounds on a shared machine (measured). In lockstep
 * and on one core, each process finds the whole batch.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { sum } from '../src/base';
import { BenchError, run, type ServerProcess } from './processes';
import { CLIENTS } from './redis-benchmark';
import { median } from './table';

export const KEYS = 8000;
const VALUE = 'x'.repeat(32);
const REMEDY = 'install it (Debian package util-linux)';

interface Batch {
  /** The pipeline of each client. */
  readonly requests: readonly Buffer[];
  readonly replyBytes: number;
}

export class Lockstep {
  private next = 0;
  private dueBytes = 0;
  private settle: (failure: string | null) => void = () => undefined;

  private constructor(
    private readonly sockets: readonly Socket[],
    private readonly batches: readonly Batch[],
  ) {
    for (const socket of sockets) {
      socket.on('data', (chunk: Buffer) => this.received(chunk));
      socket.on('error', ({ message }) => this.settle(message));
      socket.on('end', () => this.settle('the server has closed a connection'));
    }
  }

  /** A batch of SET is followed by a batch of the `second` command for the same keys. @param names a prefix, or the key for a number */
  static async open(
    port: number,
    names: string | ((number: number) => string),
    pipeline: number,
    clients = CLIENTS,
    { keys: keyCount = KEYS, second = 'GET' }: { keys?: number; second?: 'GET' | 'DEL' | null } = {},
  ): Promise<Lockstep> {
    const keyOf = typeof names === 'string' ? (number: number) => `${names}:${number}` : names;
    const sockets = Array.from({ length: clients }, () => connect({ port, host: '127.0.0.1', noDelay: true }));
    await Promise.all(sockets.map((socket) => once(socket, 'connect')));
    const batches: Batch[] = [];
    for (let first = 0; first < keyCount; first += clients * pipeline) {
      const keys = sockets.map((_, client) =>
        Array.from({ length: pipeline }, (_key, i) => keyOf(first + client * pipeline + i)),
      );
      const batchOf = (reply: string, command: (key: string) => string): Batch => ({
        requests: keys.map((some) => Buffer.from(some.map(command).join(''))),
        replyBytes: clients * pipeline * reply.length,
      });
      batches.push(batchOf('+OK\r\n', (key) => `*3\r\n${bulk('SET')}${bulk(key)}${bulk(VALUE)}`));
      if (second === null) continue;
      batches.push(batchOf(second === 'GET' ? bulk(VALUE) : ':1\r\n', (key) => `*2\r\n${bulk(second)}${bulk(key)}`));
    }
    return new Lockstep(sockets, batches);
  }

  /** Sends so many batches, one after the other. @throws BenchError */
  async send(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const { requests, replyBytes } = this.batches[this.next++ % this.batches.length];
      this.dueBytes = replyBytes;
      for (const [client, socket] of this.sockets.entries()) socket.write(requests[client]);
      const failure = await new Promise<string | null>((resolve) => (this.settle = resolve));
      if (failure !== null) throw new BenchError(failure);
    }
  }

  close(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  private received(chunk: Buffer): void {
    this.dueBytes -= chunk.length;
    // Only an error and nil have this character.
    if (chunk.includes('-'))
      this.settle(`unexpected reply: ${chunk.toString('latin1', chunk.indexOf('-')).split('\r')[0]}`);
    else if (this.dueBytes === 0) this.settle(null);
  }
}

/** The median of the CPU of the first side ÷ that of the second, over interleaved rounds. It closes the loads. */
export async function cpuRatio(
  sides: readonly { readonly load: Lockstep; readonly servers: readonly ServerProcess[] }[],
  { batches, rounds, warmUps }: { batches: number; rounds: number; warmUps: number },
): Promise<number> {
  for (const { load } of sides) await load.send(warmUps);
  const ratios: number[] = [];
  const pids = sides.flatMap(({ servers }) => servers.map(({ pid }) => pid));
  await onOneCore(pids, async () => {
    for (let round = 0; round < rounds; round++) {
      const micros = [];
      for (const { load, servers } of sides) {
        const before = sum(servers, (server) => server.cpuMicros());
        await load.send(batches);
        micros.push(sum(servers, (server) => server.cpuMicros()) - before);
      }
      ratios.push(micros[0] / micros[1]);
    }
  });
  for (const { load } of sides) load.close();
  return median(ratios);
}

/** The numbers of the cores on which this process may run. */
export function allowedCores(): number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync('/proc/self/status', 'latin1'))![1];
  return list.split(',').flatMap((range) => {
    const [first, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}

/** Binds the main thread of a process, and the children that it starts later, to these cores. */
export async function bindToCores(pid: number, cores: readonly number[]): Promise<void> {
  await run('taskset', ['--cpu-list', '--pid', cores.join(), String(pid)], REMEDY);
}

/** Runs `work` while the main threads of these processes and of this one share one core, and do not preempt each other. */
export async function onOneCore<T>(pids: readonly number[], work: () => Promise<T>): Promise<T> {
  const cores = allowedCores();
  const schedule = async (pid: number, list: readonly number[], policy: string): Promise<void> => {
    await bindToCores(pid, list);
    await run('chrt', [policy, '--pid', '0', String(pid)], REMEDY);
  };
  for (const pid of [...pids, process.pid]) await schedule(pid, cores.slice(-1), '--batch');
  try {
    return await work();
  } finally {
    // Processes that are started later would inherit both.
    await schedule(process.pid, cores, '--other');
  }
}

function bulk(text: string): string {
  return `$${text.length}\r\n${text}\r\n`;
}
