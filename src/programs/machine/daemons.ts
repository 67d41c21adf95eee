/**
 * Daemons: the config server, the data nodes and the proxy of this machine, with their settings.
 *
 * The supervision is that of cache-agent. So a daemon that crashes is started again, the end of a data node is attested to
 * the config servers, and daemons that outlive this program are adopted by its next run.
 *
 * The folder of a daemon is the record that it should run. Nothing else lists the daemons of a machine.
 */
import { realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  loadSettings,
  parseCommandLine,
  replaceFile,
  settingsFromDisk,
  within,
  type Settings,
  type World,
} from '../../base';
import { logIn } from '../../operations/login';
import {
  Installation,
  loginDirectivesOf,
  Nodes,
  PROXY_DEFAULTS,
  SERVER_DEFAULTS,
  TLS_RELOAD_SECONDS,
  tlsContextOf,
  type NodeSpec,
  type NodeTls,
} from '../../platform/agent';
import { nodeFlags } from '../daemon/node-flags';
import type { ConfigSeat } from './cards';
import { internalPasswordOf, secretsOf, type Keys } from './credentials';
import { DAEMON_KINDS, lineText, refuse, type DaemonKind, type MachineOptions } from './settings';
import type { Site } from './site';

/** What all daemons of the machine must know. */
export interface Common {
  readonly keys: Keys;
  readonly tls: NodeTls;
  readonly configs: readonly ConfigSeat[];
}

type Directives = Readonly<Record<string, string | number>>;

export const AUTHORITIES_FILE = 'authorities.pem';
const CONFIG = 'config';
const PROXY = 'proxy';
const GROUP = /^group-(\d+)$/;
const RETRY_MS = 15_000;
const REPLY_MS_MAX = 10_000;

/** The machine sets these, and the cluster would not work with other values. */
const OWN_SETTINGS =
  /^(port|bind|dir|daemonize|logfile|supervised|metrics-(port|bind)|groups?|id|join|peers|peer-port|replicas|zone|admin-user|cluster-clients|config-servers|(replica|slave)of|(primary|master)user|server-username|announce(-host)?|(replica|slave)-announce-.*|tls-(config|servers|peers|replication|ca-cert-.*)|(requirepass|(primary|master)auth|cluster-secret|config-password|server-password).*)$/;
/** Only the proxy may have a TLS port and a certificate of the user. */
const OWN_TLS_SETTINGS = /^tls-(port|cert-file|key-file.*|auth-clients|auto-reload-interval)$/;

const TABLES = {
  config: async () => ({ settings: (await import('../../nodes/config')).configSettings(), directives: {} }),
  proxy: async () => ({ settings: (await import('../../nodes/proxy')).proxySettings(), directives: {} }),
  async server() {
    const { SERVER_DIRECTIVES, serverSettings } = await import('../../nodes/server');
    return { settings: serverSettings(), directives: SERVER_DIRECTIVES };
  },
} satisfies Record<DaemonKind, unknown>;

/** Reads the user's lines as each daemon will. @throws CacheError BAD_SETTING */
export async function checkLines(lines: MachineOptions['lines']): Promise<void> {
  for (const kind of DAEMON_KINDS.filter((each) => lines[each].length > 0)) {
    const { directives, settings: typed } = await TABLES[kind]();
    const settings = typed as unknown as Settings;
    const assignments = lines[kind].map(([name, ...words]) => [name, words] as const);
    loadSettings(settings, { ...parseCommandLine([]), assignments }, settingsFromDisk, { directives });
    const isOwn = (name: string): boolean =>
      OWN_SETTINGS.test(name) || (kind !== 'proxy' && OWN_TLS_SETTINGS.test(name));
    const own = Object.keys(settings.table).find((name) => isOwn(name) && settings.sourceOf(name) !== 'default');
    if (own !== undefined)
      refuse(`--${kind} ${own}: 'slotcache node' sets that itself. See its --help, or run the daemons separately`);
  }
}

