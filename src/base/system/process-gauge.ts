/**
 * ProcessGauge: values that the operating system and V8 report about this process and its machine, for INFO.
 *
 * Apart from the real World, this is the only file that reads them from the process directly. No
 * decision depends on them, except on the limit of open files. In a simulation they are those of the
 * simulating process, which is harmless. A call takes some microseconds, so it must not happen per command.
 */
import { openSync, readFileSync, readSync } from 'node:fs';
import { machine, release, totalmem, type } from 'node:os';
import { getHeapStatistics, type HeapInfo } from 'node:v8';
import { isMainThread } from 'node:worker_threads';
import { realClock } from '../world';
import { SPACE, ZERO } from '../characters';

/** Architectures with 32-bit pointers; all others that Node supports have 64 bits. */
const NARROW_ARCHITECTURES: readonly string[] = ['arm', 'ia32', 'mips', 'mipsel'];

/** Linux counts in hundredths of a second, whatever the frequency of its timer. */
const CLOCK_TICK_MICROSECONDS = 10_000;

const CLOSING_PARENTHESIS = 41;

/** A line of numbers in Linux's /proc. The file stays open, because opening it costs several times as much as a read. */
class ProcLine {
  private descriptor: number | null = null;
  /** The numbers that are used here lie within so many bytes. */
  private readonly bytes = new Uint8Array(256);
  private length = 0;
  private readAtMs = -Infinity;

  constructor(private readonly path: string) {}

  /** Reads the line, unless it was read within this time. Returns false if that is impossible. */
  read(ageMsMax = CLOCK_TICK_MICROSECONDS / 1000): boolean {
    if (process.platform !== 'linux') return false;
    const nowMs = realClock.monotonicMs();
    if (nowMs - this.readAtMs < ageMsMax) return this.length > 0;
    this.readAtMs = nowMs;
    try {
      this.descriptor ??= openSync(this.path, 'r');
      this.length = readSync(this.descriptor, this.bytes, 0, this.bytes.length, 0);
      return this.length > 0;
    } catch {
      return false;
    }
  }

  /** The number after so many spaces. They count from the end of a name in parentheses, which may contain anything. */
  numberAfter(spaces: number): number {
    const { bytes, length } = this;
    let at = bytes.lastIndexOf(CLOSING_PARENTHESIS, length - 1) + 1;
    for (let left = spaces; left > 0 && at < length; at++) if (bytes[at] === SPACE) left--;
    let value = 0;
    for (; at < length && bytes[at] >= ZERO; at++) value = value * 10 + bytes[at] - ZERO;
    return value;
  }
}

const memoryLine = new ProcLine('/proc/self/statm');
const mainThreadLine = new ProcLine(`/proc/self/task/${process.pid}/stat`);
let pageBytes: number | null = null;

export function residentBytes(ageMsMax?: number): number {
  const pages = memoryLine.read(ageMsMax) ? memoryLine.numberAfter(1) : 0;
  if (pages === 0) return process.memoryUsage.rss();
  // Node does not tell the size of a page, which is a power of two and at least 4 KiB.
  pageBytes ??= Math.max(4096, 2 ** Math.round(Math.log2(process.memoryUsage.rss() / pages)));
  return pages * pageBytes;
}

/** Bun walks its whole heap for the statistics of V8, which takes tens of milliseconds. Its heap has no limit of its own. */
export function heapStatistics(): Pick<HeapInfo, 'used_heap_size' | 'total_heap_size' | 'heap_size_limit'> {
  if (!('Bun' in globalThis)) return getHeapStatistics();
  const { heapTotal, heapUsed } = process.memoryUsage();
  return { used_heap_size: heapUsed, total_heap_size: heapTotal, heap_size_limit: totalmem() };
}

export class ProcessGauge {
  readonly id = process.pid;
  /** Path of the program: the script, if there is one. */
  readonly executable = process.argv[1] ?? process.execPath;
  /** The output of `uname -srm`. */
  readonly operatingSystem = `${type()} ${release()} ${machine()}`;
  readonly pointerBits = NARROW_ARCHITECTURES.includes(process.arch) ? 32 : 64;
  readonly nodeVersion = process.versions.node;
  private readonly machineBytes = totalmem();

  memory(): { residentBytes: number; heapUsedBytes: number; heapTotalBytes: number; machineBytes: number } {
    const { heapUsedBytes, heapTotalBytes } = this.heap();
    return { residentBytes: residentBytes(), heapUsedBytes, heapTotalBytes, machineBytes: this.machineBytes };
  }

  /** A part of `memory` that needs no system call. */
  heap(): { heapUsedBytes: number; heapTotalBytes: number } {
    const { used_heap_size: heapUsedBytes, total_heap_size: heapTotalBytes } = heapStatistics();
    return { heapUsedBytes, heapTotalBytes };
  }

  /** CPU time of all threads since the process started. */
  cpu(): { userMicroseconds: number; systemMicroseconds: number } {
    const { user, system } = process.cpuUsage();
    return { userMicroseconds: user, systemMicroseconds: system };
  }

  /**
   * CPU time of the thread that runs JavaScript; null if it cannot be read. Older versions of Node have no function for
   * it, so there it is read from Linux, in steps of 10 ms, and only outside of worker threads.
   */
  mainThreadCpu(): { userMicroseconds: number; systemMicroseconds: number } | null {
    const { threadCpuUsage } = process as { threadCpuUsage?: () => NodeJS.CpuUsage };
    if (threadCpuUsage !== undefined) {
      const { user, system } = threadCpuUsage.call(process);
      return { userMicroseconds: user, systemMicroseconds: system };
    }
    if (!isMainThread || !mainThreadLine.read()) return null;
    return {
      userMicroseconds: mainThreadLine.numberAfter(12) * CLOCK_TICK_MICROSECONDS,
      systemMicroseconds: mainThreadLine.numberAfter(13) * CLOCK_TICK_MICROSECONDS,
    };
  }
}

let knownOpenFilesMax: number | null = null;

/**
 * How many files and sockets this process may have open at the same time; Infinity if there is no limit, as on Windows.
 * Node has already raised its limit as far as the system permits (`ulimit -H -n`).
 */
export function openFilesMax(): number {
  return (knownOpenFilesMax ??= readOpenFilesMax());
}

function readOpenFilesMax(): number {
  if (process.platform === 'win32') return Infinity;
  try {
    const limits = readFileSync('/proc/self/limits', 'latin1');
    return limitOf(/^Max open files +(\w+)/m.exec(limits)?.[1]);
  } catch {
    // Only Linux has this file. The report takes some 20 ms.
    const report = process.report.getReport() as { userLimits?: { open_files?: { soft?: unknown } } };
    return limitOf(report.userLimits?.open_files?.soft);
  }
}

function limitOf(shown: unknown): number {
  const limit = Number(shown);
  return limit > 0 ? limit : Infinity;
}

/** The size of the old generation by the options of Node, or 0. V8 tells only the sum of both generations. */
export function statedOldBytes(): number {
  const options = [process.env['NODE_OPTIONS'], ...process.execArgv].join(' ');
  return Number([...options.matchAll(/--max[-_]old[-_]space[-_]size=(\d+)/g)].at(-1)?.[1] ?? 0) * 1024 * 1024;
}
