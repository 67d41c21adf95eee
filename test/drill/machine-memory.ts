/**
 * MachineMemory: the memory of one machine of a drill, whose processes share this computer with those of other machines.
 *
 * Where it can, it makes a cgroup below that of this process, so that the kernel counts and enforces the size. The cache of
 * files does not count as used, because the kernel takes it back. Without a cgroup, it adds up the memory of the daemons,
 * which leaves out sockets and commands.
 */
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KIB, numberAfter, sum, systemFile } from '../../src/base';
import { insist } from '../harness/until';

export class MachineMemory {
  /** Null if no cgroup could be made. */
  private readonly folder: string | null;

  constructor(name: string, limitBytes: number) {
    this.folder = makeCgroup(`slotcache-drill-${process.pid}-${name}`, limitBytes);
  }

  get isEnforced(): boolean {
    return this.folder !== null;
  }

  /** The words before a command that let it run on this machine. */
  get enter(): string[] {
    return this.folder === null ? [] : ['sh', '-c', 'echo $$ > "$0" && exec "$@"', join(this.folder, 'cgroup.procs')];
  }

  /** The number of processes that the kernel has killed for lack of memory. */
  get kills(): number {
    return numberAfter('oom_kill', this.read('memory.oom_control')) ?? 0;
  }

  /** The processes in its cgroup, which include the commands that run there. */
  get pids(): number[] {
    return this.read('cgroup.procs').split('\n').filter(Boolean).map(Number);
  }

  /** @param pids the processes to add up if there is no cgroup */
  usedBytes(pids: readonly number[]): number {
    if (this.folder === null) return sum(pids, privateBytesOf);
    const stat = this.read('memory.stat');
    const fileBytes = sum(['active_file', 'inactive_file'], (name) => numberAfter(name, stat) ?? 0);
    return Number(this.read('memory.usage_in_bytes')) - fileBytes + Number(this.read('memory.kmem.tcp.usage_in_bytes'));
  }

  /** Kills the processes that are left in its cgroup. */
  async remove(): Promise<void> {
    const { folder } = this;
    if (folder === null) return;
    await insist('the cgroup is empty', () => {
      for (const pid of this.pids) process.kill(pid, 'SIGKILL');
      rmdirSync(folder);
      return true;
    });
  }

  private read(name: string): string {
    return this.folder === null ? '' : systemFile(join(this.folder, name));
  }
}

/** The resident memory of a process without the program's file, which all processes share. It is 0 if the process has ended. */
export function privateBytesOf(pid: number): number {
  const status = systemFile(`/proc/${pid}/status`);
  return KIB * sum(['RssAnon', 'RssShmem', 'VmPTE'], (name) => numberAfter(name, status) ?? 0);
}

/** Only version 1 lets a group with processes have children with limits of their own. */
function makeCgroup(name: string, limitBytes: number): string | null {
  const own = /^\d+:memory:(.*)$/m.exec(systemFile('/proc/self/cgroup'))?.[1];
  if (own === undefined) return null;
  const folder = join('/sys/fs/cgroup/memory', own, name);
  try {
    mkdirSync(folder);
    writeFileSync(join(folder, 'memory.limit_in_bytes'), String(limitBytes));
    // Sockets are counted only in a group that has a limit for them.
    writeFileSync(join(folder, 'memory.kmem.tcp.limit_in_bytes'), String(limitBytes));
    return folder;
  } catch {
    if (existsSync(folder)) rmdirSync(folder);
    return null;
  }
}
