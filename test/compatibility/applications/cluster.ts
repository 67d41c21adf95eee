/**
 * Cluster: a config server, a proxy, and groups of a master and a replica. They are processes with default settings, and
 * are operated with cachectl. `endAll` ends them.
 */
import { expect, vi } from 'vitest';
import type { CommandArgument, Reply } from '../../../src/resp';
import { ClusterView } from '../../../src/slots';
import { connectTo, Daemon, freePort } from '../../programs/daemon';

const HOST = '127.0.0.1';
/** A guard against hanging, not an assertion about speed. */
export const PATIENCE = { timeout: 60_000, interval: 100 };

export class Cluster {
  private readonly daemonsByPort = new Map<number, Daemon>();
  private configPort = 0;
  private proxyPort = 0;

  async start(groups: readonly number[]): Promise<void> {
    this.configPort = await this.startDaemon('config', '--peer-port', String(await freePort()));
    await Promise.all(groups.map((group) => this.addGroup(group)));
    await this.cachectl(`slots spread ${groups.join(' ')}`);
    this.proxyPort = await this.startFollower('proxy');
    await vi.waitFor(() => ask(this.proxyPort, ['DBSIZE']), PATIENCE);
  }

  url(database: number): string {
    return `redis://${HOST}:${this.proxyPort}/${database}`;
  }

  /** Resolves with the output of cachectl. Rejects with it if the verb fails. */
  async cachectl(line: string): Promise<string> {
    const run = new Daemon('dist/bin/cachectl.js', ['--servers', `${HOST}:${this.configPort}`, ...line.split(' ')]);
    if ((await run.ended).code !== 0) throw new Error(run.stdout + run.stderr);
    return run.stdout;
  }

  /** Resolves when the replica of the new group is in sync. */
  async addGroup(group: number): Promise<void> {
    const ports = await Promise.all([this.startFollower('server'), this.startFollower('server')]);
    await this.cachectl(`groups create ${group}`);
    for (const port of ports) await this.cachectl(`groups add ${group} ${HOST} ${port}`);
    await vi.waitFor(async () => expect(await ask(ports[1], ['INFO'])).toContain('master_link_status:up'), PATIENCE);
  }

  /** Resolves when the replica has become the master, and has a new replica. */
  async killMaster(group: number): Promise<void> {
    const port = await this.masterPort(group);
    await this.daemonsByPort.get(port)!.kill('SIGKILL');
    await vi.waitFor(async () => expect(await this.masterPort(group)).not.toBe(port), PATIENCE);
    await this.cachectl(`groups remove ${group} ${HOST}:${port}`);
    await this.cachectl(`groups add ${group} ${HOST} ${await this.startFollower('server')}`);
  }

  /** The groups whose masters have keys of this database. */
  async groupsWith(database: number): Promise<number[]> {
    const found = [];
    for (const { id, master } of (await this.view()).groups) {
      if (String(await ask(master!.port, ['INFO', 'keyspace'])).includes(`db${database}:`)) found.push(id);
    }
    return found;
  }

  async flush(database: number): Promise<void> {
    await ask(this.proxyPort, ['SELECT', database], ['FLUSHDB']);
  }

  private async view(): Promise<ClusterView> {
    return ClusterView.parse(await ask(this.configPort, ['VIEW', 'GET']));
  }

  private async masterPort(group: number): Promise<number> {
    return (await this.view()).group(group)!.master!.port;
  }

  private startFollower(kind: string): Promise<number> {
    return this.startDaemon(kind, '--config-servers', `${HOST}:${this.configPort}`);
  }

  private async startDaemon(kind: string, ...args: string[]): Promise<number> {
    const port = await freePort();
    const daemon = new Daemon(`dist/bin/cache-${kind}.js`, ['--port', String(port), '--bind', HOST, ...args]);
    this.daemonsByPort.set(port, daemon);
    await daemon.says(/Ready to accept connections/);
    return port;
  }
}

/** Sends commands over a new connection, and returns the last reply. */
async function ask(port: number, ...commands: CommandArgument[][]): Promise<Reply> {
  const client = await connectTo(port);
  try {
    return (await Promise.all(commands.map((words) => client.command(...words)))).at(-1)!;
  } finally {
    await client.close();
  }
}
