/**
 * HostGauge: how much of its host is in use, for placement and for Prometheus.
 *
 * In a container or a systemd unit, the nodes share the limits of the agent's cgroup, so these are the capacity.
 *
 * A simulated host has a declared capacity, and only the processes of its nodes count as load. It has no load average,
 * network or disks: those of the machine would raise the same alert on all its simulated hosts.
 */
import { Cgroup, sum, type World } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { HostReport } from '../protocol';
import { coreSamples, fileSystemSamples, machineSamples } from './host-samples';
import { cpuSecondsOf, readCores, readFirstEphemeralPort, readInterfaces, readMemory, residentBytesOf } from './system';

type HostUsage = Pick<
  HostReport,
  'memoryBytes' | 'usedBytes' | 'cores' | 'cpuBusy' | 'networkBusy' | 'firstEphemeralPort'
>;

const MEASURE_EVERY_MS = 5000;
/** The time constant of the averages. A short peak must not change a placement. */
const AVERAGE_SECONDS = 300;

export class HostGauge {
  private readonly firstEphemeralPort = readFirstEphemeralPort();
  private cores: number;
  private pids: readonly number[] = [];
  private measuredMs: number;
  /** The value of each counter at the last measurement. */
  private counters = new Map<string, number>();
  private cpuBusy = 0;
  private networkBusy = 0;
  /** The CPU time of each core of a simulated host. */
  private readonly coreSeconds = { user: 0, idle: 0 };

  /** @param directory a place in the file system whose space is reported */
  constructor(
    private readonly world: Pick<World, 'clock'>,
    private readonly capacity: { readonly memoryBytes: number; readonly cores: number } | null,
    private readonly directory: string,
    private readonly cgroup = new Cgroup(),
  ) {
    this.cores = capacity?.cores ?? this.cpu().cores;
    this.measuredMs = world.clock.monotonicMs();
  }

  /** @param pids the processes of the nodes */
  usage(pids: readonly number[]): HostUsage {
    this.pids = pids;
    if (this.world.clock.monotonicMs() - this.measuredMs >= MEASURE_EVERY_MS) this.measure();
    const { totalBytes, availableBytes } = this.memory();
    const { cores, cpuBusy, networkBusy, firstEphemeralPort } = this;
    const usedBytes = totalBytes - availableBytes;
    return { memoryBytes: totalBytes, usedBytes, cores, cpuBusy, networkBusy, firstEphemeralPort };
  }

  *samples(): Iterable<Sample<string>> {
    const { totalBytes, availableBytes } = this.memory();
    yield ['slotcache_agent_simulated', this.capacity !== null];
    yield ['node_memory_MemTotal_bytes', totalBytes];
    yield ['node_memory_MemAvailable_bytes', availableBytes];
    yield* fileSystemSamples(this.directory);
    if (this.capacity === null) return yield* machineSamples();
    this.measure();
    yield* coreSamples(Array.from({ length: Math.ceil(this.cores) }, () => this.coreSeconds));
  }

  private memory(): ReturnType<typeof readMemory> {
    if (this.capacity === null) return this.realMemory();
    const totalBytes = this.capacity.memoryBytes;
    return { totalBytes, availableBytes: Math.max(0, totalBytes - sum(this.pids.map(residentBytesOf))) };
  }

  private realMemory(): ReturnType<typeof readMemory> {
    const machine = readMemory();
    const group = this.cgroup.memory(machine.totalBytes);
    if (group === null) return machine;
    const unusedBytes = Math.max(0, group.limitBytes - group.usedBytes);
    return { totalBytes: group.limitBytes, availableBytes: Math.min(machine.availableBytes, unusedBytes) };
  }

  private cpu(): { cores: number; usedSeconds: number } {
    const all = readCores();
    return this.cgroup.cpu(all.length) ?? { cores: Math.max(1, all.length), usedSeconds: sum(all.map(busySecondsOf)) };
  }

  private measure(): void {
    const nowMs = this.world.clock.monotonicMs();
    const seconds = (nowMs - this.measuredMs) / 1000;
    if (seconds <= 0) return;
    const before = this.counters;
    this.counters = new Map();
    this.measuredMs = nowMs;
    const rate = (name: string, value: number): number => {
      this.counters.set(name, value);
      return Math.max(0, value - (before.get(name) ?? value)) / seconds;
    };
    const real = this.capacity === null ? this.cpu() : null;
    // A quota may change while the agent runs. The counter may then be that of another group, so it starts anew.
    if (real !== null) this.cores = real.cores;
    const busyCores =
      real !== null
        ? rate(`cpu ${real.cores}`, real.usedSeconds)
        : sum(this.pids.map((pid) => rate(`pid ${pid}`, cpuSecondsOf(pid))));
    const links = (this.capacity === null ? readInterfaces() : [])
      .filter(({ speedBytes }) => speedBytes > 0)
      .flatMap(({ device, receive, transmit, speedBytes }) => [
        rate(`receive ${device}`, receive[0]) / speedBytes,
        rate(`transmit ${device}`, transmit[0]) / speedBytes,
      ]);
    const cpu = Math.min(1, busyCores / this.cores);
    const weight = 1 - Math.exp(-seconds / AVERAGE_SECONDS);
    this.cpuBusy += weight * (cpu - this.cpuBusy);
    this.networkBusy += weight * (Math.min(1, Math.max(0, ...links)) - this.networkBusy);
    this.coreSeconds.user += cpu * seconds;
    this.coreSeconds.idle += (1 - cpu) * seconds;
  }
}

function busySecondsOf(modes: Record<string, number>): number {
  return sum(Object.values(modes)) - modes['idle'] - (modes['iowait'] ?? 0);
}
