/**
 * ProcessGauge: values that the operating system and V8 report about this process and its machine, for INFO.
 *
 * Apart from the real World, this is the only file that reads them from the process directly. No
 * decision depends on them, except on the limit of open files. In a simulation they are those of the
 * simulating process, which is harmless. A call takes some 20 µs, so it must not happen per command.
 */
import { readFileSync } from 'node:fs';
import { machine, release, totalmem, type } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

/** Architectures with 32-bit pointers; all others that Node supports have 64 bits. */
const NARROW_ARCHITECTURES: readonly string[] = ['arm', 'ia32', 'mips', 'mipsel'];

/** Linux counts in hundredths of a second, whatever the frequency of its timer. */
const CLOCK_TICK_MICROSECONDS = 10_000;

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
    const { rss, heapUsed, heapTotal } = process.memoryUsage();
    return { residentBytes: rss, heapUsedBytes: heapUsed, heapTotalBytes: heapTotal, machineBytes: this.machineBytes };
  }

  /** A part of `memory` that needs no system call. */
  heap(): { heapUsedBytes: number; heapTotalBytes: number } {
    const { used_heap_size: heapUsedBytes, total_heap_size: heapTotalBytes } = getHeapStatistics();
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
    if (!isMainThread) return null;
    try {
      const stat = readFileSync(`/proc/self/task/${process.pid}/stat`, 'latin1');
      // The name in parentheses may contain anything. User and system time are the 12th and 13th fields after it.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      return {
        userMicroseconds: Number(fields[11]) * CLOCK_TICK_MICROSECONDS,
        systemMicroseconds: Number(fields[12]) * CLOCK_TICK_MICROSECONDS,
      };
    } catch {
      return null;
    }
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