function installationOf(world: World, { bind, localAddress, metricsAddress, options }: Site): Installation {
  // npm starts a program through a link.
  const own = { nodePath: process.execPath, nodeFlags: nodeFlags(), programs: dirname(realpathSync(process.argv[1])) };
  const addresses = `bind ${bind ?? '* -::*'}\nmetrics-bind ${metricsAddress}\n`;
  const laterLines = ({ kind }: NodeSpec): string =>
    addresses + options.lines[kind as DaemonKind].map(lineText).join('');
  return new Installation(world, localAddress, options.dir, own, null, laterLines);
}

export class Daemons {
  private readonly nodes: Nodes;
  /** The directives that are particular to each daemon that should run, by its id. */
  private readonly wanted = new Map<string, Directives>([[PROXY, {}]]);
  /** The last attempt to give a daemon its spec. */
  private readonly attempts = new Map<string, { spec: string; atMs: number; state: 'open' | 'done' | 'failed' }>();
  private authorities = '';
  private isStopping = false;

  constructor(
    private readonly world: World,
    private readonly site: Site,
  ) {
    this.nodes = new Nodes(world, installationOf(world, site), () => undefined);
  }

  /** Finds the daemons of earlier runs. */
  load(): void {
    this.nodes.start();
    for (const [id, { spec }] of this.nodes.byId) {
      const { chargeBytes, settings } = spec;
      if (GROUP.test(id)) this.wantGroup(Number(settings['group'][0]), chargeBytes);
      if (id === CONFIG) this.wantConfig(settings['join'] === undefined ? null : Number(settings['id'][0]));
    }
  }

  get groups(): number[] {
    return [...this.wanted.keys()].flatMap((id) => (GROUP.test(id) ? Number(GROUP.exec(id)![1]) : []));
  }

  get hasConfig(): boolean {
    return this.wanted.has(CONFIG);
  }

  get isProxyUp(): boolean {
    return this.nodes.byId.get(PROXY)?.status.state === 'running';
  }

  /** Whether each daemon runs with what `apply` has last given it. */
  get isApplied(): boolean {
    return [...this.wanted.keys()].every((id) => this.attempts.get(id)?.state === 'done');
  }

  limitOf(group: number): number | null {
    return (this.wanted.get(`group-${group}`)?.['memory-limit'] as number | undefined) ?? null;
  }

  wantGroup(group: number, limitBytes: number): void {
    this.wanted.set(`group-${group}`, { group, 'memory-limit': limitBytes });
  }

  /** @param id null for a founder, whose number is its place among the peers */
  wantConfig(id: number | null): void {
    this.wanted.set(CONFIG, id === null ? {} : { id, join: 'yes' });
  }

  /** Starts the wanted daemons, and changes the settings of those that run. It does not wait for them. */
  apply(common: Common): void {
    const { clock, files, log } = this.world;
    if (this.isStopping) return;
    if (this.authorities !== common.tls.authorities) {
      replaceFile(files, join(this.site.options.dir, AUTHORITIES_FILE), common.tls.authorities);
      this.authorities = common.tls.authorities;
    }
    for (const [id, own] of this.wanted) {
      const spec = this.specOf(id, own, common);
      const last = this.attempts.get(id);
      const isBroken = last?.state === 'failed' || this.nodes.byId.get(id)?.status.state === 'crashloop';
      const isDue = last?.spec !== JSON.stringify(spec) || (isBroken && clock.monotonicMs() - last.atMs > RETRY_MS);
      if (!isDue) continue;
      const attempt: NonNullable<typeof last> = {
        spec: JSON.stringify(spec),
        atMs: clock.monotonicMs(),
        state: 'open',
      };
      this.attempts.set(id, attempt);
      this.ensure(spec, common.keys).then(
        () => (attempt.state = 'done'),
        (error: Error) => {
          attempt.state = 'failed';
          if (!this.isStopping)
            log('warning', `${error.message} (see ${this.nodes.installation.directoryOf(id)}/node.log)`);
        },
      );
    }
  }

  retireGroup(group: number): Promise<void> {
    return this.retire(`group-${group}`);
  }

  retireConfig(): Promise<void> {
    return this.retire(CONFIG);
  }

  /** The proxy goes first, because its clients need the others. A master needs a config server to hand its role over. */
  async stop(): Promise<void> {
    this.isStopping = true;
    const ids = [...this.nodes.byId.keys(), ...this.wanted.keys()];
    for (const stage of [[PROXY], ids.filter((id) => GROUP.test(id)), [CONFIG]])
      await Promise.all([...new Set(stage)].map((id) => this.stopNode(id)));
    this.nodes.release();
  }

