/**
 * Runs widest calls against a real process at two sizes, a factor of ten apart, and names those that misbehave.
 *
 * The process has a small heap with a tiny young generation. So whatever a command keeps for each argument reaches the
 * old generation, where gauge.mjs counts it. Work is the CPU time of the main thread, and is compared only between the
 * two sizes. Compilation and garbage collection disturb both figures, so a call must exceed a bound three times.
 */
import { connect } from 'node:net';
import { freePort } from '../../harness/ports';
import type { WidestCall } from './calls';
import { commandsOf, type Words } from './fixtures';

/** `SLOTCACHE_WIDEST=1048576` tries the limit of arguments. */
export const SIZE = Number(process.env.SLOTCACHE_WIDEST ?? 20_000);
const SMALL_SIZE = Math.floor(SIZE / 10);
export const SMALL_HEAP = '--max-old-space-size=128 --max-semi-space-size=1';

/** Linear work grows by 10, and quadratic work by 100. */
const WORK_GROWTH_MAX = 35;
/** A smaller reading is mostly noise, so it is rounded up. */
const CPU_MS_MIN = 3;
/** Each chunk of a long reply is an object. That is still less than a pointer for each element. */
const HEAP_GROWTH_BYTES_MAX = 512 * 1024 + 4 * SIZE;
const ATTEMPTS = 3;
const REPLY_BYTES_KEPT = 16_384;

export interface Subject {
  /** Starts the process with these NODE_OPTIONS, also after a call has ended it. Returns its port on 127.0.0.1. */
  start(nodeOptions: string): Promise<number>;
  /** Whether the call may get this error, besides those that it allows itself. */
  allows(call: WidestCall, error: string): boolean;
  /** Whether the call may fill the heap up to a limit. */
  mayUseHeap(call: WidestCall): boolean;
}

interface Cost {
  readonly cpuMs: number;
  readonly heapBytes: number;
}

export function encodeAll(commands: Iterable<Words>): Buffer {
  const pieces: Buffer[] = [];
  let text = '';
  for (const words of commands) {
    text += `*${words.length}\r\n`;
    for (const word of words) {
      text += `$${word.length}\r\n${word}\r\n`;
      if (text.length < 65_536) continue;
      pieces.push(Buffer.from(text, 'latin1'));
      text = '';
    }
  }
  return Buffer.concat([...pieces, Buffer.from(text, 'latin1')]);
}

/** Sends the request and QUIT on a new connection. Returns the beginning of the replies once it is closed. */
export function exchange(port: number, request: Buffer | string): Promise<string> {
  return new Promise((settle) => {
    let replies = '';
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    socket.on('data', (chunk) => (replies += chunk.toString('latin1', 0, REPLY_BYTES_KEPT - replies.length)));
    socket.on('error', () => socket.destroy());
    socket.on('close', () => settle(replies));
    socket.write(request);
    socket.write('QUIT\r\n');
  });
}

class Fault extends Error {}

export class Trial {
  private port: number | null = null;
  private gaugePort = 0;
  /** The requests that make each fixture. */
  private readonly fixtures = new Map<string, Buffer>();
  /** The fixture that the server has, unless a call may have changed it. */
  private loaded: string | null = null;

  constructor(private readonly subject: Subject) {}

  /** Returns a line for each call that has misbehaved. */
  async faultsOf(calls: readonly WidestCall[]): Promise<string[]> {
    const faults: string[] = [];
    const small = new Map<WidestCall, Cost>();
    const note = (call: WidestCall) => (error: unknown) => {
      if (!(error instanceof Fault)) throw error;
      faults.push(`${call.title}: ${error.message}`);
    };
    // In this order, the calls that only read share their fixture.
    const orderOf = (call: WidestCall) => JSON.stringify([call.fixture(SIZE), call.spec.isWrite]);
    for (const call of [...calls].sort((a, b) => orderOf(a).localeCompare(orderOf(b))))
      await this.run(call, SMALL_SIZE).then((cost) => small.set(call, cost), note(call));
    for (const [call, cost] of small) await this.compare(call, cost).catch(note(call));
    this.fixtures.clear();
    return faults;
  }

  private async compare(call: WidestCall, small: Cost): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      const { cpuMs, heapBytes } = await this.run(call, SIZE);
      // The first run of the small call may have included its compilation, which would hide the growth.
      if (cpuMs > CPU_MS_MIN * WORK_GROWTH_MAX) small = await this.run(call, SMALL_SIZE);
      const growth = cpuMs / Math.max(CPU_MS_MIN, small.cpuMs);
      const fillsHeap = heapBytes > HEAP_GROWTH_BYTES_MAX && !this.subject.mayUseHeap(call);
      if (!fillsHeap && growth <= WORK_GROWTH_MAX) return;
      if (attempt < ATTEMPTS) continue;
      throw new Fault(fillsHeap ? `takes ${heapBytes} bytes of heap` : `the work grows by ${Math.round(growth)}`);
    }
  }

  private async run(call: WidestCall, size: number): Promise<Cost> {
    const port = (this.port ??= await this.start());
    await this.prepare(port, call, size);
    const request = encodeAll([call.words(size)]);
    await this.gauge();
    const [line] = (await exchange(port, request)).split('\r\n', 1);
    const cost = await this.gauge();
    if (call.after.length > 0) await exchange(port, encodeAll(call.after));
    if (line.startsWith('-') && !call.allows(line) && !this.subject.allows(call, line))
      throw new Fault(line.slice(0, 200));
    if (line === '' && !/^(CLIENT REPLY|P?SYNC)$/.test(call.spec.name)) throw new Fault('gets no reply');
    return cost;
  }

  private async prepare(port: number, call: WidestCall, size: number): Promise<void> {
    const fixture = call.fixture(size);
    const name = JSON.stringify(fixture);
    if (this.loaded !== name) {
      if (!this.fixtures.has(name)) this.fixtures.set(name, encodeAll([['FLUSHALL'], ...commandsOf(fixture)]));
      const error = /^-.*/m.exec(await exchange(port, this.fixtures.get(name)!));
      if (error !== null) throw new Fault(`its data is refused: ${error[0]}`);
    }
    this.loaded = call.spec.isWrite || call.spec.family === 'server' ? null : name;
    if (call.before.length > 0) await exchange(port, encodeAll(call.before));
  }

  private async start(): Promise<number> {
    this.gaugePort = freePort();
    return this.subject.start(
      `${SMALL_HEAP} --import=${new URL('gauge.mjs', import.meta.url).href}?port=${this.gaugePort}`,
    );
  }

  private async gauge(): Promise<Cost> {
    const sums = await exchange(this.gaugePort, '');
    if (sums !== '') return JSON.parse(sums) as Cost;
    this.port = this.loaded = null;
    throw new Fault('ends the process');
  }
}
