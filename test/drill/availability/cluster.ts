/**
 * Cluster: config servers, groups and proxies as processes on free ports of the loopback interface. It needs no root, and
 * several can run side by side.
 *
 * The daemons are started directly, as by systemd, and have their default settings. The only exception is the wait before
 * a full sync, which would add 5 s to each round. The platform turns it off too.
 */
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { CommandArgument, Reply } from '../../../src/resp';
import { ClusterView } from '../../../src/slots';
import { Daemon, type Place } from '../control/daemon';
import { askOf, infoOf } from '../control/formation';
import { sleep } from '../load';

const LOOPBACK: Place = { host: '127.0.0.1', enter: [] };
const POLL_MS = 50;
/** A guard against hanging, not an assertion about speed. */
export const PATIENCE_MS = 60_000;

export type Node = Daemon<Place>;
export type Fields = Map<Reply, Reply>;

export interface Shape {
  readonly configs: number;
  /** The number of members of each group. */
  readonly groups: readonly number[];
  readonly proxies: number;
  readonly serverFlags?: readonly string[];
}

export class Cluster {
  readonly groups: readonly number[];
  readonly configs: readonly Node[];
  readonly proxies: readonly Node[];
  /** The proxies that a load balancer would give no new clients. */
  readonly leaving = new Set<Node>();
  private readonly members: readonly Node[][];
  private readonly newServer: (id: string) => Node;

  /** @param programs the directory with cache-server.js and the others */
  constructor(
    private readonly programs: string,
    directory: string,
    shape: Shape,
    nextPort: () => number,
  ) {
    const node = (kind: string, id: number | string, ...flags: string[]): Node => {
      const port = nextPort();
      const dir = join(directory, `${kind}-${id}`);
      const place = ['--bind', LOOPBACK.host, '--port', String(port), '--dir', dir];
      const command = [process.execPath, join(programs, `cache-${kind}.js`), ...place, ...flags];
      return new Daemon(`${kind} ${id}`, LOOPBACK, port, command, dir);
    };
    const peers = upTo(shape.configs).map((id) => `${id}@${LOOPBACK.host}:${nextPort()}`);
    this.configs = upTo(shape.configs).map((id) => node('config', id, '--id', String(id), '--peers', ...peers));
    const follows = ['--config-servers', ...this.configs.map(({ address }) => address)];
    const serverFlags = [...follows, '--repl-diskless-sync-delay', '0', ...(shape.serverFlags ?? [])];
    this.groups = upTo(shape.groups.length);
    this.newServer = (id) => node('server', id, ...serverFlags);
    this.members = shape.groups.map((size, i) => upTo(size).map((member) => this.newServer(`${i + 1}.${member}`)));
    this.proxies = upTo(shape.proxies).map((id) => node('proxy', id, ...follows));
  }

  get servers(): readonly Node[] {
    return this.members.flat();
  }

  get all(): readonly Node[] {
    return [...this.configs, ...this.servers, ...this.proxies];
  }

  membersOf(group: number): readonly Node[] {
    return this.members[group - 1];
  }

  /** A data node at a new address. It is neither started nor added to its group. */
  spareOf(group: number): Node {
    const members = this.members[group - 1];
    members.push(this.newServer(`${group}.${members.length + 1}`));
    return members.at(-1)!;
  }

  async start(): Promise<void> {
    await startAll(this.all);
    await this.untilLed();
    for (const group of this.groups) {
      await this.ask('GROUP', 'CREATE', group);
      for (const { port } of this.membersOf(group)) await this.ask('GROUP', 'ADD', group, LOOPBACK.host, port);
    }
    await this.ask('SLOTS', 'SPREAD', ...this.groups);
    await this.untilHealthy();
  }

  /** Kills all processes, and writes the output of each one beside its directory. */
  async stop(): Promise<void> {
    await killAll(this.all);
    for (const { dir, log } of this.all) writeFileSync(`${dir}.log`, log);
  }

  /** Asks the config servers until one answers. */
  async ask(...words: CommandArgument[]): Promise<Reply> {
    let failure: unknown = new Error('no config server is alive');
    for (const config of this.configs.filter(({ isAlive }) => isAlive)) {
      try {
        return await askOf(config, words, PATIENCE_MS);
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** Rejects unless the exit status is 0. */
  async cachectl(...words: string[]): Promise<void> {
    const servers = this.configs.map(({ address }) => address).join();
    const args = [join(this.programs, 'cachectl.js'), '--servers', servers, ...words];
    await promisify(execFile)(process.execPath, args, { timeout: PATIENCE_MS });
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.ask('VIEW', 'GET'));
  }

  async settings(): Promise<Fields> {
    return (await this.ask('SETTINGS')) as Fields;
  }

  async downAfterMs(): Promise<number> {
    return Number((await this.settings()).get('down-after-ms'));
  }

  async masterOf(group: number): Promise<Node> {
    const { id } = (await this.view()).group(group)!.master!;
    return this.servers.find(({ address }) => address === id)!;
  }

  async leader(): Promise<Node> {
    return this.configs[Number(((await this.ask('STATUS')) as Fields).get('leader')) - 1];
  }

  /** The row of a member in NODE LIST. */
  async rowOf({ address }: Node): Promise<Fields> {
    return ((await this.ask('NODE', 'LIST')) as Fields[]).find((row) => row.get('id') === address)!;
  }

  async isMoving(): Promise<boolean> {
    return ((await this.ask('MOVE', 'LIST')) as Fields).get('state') !== 'idle';
  }

  async move(slots: string, group: number): Promise<void> {
    await this.ask('SLOTS', 'MOVE', slots, group);
    await until('the move has ended', async () => !(await this.isMoving()));
  }

  async untilLed(): Promise<void> {
    for (const config of this.configs)
      await until(`${config.name} has a leader`, async () => (await askOf(config, ['GROUP', 'LIST'])) !== null);
  }

  /** Waits until the config servers know each process, all replicas are in sync, and the proxies serve. */
  async untilHealthy(): Promise<void> {
    await this.untilLed();
    await until('all groups serve', async () => (await this.view()).groups.every(({ state }) => state === 'serving'));
    for (const server of this.servers) await until(`${server.name} has its role`, () => this.hasItsRole(server));
    for (const proxy of this.proxies)
      await until(`${proxy.name} serves`, async () => typeof (await askOf(proxy, ['DBSIZE'])) === 'number');
  }

  private async hasItsRole(server: Node): Promise<boolean> {
    const row = await this.rowOf(server);
    const info = await infoOf(server);
    if (info === null || row.get('run-id') !== info.run_id || row.get('health') !== 'up') return false;
    return row.get('role') === 'master' ? info.role === 'master' : info.master_link_status === 'up';
  }
}

export async function startAll(nodes: readonly Node[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.start()));
}

export async function killAll(nodes: readonly Node[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
}

/** An error of `isTrue` counts as "not yet". */
export async function until(
  what: string,
  isTrue: () => boolean | Promise<boolean>,
  patienceMs = PATIENCE_MS,
): Promise<void> {
  const endMs = performance.now() + patienceMs;
  let lastError = '';
  do {
    try {
      if (await isTrue()) return;
    } catch (error) {
      lastError = ` (${(error as Error).message})`;
    }
    await sleep(POLL_MS);
  } while (performance.now() < endMs);
  throw new Error(`timeout while waiting until ${what}${lastError}`);
}

/** The numbers from 1 to `count`. */
export function upTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}
