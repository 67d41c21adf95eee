/**
 * The limits that Linux's control groups, version 1 or 2, set for this process: those of a container or a systemd unit.
 *
 * The limit of each ancestor applies too, so the lowest one counts, with the usage of the group that has it. Node looks
 * only at the process's own group. A container may see its group at the root of the mount while /proc/self/cgroup has
 * the path on the host; the walk to the root finds that too.
 */
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';

const MOUNT = '/sys/fs/cgroup';

/** Returns '' if the file cannot be read. */
export function systemFile(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** The number after `name` at the start of a line; undefined if there is none. */
export function numberAfter(name: string, text: string): number | undefined {
  const match = new RegExp(`^${name}:?\\s+(\\d+)`, 'm').exec(text);
  return match === null ? undefined : Number(match[1]);
}

/** The memory that this process may use; null if only the machine limits it. */
export function memoryLimitBytes(): number | null {
  // On Linux, Node would also report the soft limit of version 1, which is only a reservation.
  if (process.platform === 'linux') return new Cgroup().memory()?.limitBytes ?? null;
  // Without a limit, Node reports 0 or a huge number.
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : null;
}

export class Cgroup {
  private socketFile: string | null | undefined;

  constructor(private readonly read = systemFile) {}

  /** What the sockets of this process's own group take. Returns null unless version 2 counts that. */
  socketBytes(): number | null {
    const bytesIn = (file: string): number | null => numberAfter('sock', this.read(file)) ?? null;
    if (this.socketFile === undefined) {
      const files = this.foldersOf('memory').map((folder) => `${folder}/memory.stat`);
      // The root of a machine has no `memory.max`, and does not count its own sockets.
      this.socketFile =
        files.reverse().find((file) => bytesIn(file) !== null && this.read(file.replace(/stat$/, 'max')) !== '') ??
        null;
    }
    return this.socketFile === null ? null : bytesIn(this.socketFile);
  }

  /** Returns null if no limit is below the memory of the machine. Cached files do not count as used: Linux drops them. */
  memory(machineBytes = totalmem()): { limitBytes: number; usedBytes: number } | null {
    const { read } = this;
    // Above `memory.high` a process is slowed so much that it loses its lease.
    const files = ['memory.max', 'memory.high', 'memory.limit_in_bytes'];
    const lowest = this.lowest('memory', machineBytes, (folder) =>
      Math.min(
        ...files.map((file) => Number(read(`${folder}/${file}`)) || Infinity),
        // A task of ECS has its limit in an ancestor that it cannot see.
        numberAfter('hierarchical_memory_limit', read(`${folder}/memory.stat`)) ?? Infinity,
      ),
    );
    if (lowest === null) return null;
    const { folder, limit } = lowest;
    const stat = read(`${folder}/memory.stat`);
    const bytesOf = (name: string): number => numberAfter(`total_${name}`, stat) ?? numberAfter(name, stat) ?? 0;
    const charged = Number(read(`${folder}/memory.current`) || read(`${folder}/memory.usage_in_bytes`));
    return { limitBytes: limit, usedBytes: Math.max(0, charged - bytesOf('active_file') - bytesOf('inactive_file')) };
  }

  /** Returns null if no quota is below the cores of the machine. `cores` may be a fraction. */
  cpu(machineCores: number): { cores: number; usedSeconds: number } | null {
    const { read } = this;
    const lowest = this.lowest('cpu', machineCores, (folder) => {
      const text =
        read(`${folder}/cpu.max`) || `${read(`${folder}/cpu.cfs_quota_us`)} ${read(`${folder}/cpu.cfs_period_us`)}`;
      const [quota, period] = text.split(' ').map(Number);
      return quota / period;
    });
    if (lowest === null) return null;
    const { folder, limit } = lowest;
    const usedMicroseconds =
      numberAfter('usage_usec', read(`${folder}/cpu.stat`)) ??
      Number(read(`${folder.replace(`${MOUNT}/cpu`, `${MOUNT}/cpuacct`)}/cpuacct.usage`)) / 1000;
    return { cores: limit, usedSeconds: usedMicroseconds / 1e6 };
  }

  private lowest(
    controller: string,
    below: number,
    limitIn: (folder: string) => number,
  ): { folder: string; limit: number } | null {
    const groups = this.foldersOf(controller).map((folder) => ({ folder, limit: limitIn(folder) }));
    return groups.filter(({ limit }) => limit > 0 && limit < below).sort((a, b) => a.limit - b.limit)[0] ?? null;
  }

  /** The folders from the root to the group of this process. A system may have both versions. */
  private foldersOf(controller: string): string[] {
    const lines = [...this.read('/proc/self/cgroup').matchAll(/^\d+:([^:]*):(.*)$/gm)];
    const version1 = lines.find(([, controllers]) => controllers.split(',').includes(controller));
    const line = version1 ?? lines.find(([, controllers]) => controllers === '');
    if (line === undefined) return [];
    const parts = [version1 ? `${MOUNT}/${controller}` : MOUNT, ...line[2].split('/').filter(Boolean)];
    return parts.map((_, i) => parts.slice(0, i + 1).join('/'));
  }
}

/** Names this run of the kernel; '' on other systems than Linux. */
export function bootId(): string {
  return systemFile('/proc/sys/kernel/random/boot_id').trim();
}
