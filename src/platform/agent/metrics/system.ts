/**
 * Reads the counters of the operating system. On Linux they come from /proc and /sys. Elsewhere, memory and CPU come from
 * node:os, and the rest is empty or 0.
 */
import { cpus, freemem, totalmem } from 'node:os';
import { numberAfter, systemFile } from '../../../base';

/** Linux counts in hundredths of a second, whatever the frequency of its timer. */
const TICKS_PER_SECOND = 100;
const CPU_MODES = ['user', 'nice', 'system', 'idle', 'iowait', 'irq', 'softirq', 'steal'];
/** Interfaces whose traffic does not leave the host, or is also counted on another interface. */
const LOCAL_INTERFACE = /^(lo$|veth|ifb|docker|br-)/;
/** The start of the dynamic range of IANA, which macOS and Windows use. */
const DEFAULT_EPHEMERAL_PORT = 49_152;

export function rowsOf(text: string): string[][] {
  return text.split('\n').map((line) => line.trim().split(/\s+/));
}

/** Returns 0 if the process does not exist. Child processes are not included. */
export function residentBytesOf(pid: number): number {
  return 1024 * (numberAfter('VmRSS', systemFile(`/proc/${pid}/status`)) ?? 0);
}

export function cpuSecondsOf(pid: number): number {
  const stat = systemFile(`/proc/${pid}/stat`);
  // The name in parentheses may contain anything. User and system time are the 12th and 13th fields after it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ', 13);
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND || 0;
}

export function readMemory(): { totalBytes: number; availableBytes: number } {
  const available = numberAfter('MemAvailable', systemFile('/proc/meminfo'));
  return { totalBytes: totalmem(), availableBytes: available === undefined ? freemem() : 1024 * available };
}

/** Returns the seconds that each core has spent in each mode. */
export function readCores(): Record<string, number>[] {
  const lines = systemFile('/proc/stat').match(/^cpu\d.*/gm);
  if (lines === null)
    return cpus().map(({ times }) => ({ user: times.user / 1000, system: times.sys / 1000, idle: times.idle / 1000 }));
  return lines.map((line) => {
    const ticks = line.split(' ').slice(1);
    return Object.fromEntries(CPU_MODES.map((mode, i) => [mode, Number(ticks[i]) / TICKS_PER_SECOND]));
  });
}

export interface NetworkInterface {
  readonly device: string;
  /** Both lists begin with bytes, packets, errors and drops. */
  readonly receive: readonly number[];
  readonly transmit: readonly number[];
  /** The speed in bytes per second. It is 0 if unknown, as on most virtual machines. */
  readonly speedBytes: number;
}

export function readInterfaces(): NetworkInterface[] {
  return rowsOf(systemFile('/proc/net/dev').replaceAll(':', ' '))
    .slice(2)
    .filter(([device]) => device !== '' && !LOCAL_INTERFACE.test(device))
    .map(([device, ...counts]) => ({
      device,
      receive: counts.slice(0, 8).map(Number),
      transmit: counts.slice(8).map(Number),
      speedBytes: (Math.max(0, Number(systemFile(`/sys/class/net/${device}/speed`))) * 1e6) / 8,
    }));
}

export function readFirstEphemeralPort(): number {
  return Number.parseInt(systemFile('/proc/sys/net/ipv4/ip_local_port_range')) || DEFAULT_EPHEMERAL_PORT;
}
