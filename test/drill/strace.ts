/**
 * Strace: makes the disk of a running process fail or become slow. It injects faults into the system calls of
 * the process.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { Child } from '../harness/child';

const SYNCS = 'fsync,fdatasync';

/** Returns why strace cannot be used here, or null if it can. */
export function whyNoStrace(): string | null {
  return spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0
    ? null
    : 'strace is missing, or is not allowed to trace';
}

export class Strace {
  private constructor(
    private readonly child: Child,
    private readonly output: string,
  ) {}

  /**
   * Injects a fault into all later sync calls of a process.
   * @param how the fault in the notation of strace's `inject`: `error=EIO`, or `delay_enter=` and microseconds
   * @param output file for strace's output
   */
  static async attach(pid: number, how: string, output: string): Promise<Strace> {
    const what = ['-e', `trace=${SYNCS}`, '-e', `inject=${SYNCS}:${how}`];
    const child = new Child(['strace', '-f', '-p', String(pid), '-o', output, ...what]);
    await child.says(/attached/);
    return new Strace(child, output);
  }

  /** Whether a fault was injected into any call yet. */
  get hasStruck(): boolean {
    return /\((INJECTED|DELAYED)\)/.test(readFileSync(this.output, 'utf8'));
  }

  async detach(): Promise<void> {
    await this.child.kill('SIGTERM');
  }
}
