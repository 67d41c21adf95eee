/**
 * Processes: runs the daemons of this machine, with the supervision of cache-agent. So a daemon that crashes is started
 * again, the end of a data node is attested to the config servers, and daemons that outlive this program are adopted by
 * its next run. The simulation replaces this class.
 */
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MINUTE_MS, within, type World } from '../../base';
import type { Client } from '../../net';
import { logIn } from '../../operations/login';
import { infoField, keyCountOf } from '../../parts/metrics';
import {
  Installation,
  Nodes,
  probeNode,
  readEnd,
  setAsideNote,
  tlsContextOf,
  withResidentBytes,
  type NodeSpec,
} from '../../platform/agent';
import { nodeFlags } from '../daemon/node-flags';
import type { Site } from './site';

export type Supervision = Omit<Processes, 'scrape'>;

export interface ProcessState {
  readonly state: 'running' | 'waiting' | 'crashloop' | 'no-folder';
  /** Why it has last ended by itself, if it does not run or has only just started again; else null. */
  readonly error: string | null;
}

const EMPTY_MARK = '-empty';
const REPLY_MS_MAX = 10_000;
const SAVE_MS_MAX = 15 * MINUTE_MS;
const LOGIN_SETTING = /^(requirepass|cluster-secret|server-password)/;

export class Processes {
  /** Returns the last lines of a daemon's configuration, which override its spec. */
  laterLines: (spec: NodeSpec) => string = () => '';
  private readonly nodes: Nodes;
  private readonly adopted = new Set<string>();

  constructor(
    private readonly world: World,
    private readonly site: Site,
  ) {
    const { localAddress, options } = site;
    // npm starts a program through a link.
    const own = {
      nodePath: process.execPath,
      nodeFlags: nodeFlags(),
      programs: dirname(realpathSync(process.argv[1])),
    };
    const installation = new Installation(world, localAddress, options.dir, own, null, (spec) => this.laterLines(spec));
    this.nodes = new Nodes(world, installation, () => undefined);
  }

  /** Finds the daemons of earlier runs, and starts none. */
  load(): NodeSpec[] {
    this.nodes.adopt();
    for (const [id, node] of this.nodes.byId) if (node.current !== null) this.adopted.add(id);
    return Array.from(this.nodes.byId.values(), ({ spec }) => spec);
  }

  stateOf(id: string): ProcessState {
    const node = this.nodes.byId.get(id);
    if (node === undefined) return { state: 'waiting', error: null };
    const { state } = node.status;
    // A process that still runs may have the only copy of its data.
    if (node.current === null && state !== 'stopped' && this.world.files.list(node.directory).length === 0)
      return { state: 'no-folder', error: null };
    return { state: state === 'running' || state === 'crashloop' ? state : 'waiting', error: node.lastError };
  }

  async ensure(spec: NodeSpec): Promise<void> {
    const { files, log } = this.world;
    const { id, kind, settings } = spec;
    const { installation } = this.nodes;
    const isAdopted = this.adopted.delete(id);
    if (
      isAdopted &&
      !String(readEnd(files, join(installation.directoryOf(id), 'node.conf'))).endsWith(this.laterLines(spec))
    ) {
      log('notice', `Node ${id} runs with former settings, and is started again`);
      await this.nodes.stop(id);
    }
    await this.nodes.ensure(spec);
    if (kind !== 'config') return;
    // Of a config server, the supervision changes only the file.
    const words = Object.entries(settings).flatMap(([name, [value]]) =>
      LOGIN_SETTING.test(name) ? [name, value] : [],
    );
    await this.talkTo(spec, REPLY_MS_MAX, (client) => client.command('CONFIG', 'SET', ...words));
  }

  /** Lets a data node without an append-only file write its keys into its folder. One that does not run has none to lose. */
  async save(id: string): Promise<void> {
    const node = this.nodes.byId.get(id);
    if (node?.status.state !== 'running') return;
    await this.talkTo(node.spec, SAVE_MS_MAX, async (client) => {
      if (infoField(String(await client.command('INFO', 'persistence')), 'aof_enabled') === '0')
        await client.command('SAVE');
    });
  }

  private async talkTo(
    { id, port, settings, tls }: NodeSpec,
    limitMs: number,
    talk: (client: Client) => Promise<unknown>,
  ): Promise<unknown> {
    const { timers } = this.world;
    const login = {
      host: this.nodes.installation.address,
      port,
      password: settings['requirepass'][0],
      tls: tlsContextOf(tls),
    };
    const client = await logIn(timers, login, { limitMs: REPLY_MS_MAX });
    return within(timers, limitMs, id, talk(client)).finally(() => client.close());
  }

  /** A stop is recorded first, which fails on a full disk. The daemon must end all the same. */
  async stop(id: string): Promise<void> {
    await this.nodes.stop(id).catch(async (error: Error) => {
      this.world.log('warning', error.message);
      const node = this.nodes.byId.get(id);
      await node?.current?.stop();
      node?.release();
    });
  }

  /** Stops a daemon for good, and sets its folder aside. Returns its new path, or null if it has none. */
  async retire(id: string): Promise<string | null> {
    const isEmpty = await this.hasNoKeys(id);
    await this.stop(id);
    this.nodes.byId.get(id)?.release();
    this.nodes.byId.delete(id);
    this.adopted.delete(id);
    return this.nodes.former.add(isEmpty ? id + EMPTY_MARK : id, this.nodes.installation.directoryOf(id));
  }

  /** After its keys have moved away, the files of a data node are still large, but a restore would find nothing in them. */
  private async hasNoKeys(id: string): Promise<boolean> {
    const spec = this.nodes.byId.get(id)?.spec;
    if (spec?.kind !== 'server') return false;
    const info = await this.talkTo(spec, REPLY_MS_MAX, (client) => client.command('INFO')).then(String, () => '');
    return infoField(info, 'loading') === '0' && keyCountOf(info) === 0;
  }

  get setAsideNotes(): string[] {
    const withKeys = this.nodes.former.withData.filter(({ node }) => !node.endsWith(EMPTY_MARK));
    return withKeys.map((folder) => setAsideNote(this.site.host, folder));
  }

  /** The metrics of each daemon that should run, with its id. */
  scrape(): Promise<(readonly [string, string])[]> {
    const { metricsAddress } = this.site;
    const wanted = [...this.nodes.byId.values()].filter(({ status }) => status.state !== 'stopped');
    return Promise.all(
      wanted.map(
        async ({ spec, status }) =>
          [spec.id, await probeNode(this.world, metricsAddress, spec, withResidentBytes(status))] as const,
      ),
    );
  }

  release(): void {
    this.nodes.release();
  }
}
