/**
 * Gauge: measures how much memory a server uses compared with its empty state, and its longest pause.
 *
 * Resident memory is measured by the operating system. V8's heap and the longest event-loop iteration are
 * reported by cache-server itself, in the INFO section "slotcache"; CONFIG RESETSTAT resets the latter to 0.
 * Redis 8 and Valkey report their longest iteration too; Redis 7.0 does not.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ask } from './loader';
import { BenchError, type ServerProcess } from './processes';

export const MIB = 2 ** 20;
/**
 * How long to wait before memory is measured. Servers finish background work in that time: growing a table, and
 * returning freed pages to the system. Redis' allocator takes about 10 s for that: 1 M keys took 133 B each at
 * once and 125 B after 12 s (measured, 7.0.15).
 */
export const SETTLE_MS = 12_000;
/** How long a server may take to finish its start. */
const START_MS = 1_000;
/** An idle process of Node 26 returns the garbage of its start to the system after about 20 s. */
const START_GARBAGE_MS = 24_000;

const HEAP_FIELD = 'slotcache_v8_heap_used';
const PAUSE_FIELD = 'slotcache_longest_pause_ms';

/** Growth since the empty state. `null`: the server does not report this. */
export interface Growth {
  readonly residentBytes: number;
  readonly heapBytes: number | null;
}

export class Gauge {
  private constructor(
    private readonly server: ServerProcess,
    private readonly emptyResidentBytes: number,
    private readonly emptyHeapBytes: number | null,
  ) {}

  /** Makes a gauge for a server that was just started and is empty. */
  static async of(server: ServerProcess): Promise<Gauge> {
    await sleep(START_MS);
    const emptyHeapBytes = await infoField(server, HEAP_FIELD);
    const gauge = new Gauge(server, server.residentBytes(), emptyHeapBytes);
    await gauge.forgetPauses();
    return gauge;
  }

  /** Makes a gauge for `growth`. If the empty state had the garbage of the start, the data would seem smaller by that much. */
  static async forMemory(server: ServerProcess): Promise<Gauge> {
    if ((await infoField(server, HEAP_FIELD)) !== null) await sleep(START_GARBAGE_MS);
    return Gauge.of(server);
  }

  /** Waits until background work is finished, then returns the growth since the empty state. */
  async growth(): Promise<Growth> {
    await sleep(SETTLE_MS);
    const residentBytes = this.server.residentBytes() - this.emptyResidentBytes;
    const heapBytes = await infoField(this.server, HEAP_FIELD);
    return {
      residentBytes,
      heapBytes: heapBytes === null || this.emptyHeapBytes === null ? null : heapBytes - this.emptyHeapBytes,
    };
  }

  async forgetPauses(): Promise<void> {
    await ask(this.server.port, 'CONFIG RESETSTAT');
  }

  /** The longest event-loop iteration since `forgetPauses`. */
  async longestPauseMs(): Promise<number | null> {
    const ours = await infoField(this.server, PAUSE_FIELD);
    if (ours !== null) return ours;
    const micros = await infoField(this.server, 'eventloop_duration_max', 'debug');
    return micros === null ? null : micros / 1000;
  }
}

/**
 * Checks that the first line of the reply to `line` is `reply`: a server that has lost keys would get too good
 * figures. @throws BenchError
 */
export async function expectReply(server: ServerProcess, line: string, reply: string): Promise<void> {
  const [said] = (await ask(server.port, line)).split('\r\n');
  if (said !== reply)
    throw new BenchError(`${server.name} should reply to ${line} with ${reply}, but replies with ${said}`);
}

/** Returns a number from INFO, or null if there is no such field. */
export async function infoField(server: ServerProcess, field: string, section = 'slotcache'): Promise<number | null> {
  const info = await ask(server.port, `INFO ${section}`);
  const match = new RegExp(`^${field}:([0-9.]+)\r$`, 'm').exec(info);
  return match === null ? null : Number(match[1]);
}
