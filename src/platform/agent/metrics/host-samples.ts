/**
 * The metrics of a machine. Names, labels and units are those of node_exporter, so that its dashboards work.
 */
import { realpathSync } from 'node:fs';
import { loadavg } from 'node:os';
import { diskSpaceOf, numberAfter, systemFile } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import { readCores, readInterfaces, rowsOf } from './system';

const MEMORY_FIELDS = ['MemFree', 'Buffers', 'Cached', 'SwapTotal', 'SwapFree'] as const;
const NETWORK_COLUMNS = ['bytes', 'packets', 'errs', 'drop'] as const;
/** The column of /proc/diskstats after the device, and the factor to the unit of the metric. */
const DISK_COLUMNS = [
  ['reads_completed', 0, 1],
  ['read_bytes', 2, 512],
  ['writes_completed', 4, 1],
  ['written_bytes', 6, 512],
  ['io_time_seconds', 9, 0.001],
] as const;
/** Partitions, and devices that are no disks. */
const NO_DISK = /^(z?ram|loop|fd|(h|s|v|xv)d[a-z]+|nvme\d+n\d+p)\d+$/;

/** Leaves out total and available memory, which a simulated host has too. */
export function* machineSamples(): Iterable<Sample> {
  yield* coreSamples(readCores());
  const load = loadavg();
  for (const [i, minutes] of ([1, 5, 15] as const).entries()) yield [`node_load${minutes}`, load[i]];
  const memory = systemFile('/proc/meminfo');
  for (const field of MEMORY_FIELDS) {
    const kibibytes = numberAfter(field, memory);
    if (kibibytes !== undefined) yield [`node_memory_${field}_bytes`, 1024 * kibibytes];
  }
  const kills = numberAfter('oom_kill', systemFile('/proc/vmstat'));
  if (kills !== undefined) yield ['node_vmstat_oom_kill', kills];
  yield* networkSamples();
  for (const [, , device, ...counts] of rowsOf(systemFile('/proc/diskstats'))) {
    if (counts.length === 0 || NO_DISK.test(device)) continue;
    for (const [name, column, factor] of DISK_COLUMNS)
      yield [`node_disk_${name}_total`, Number(counts[column]) * factor, { device }];
  }
}

export function* coreSamples(cores: readonly Readonly<Record<string, number>>[]): Iterable<Sample> {
  for (const [cpu, modes] of cores.entries())
    for (const [mode, seconds] of Object.entries(modes)) yield ['node_cpu_seconds_total', seconds, { cpu, mode }];
}

function* networkSamples(): Iterable<Sample> {
  for (const { device, receive, transmit, speedBytes } of readInterfaces()) {
    for (const [i, name] of NETWORK_COLUMNS.entries()) {
      yield [`node_network_receive_${name}_total`, receive[i], { device }];
      yield [`node_network_transmit_${name}_total`, transmit[i], { device }];
    }
    yield ['node_network_speed_bytes', speedBytes, { device }];
  }
  const [names = [], values] = rowsOf(systemFile('/proc/net/snmp')).filter(([protocol]) => protocol === 'Tcp:');
  for (const name of (['OutSegs', 'RetransSegs'] as const).filter((each) => names.includes(each)))
    yield [`node_netstat_Tcp_${name}`, Number(values[names.indexOf(name)])];
}

/** Returns no samples if the directory does not exist. */
export function fileSystemSamples(directory: string): Sample[] {
  try {
    const { freeBytes, totalBytes } = diskSpaceOf(directory);
    const labels = mountOf(realpathSync(directory));
    return [
      ['node_filesystem_size_bytes', totalBytes, labels],
      ['node_filesystem_avail_bytes', freeBytes, labels],
    ];
  } catch {
    return [];
  }
}

/** A later mount hides an earlier one, so the last one above the path counts. */
function mountOf(path: string): Record<string, string> {
  const mounts = rowsOf(systemFile('/proc/self/mounts'))
    .filter((row) => row.length > 2)
    .map(([device, point, fstype]) => ({ device, fstype, mountpoint: point.replaceAll('\\040', ' ') }))
    .filter(({ mountpoint }) => mountpoint === '/' || `${path}/`.startsWith(`${mountpoint}/`));
  return mounts.at(-1) ?? { mountpoint: path };
}
