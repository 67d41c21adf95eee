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
import { realClock } from '../world';
import { SPACE, ZERO } from '../characters';

/** Architectures with 32-bit pointers; all others that Node supports have 64 bits. */
const NARROW_ARCHITECTURES: readonly string[] = ['arm', 'ia32', 'mips', 'mipsel'];

/** Linux's /proc/self/statm, whose second number is wanted. It stays open, because opening costs as much as several reads. */
let statm: number | null = null;
const statmLine = new Uint8Array(256);
let pages = 0;
let pagesReadAtMs = -Infinity;
let pageBytes: number | null = null;

/** Returns 0 if the number cannot be read. */
function readResidentPages(): number {
  if (process.platform !== 'linux') return 0;
  try {
    statm ??= openSync('/proc/self/statm', 'r');
    const length = readSync(statm, statmLine, 0, statmLine.length, 0);
    let count = 0;
    for (let at = statmLine.indexOf(SPACE) + 1; at < length && statmLine[at] >= ZERO; at++)
      count = count * 10 + statmLine[at] - ZERO;
    return count;
  } catch {
    return 0;
  }
}

/** @param ageMsMax how old an earlier reading may be to be used again */
export function residentBytes(ageMsMax = 10): number {
  const nowMs = realClock.monotonicMs();
  if (nowMs - pagesReadAtMs >= ageMsMax) {
    pagesReadAtMs = nowMs;
    pages = readResidentPages();
  }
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

  /** CPU time of the thread that runs JavaScript; null under a runtime that does not tell it, such as Bun. */
  mainThreadCpu(): { userMicroseconds: number; systemMicroseconds: number } | null {
    if (typeof process.threadCpuUsage !== 'function') return null;
    const { user, system } = process.threadCpuUsage();
    return { userMicroseconds: user, systemMicroseconds: system };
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
