/**
 * Rig: the processes of the drill of moves, each in a zone of its own: three config servers, two groups of a master and a
 * replica, two proxies, and a relay.
 */
import { writeFileSync } from 'node:fs';
import type { CommandArgument, Reply } from '../../../src/resp';
import { ClusterView } from '../../../src/slots';
import { Daemon } from '../control/daemon';
import { askOf, infoOf, type EngineName } from '../control/formation';
import { Zones } from '../control/zones';
import type { Folder } from '../folder';
import { sleep } from '../load';

const PORT = 6379;
const PEER_PORT = 16_379;
const ASK_MS_MAX = 2000;
/** A guard against hanging, not an assertion about speed. */
const PATIENCE_MS = 90_000;
export const GROUPS = [1, 2];

export class Rig {
  readonly zones = Zones.make(10);
  readonly all: Daemon[] = [];
  readonly configs: Daemon[];
  readonly servers: Daemon[];
  readonly proxies: Daemon[];
  readonly relay: Daemon | null;

  constructor(
    readonly engine: EngineName,
    folder: Folder,
    dist: string,
  ) {
    const configZones = this.zones.all.slice(0, 3);
    const follows = ['--config-servers', ...configZones.map(({ host }) => `${host}:${PORT}`)];
    const ours = (name: string): string[] => [process.execPath, `${dist}/cache-${name}.js`];
    const add = (name: string, program: readonly string[], ...words: string[]): Daemon => {
      const [zone, dir] = [this.zones.all[this.all.length], folder.at(name.replace(' ', '-'))];
      const common = ['--port', String(PORT), '--bind', zone.host, '--dir', dir, '--protected-mode', 'no'];
      return this.all[this.all.push(new Daemon(name, zone, PORT, [...program, ...common, ...words], dir)) - 1];
    };
    const peers = configZones.map(({ host, number }) => `${number}@${host}:${PEER_PORT}`);
    const stored = ['--appendonly', 'yes', '--save', '', '--repl-diskless-sync-delay', '0'];
    this.configs = [1, 2, 3].map((id) =>
      add(`config ${id}`, ours('config'), '--id', String(id), '--cluster-secret', 'drill', '--peers', ...peers),
    );
    this.servers = ['1.1', '1.2', '2.1', '2.2'].map((name) =>
      engine === 'redis'
        ? add(`server ${name}`, ['redis-server'], ...stored)
        : add(`server ${name}`, ours('server'), ...stored, ...follows),
    );
    this.proxies = [1, 2].map((number) => add(`proxy ${number}`, ours('proxy'), ...follows));
    this.relay = engine === 'redis' ? add('relay 1', ours('server'), '--save', '', ...follows) : null;
  }

  async start(): Promise<void> {
    await Promise.all(this.all.map((each) => each.start()));
    await this.until('there is a leader', async () => (await this.ask('SET', 'failover-interval-ms', 0)) !== null);
    await this.ask('SET', 'failovers-at-once-percent', 100);
    for (const group of GROUPS) await this.ask('GROUP', 'CREATE', group);
    for (const [i, { zone }] of this.servers.entries()) await this.ask('GROUP', 'ADD', GROUPS[i >> 1], zone.host, PORT);
    await this.ask('SLOTS', 'SPREAD', ...GROUPS);
    await this.untilHealthy();
  }

  /** Asks the config servers until one answers. */
  async ask(...words: CommandArgument[]): Promise<Reply> {
    let failure: unknown;
    for (const config of this.configs) {
      const answer = await askOf(config, words, ASK_MS_MAX).catch((error: unknown) => void (failure = error));
      if (answer !== undefined) return answer;
    }
    throw failure;
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.ask('VIEW', 'GET'));
  }

  async masterOf(group: number): Promise<Daemon> {
    const { id } = (await this.view()).group(group)!.master!;
    return this.servers.find(({ address }) => address === id)!;
  }

  async leader(): Promise<Daemon> {
    return this.configs[Number(((await this.ask('STATUS')) as Map<Reply, Reply>).get('leader')) - 1];
  }

  async untilHealthy(): Promise<void> {
    for (const group of GROUPS) {
      await this.until(`group ${group} has a master and a replica`, async () => {
        const info = await infoOf(await this.masterOf(group));
        return (
          (await this.view()).group(group)!.state === 'serving' &&
          info?.role === 'master' &&
          /state=online/.test(Object.values(info).join())
        );
      });
    }
    for (const proxy of this.proxies)
      await this.until(`${proxy.name} serves`, async () => typeof (await askOf(proxy, ['DBSIZE'])) === 'number');
  }

  async until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + PATIENCE_MS;
    while (!(await isTrue().catch(() => false))) {
      if (performance.now() > untilMs) throw new Error(`timeout while waiting until ${what}`);
      await sleep(50);
    }
  }

  async stop(): Promise<void> {
    for (const each of this.all) {
      await each.kill();
      writeFileSync(`${each.dir}/log`, each.log);
    }
    this.zones.dispose();
  }
}
