/**
 * RunningQueue: the producer and the worker of a framework as processes, and what has become of each job.
 * Jobs are numbered from 0. Their results come by a pipe and a file, so the counting does not depend on the cluster.
 */
import { spawn, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolder } from '../../harness/folder';
import { environmentFor, type Command, type QueueFramework } from './frameworks';

const LOG_CHARS_SHOWN = 4000;

class Program {
  output = '';
  readonly child: ChildProcessWithoutNullStreams;

  constructor([program, ...args]: Command, url: string, cwd: string) {
    // Workers fork, so each program gets a process group that can be killed as one.
    this.child = spawn(program, args, { cwd, env: environmentFor(url), detached: true });
    for (const stream of [this.child.stdout, this.child.stderr]) stream.on('data', (text) => (this.output += text));
    this.child.on('exit', (code, signal) => (this.output += `\nended with ${signal ?? code}`));
    this.child.stdin.on('error', (error) => (this.output += error.message));
  }

  get hasEnded(): boolean {
    return this.child.exitCode !== null || this.child.signalCode !== null;
  }

  async kill(): Promise<void> {
    if (this.hasEnded) return;
    process.kill(-this.child.pid!, 'SIGKILL');
    await once(this.child, 'close');
  }
}

export class RunningQueue {
  /** How many jobs were given to the producer. */
  sent = 0;
  private readonly folder = makeFolder();
  private readonly programs: Program[];

  constructor(
    readonly framework: QueueFramework,
    readonly database: number,
    private readonly url: string,
  ) {
    writeFileSync(join(this.folder, 'done'), '');
    this.programs = [new Program(framework.producer, url, this.folder)];
  }

  startWorker(): void {
    this.programs.push(new Program(this.framework.worker, this.url, this.folder));
  }

  send(count: number): void {
    for (let i = 0; i < count; i++) this.programs[0].child.stdin.write(`${this.sent++}\n`);
  }

  get accepted(): number[] {
    return [...this.programs[0].output.matchAll(/^accepted (\d+)\n/gm)].map(([, number]) => Number(number));
  }

  /** The jobs that have run, in ascending order, each as often as it ran. */
  get done(): number[] {
    const lines = readFileSync(join(this.folder, 'done'), 'utf8').split('\n').slice(0, -1);
    return lines.map(Number).sort((a, b) => a - b);
  }

  /** Whether the producer or the worker has ended. */
  get hasEnded(): boolean {
    return this.programs.some(({ hasEnded }) => hasEnded);
  }

  /** The last output of both programs, for the message of a failure. */
  get log(): string {
    const tails = this.programs.map(({ output }) => output.replace(/^accepted.*\n/gm, '').slice(-LOG_CHARS_SHOWN));
    return [this.framework.name, ...tails].join('\n');
  }

  async stop(): Promise<void> {
    for (const program of this.programs) await program.kill();
  }
}