  /** A stop is recorded first, which fails on a full disk. The daemon must end all the same. */
  private async stopNode(id: string): Promise<void> {
    await this.nodes.stop(id).catch(async (error: Error) => {
      this.world.log('warning', error.message);
      const node = this.nodes.byId.get(id);
      await node?.current?.stop();
      node?.release();
    });
  }

  /** The folder is kept under another name, because it may have the only copy of writes that a failover has lost. */
  private async retire(id: string): Promise<void> {
    const { clock, files, log } = this.world;
    await this.nodes.stop(id);
    this.nodes.byId.get(id)?.release();
    this.nodes.byId.delete(id);
    this.wanted.delete(id);
    this.attempts.delete(id);
    const kept = join(this.site.options.dir, `former-${id}-${Math.floor(clock.wallMs())}`);
    files.rename(this.nodes.installation.directoryOf(id), kept);
    log('notice', `The cluster no longer needs ${id} on this machine. Its files are in ${kept}, which you may delete`);
  }

  private async ensure(spec: NodeSpec, keys: Keys): Promise<void> {
    await this.nodes.ensure(spec);
    if (spec.kind !== 'config') return;
    // Of a config server, the supervision changes only the file.
    const { timers } = this.world;
    const login = { host: this.site.localAddress, port: spec.port, password: internalPasswordOf(keys.used) };
    const client = await logIn(timers, { ...login, tls: tlsContextOf(spec.tls) }, { limitMs: REPLY_MS_MAX });
    const words = Object.entries(loginDirectivesOf(secretsOf(keys), 'config')).flat();
    await within(timers, REPLY_MS_MAX, spec.id, client.command('CONFIG', 'SET', ...words)).finally(() =>
      client.close(),
    );
  }

  private specOf(id: string, own: Directives, common: Common): NodeSpec {
    const { options, ports, zone } = this.site;
    const kind = GROUP.test(id) ? 'server' : (id as DaemonKind);
    const port = kind === 'server' ? ports.ofGroup(Number(own['group'])) : ports[kind];
    const all: Directives = {
      zone,
      ...this.defaultsOf(kind, common),
      ...own,
      ...loginDirectivesOf(secretsOf(common.keys), kind),
    };
    // The user's lines come later in the file, but a change at run time must not override them either.
    const given = new Map(options.lines[kind].map(([name, ...words]) => [name, words]));
    // Lines of `save` add up.
    given.delete('save');
    const words = Object.entries(all).map(([name, value]) => [name, given.get(name) ?? [String(value)]] as const);
    return {
      id,
      kind,
      port,
      metricsPort: ports.metricsOf(port),
      release: '',
      chargeBytes: Number(own['memory-limit'] ?? 0),
      settings: Object.fromEntries(words),
      ...(kind !== 'proxy' && { tls: common.tls }),
    };
  }

  private defaultsOf(kind: DaemonKind, { configs }: Common): Directives {
    const { host, options, ports, proxyBytes } = this.site;
    const follower = { 'config-servers': configs.map((seat) => `${seat.host}:${ports.config}`).join(' ') };
    const clients = options['cluster-clients'] && { 'cluster-clients': 'yes' };
    switch (kind) {
      case 'config':
        return {
          peers: options.peers.map((peer) => `${peer}:${ports.peer}`).join(' '),
          'peer-port': ports.peer,
          'announce-host': host,
          groups: options.groups,
          replicas: options.replicas,
          ...clients,
        };
      case 'server':
        return {
          ...follower,
          ...SERVER_DEFAULTS,
          ...clients,
          'announce-host': host,
          'replica-announce-ip': host,
          maxmemory: 'auto',
        };
      case 'proxy':
        return {
          ...follower,
          ...PROXY_DEFAULTS,
          announce: `${host}:${ports.proxy}`,
          'memory-limit': proxyBytes,
          'tls-config': 'yes',
          'tls-servers': 'yes',
          'tls-ca-cert-file': join(options.dir, AUTHORITIES_FILE),
          'tls-auth-clients': 'no',
          'tls-auto-reload-interval': TLS_RELOAD_SECONDS,
        };
    }
  }
}
