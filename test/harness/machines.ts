/** The three machines of the guide to production, in zones or at three addresses of the loopback interface. */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { HOUR_MS, realTimers, sum } from '../../src/base';
import type { Client } from '../../src/net';
import { logIn } from '../../src/operations';
import { Child } from './child';
import { insist, sleep } from './until';
import type { Zone } from './zones';

const HOSTS = ['127.0.72.1', '127.0.72.2', '127.0.72.3'];

/** Runs `work` when the cluster is healthy, and then kills all its processes. */
export async function withMachines<Result>(
  parent: string,
  work: (machines: Machine[]) => Promise<Result>,
  flags: readonly string[] = [],
  places: readonly (Pick<Zone, 'enter' | 'host'> & { readonly flags?: readonly string[] })[] = HOSTS.map((host) => ({
    host,
    enter: [],
  })),
  programsOf?: (host: string) => string,
): Promise<Result> {
  const directory = mkdtempSync(join(parent, 'machines-'));
  writeFileSync(join(directory, 'secret'), randomUUID(), { mode: 0o600 });
  const peers = places.map(({ host }) => host).join();
  const machines = places.map(
    ({ enter, flags: own = [], host }) =>
      new Machine(directory, host, ['--peers', peers, ...flags, ...own], enter, programsOf?.(host)),
  );
  const crashAll = (): void => machines.forEach((machine) => machine.crash());
  process.prependOnceListener('exit', crashAll);
  try {
    for (const machine of machines) machine.start();
    await machines[0].untilHealthy();
    return await work(machines);
  } finally {
    process.off('exit', crashAll);
    crashAll();
  }
}

export class Machine {
  dir: string;
  child!: Child;

  constructor(
    private readonly parent: string,
    public host: string,
    public flags: readonly string[],
    private readonly enter: readonly string[],
    /** The directory with slotcache.js and the others. */
    private readonly programs = resolve('dist/bin'),
  ) {
    this.dir = join(parent, host);
  }

  start(): void {
    const flags = ['--host', this.host, '--dir', this.dir, ...this.flags];
    const secret = ['--secret-file', join(this.parent, 'secret')];
    this.child = new Child([
      ...this.enter,
      process.execPath,
      join(this.programs, 'slotcache.js'),
      'node',
      ...flags,
      ...secret,
    ]);
  }

  async stop(forMs: number): Promise<void> {
    await this.child.end('SIGTERM');
    await sleep(forMs);
  }

  /** The daemons outlive their supervisor, so they are found by their working directories. */
  get pids(): number[] {
    const isOurs = (pid: number): boolean => {
      try {
        return pid === this.child.pid || readlinkSync(`/proc/${pid}/cwd`).startsWith(this.dir);
      } catch {
        // The process has ended, or belongs to another user.
        return false;
      }
    };
    return readdirSync('/proc').map(Number).filter(isOurs);
  }

  crash(): void {
    void this.child.kill();
    spawnSync('kill', ['-KILL', ...this.pids.map(String)]);
  }

  /** The logs of its data nodes. */
  get dataLogs(): string[] {
    const folder = join(this.dir, 'nodes');
    const logs = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) =>
      /^group-.*\.log$/.test(path),
    );
    if (logs.length === 0) throw new Error(`${folder} has no log`);
    return logs.map((path) => readFileSync(join(folder, path), 'utf8'));
  }

  get fullSyncs(): number {
    return sum(this.dataLogs, (log) => log.split('Full resync from master').length - 1);
  }

  startCachectl(...words: string[]): Child {
    return new Child([
      ...this.enter,
      process.execPath,
      join(this.programs, 'cachectl.js'),
      '--node-dir',
      this.dir,
      ...words,
    ]);
  }

  cachectl(...words: string[]): Promise<string> {
    return outputOf(this.startCachectl(...words), `cachectl ${words.join(' ')}`);
  }

  /** Runs the command line by the name that the guides use. In 0.5.0, `cachectl` has other verbs for backups. */
  slotcache(...words: string[]): Promise<string> {
    const program = [...this.enter, process.execPath, join(this.programs, 'slotcache.js')];
    return outputOf(new Child([...program, ...words, '--node-dir', this.dir]), `slotcache ${words.join(' ')}`);
  }

  async untilHealthy(): Promise<void> {
    await insist('the cluster is healthy', () => sleep(1000).then(() => this.cachectl('check')), HOUR_MS / 4);
  }

  async url(): Promise<URL> {
    return new URL((await this.cachectl('url')).trim());
  }

  async connect(): Promise<Client> {
    const { hostname, password, port, username } = await this.url();
    return logIn(realTimers, { host: hostname, port: Number(port), username, password: decodeURIComponent(password) });
  }
}

async function outputOf(run: Child, command: string): Promise<string> {
  if ((await run.ended).code !== 0) throw new Error(`${command}: ${run.log}`);
  return run.stdout;
}
