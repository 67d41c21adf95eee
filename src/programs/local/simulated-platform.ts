/**
 * SimulatedPlatform: a cache-admin and the agents of several hosts, all on this machine.
 *
 * Each host has its own loopback address where the system has more than one, as Linux does. Otherwise they share
 * 127.0.0.1, and get different ports.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { clientOf } from '../../platform/api';
import { realTimers, sleep } from '../../base';
import { callAdmin } from '../ctl/platform/admin-caller';
import { freePort } from './ports';

const ZONES = ['a', 'b', 'c'];
const ANSWER_WITHIN_MS = 60_000;

export interface SimulationOptions {
  /** The folder dist/bin. */
  readonly programs: string;
  /** The first three parts of the hosts' addresses, such as `127.0.1`. */
  readonly network: string;
  readonly hostsPerZone: number;
  /** The port of the admin, or 0 for any. */
  readonly port: number;
  readonly hostMemory: string;
  readonly adminArgs?: readonly string[];
  /** Environment variables for the daemons, which their nodes inherit. */
  readonly env?: NodeJS.ProcessEnv;
}

export class SimulatedPlatform {
  /** The admin under the name `admin`, and the agents under the names of their hosts. */
  readonly children = new Map<string, ChildProcess>();
  private readonly commands = new Map<string, readonly string[]>();
  url = '';
  /** The token of the account `admin`. */
  token = '';
  readonly password = randomUUID();
  readonly call = clientOf(({ method, path, body }) => this.request(`${method} ${path}`, body));

  readonly directory = realpathSync(mkdtempSync(join(tmpdir(), 'slotcache-')));
  private readonly reaper: ChildProcess;
  private readonly reaped: Promise<unknown>;

  constructor(readonly options: SimulationOptions) {
    const args = [join(options.programs, 'cluster', 'reaper.js'), this.directory];
    this.reaper = spawn(process.execPath, args, { stdio: ['pipe', 'ignore', 'inherit'], detached: true });
    this.reaper.stdin!.on('error', () => undefined);
    this.reaped = once(this.reaper, 'exit');
  }

  /** Kills all daemons and nodes, and removes their data. */
  async stop(): Promise<void> {
    this.reaper.stdin!.end();
    await this.reaped;
  }

  /** Resolves when all hosts are ready. */
  async start(): Promise<void> {
    const account = { token: await this.startAdmin(), name: 'admin', password: this.password };
    ({ token: this.token } = await this.call('POST /setup', account));
    ({ token: this.token } = await this.call('POST /tokens', { label: 'simulation' }));
    await this.addHosts();
  }

  /** Resolves with the setup token. */
  async startAdmin(): Promise<string> {
    const { adminArgs = [] } = this.options;
    const port = (await freePort('127.0.0.1', this.options.port)) ?? (await freePort('127.0.0.1', 0))!;
    this.url = `http://127.0.0.1:${port}`;
    this.launch('admin', ['cache-admin.js', '--port', String(port), ...adminArgs]);
    await this.until('admin', async () => this.logOf('admin').includes('Ready to accept connections'));
    return readFileSync(join(this.directory, 'admin', 'setup-token'), 'utf8').trim();
  }

  async addHosts(): Promise<void> {
    const { hostsPerZone } = this.options;
    const hosts = ZONES.flatMap((zone) =>
      Array.from({ length: hostsPerZone }, (_, i) => ({ name: `${zone}${i + 1}`, zone })),
    );
    await Promise.all(hosts.map(({ name, zone }, i) => this.addHost(name, zone, i + 1)));
  }

  /** @param number the last part of its address */
  async addHost(name: string, zone: string, number: number, business = 'shared'): Promise<void> {
    const { hostMemory, network } = this.options;
    const { token } = await this.call('POST /hosts', { name, zone, business });
    const own = `${network}.${number}`;
    const address = (await freePort(own, 0)) === null ? '127.0.0.1' : own;
    const place = ['--bind', address, '--port', String(await freePort(address, 0))];
    const capacity = ['--capacity-memory', hostMemory, '--capacity-cores', '2'];
    this.launch(name, ['cache-agent.js', '--admin', this.url, '--join-token', token, ...place, ...capacity]);
    await this.until(name, async () => (await this.call('GET /hosts/{host}', { host: name })).state === 'ready');
  }

  request<Answer>(route: string, body?: object): Promise<Answer> {
    const options = { url: new URL(this.url), token: this.token, ca: undefined, timeoutMs: ANSWER_WITHIN_MS };
    return callAdmin(options, route, body);
  }

  /** Starts a daemon; without `command`, as the last time. Its output goes to `<name>.log`. */
  launch(name: string, command = this.commands.get(name)!, env = this.options.env): ChildProcess {
    if (this.reaper.stdin!.writableEnded) throw new Error('the platform is being stopped');
    const [program, ...args] = command;
    const folder = join(this.directory, name);
    mkdirSync(folder, { recursive: true });
    const log = openSync(`${folder}.log`, 'a');
    const child = spawn(process.execPath, [join(this.options.programs, program), '--dir', folder, ...args], {
      stdio: ['ignore', log, log],
      detached: true,
      windowsHide: true,
      env: { ...process.env, ...env },
    });
    closeSync(log);
    this.reaper.stdin!.write(`${child.pid}\n`);
    child.once('exit', () => this.reaper.stdin!.write(`-${child.pid}\n`));
    this.commands.set(name, command);
    this.children.set(name, child);
    return child;
  }

  logOf(name: string): string {
    return readFileSync(join(this.directory, `${name}.log`), 'utf8');
  }

  private async until(name: string, isReady: () => Promise<boolean>): Promise<void> {
    const child = this.children.get(name)!;
    for (; !(await isReady()); await sleep(realTimers, 50)) {
      if (child.exitCode === null && child.signalCode === null) continue;
      throw new Error(`${name} did not start:\n${this.logOf(name)}`);
    }
  }
}
