/**
 * Daemons: the config server, the data nodes and the proxy of this machine, with their settings.
 *
 * The folder of a daemon is the record that it should run. Nothing else lists the daemons of a machine.
 */
import { join } from 'node:path';
import { PROXY_WORKER_BYTES, replaceFile, sum, type World } from '../../base';
import type { ConfigSeat } from '../../operations/machines/layout';
import {
  loginDirectivesOf,
  PROXY_DEFAULTS,
  SERVER_DEFAULTS,
  TLS_RELOAD_SECONDS,
  type NodeSpec,
  type NodeTls,
} from '../../platform/agent';
import { secretsOf } from './credentials';
import type { Supervision } from './processes';
import type { MachineRecord } from './record';
import { lineText, type DaemonKind } from './settings';
import type { Site } from './site';

/** What all daemons of the machine must know. */
type Common = MachineRecord & { readonly tls: NodeTls; readonly trusted: readonly ConfigSeat[] };
type Directives = Readonly<Record<string, string | number>>;

export interface DaemonFault {
  readonly id: string;
  readonly group: number | null;
  readonly port: number;
  readonly error: string;
}

/** An attempt to give a daemon its spec. */
interface Attempt {
  readonly spec: NodeSpec;
  readonly atMs: number;
  isDone: boolean;
  error: string | null;
}

export const AUTHORITIES_FILE = 'authorities.pem';
const CONFIG = 'config';
const PROXY = 'proxy';
const GROUP = /^group-(\d+)$/;
const RETRY_MS = 15_000;
/** The other half of the cores is for the data nodes. */
const CORES_PER_WORKER = 2;

export class Daemons {
  /** The directives that are particular to each daemon that should run, by its id. */
  private readonly wanted = new Map<string, Directives>([[PROXY, {}]]);
  private readonly attempts = new Map<string, Attempt>();
  private common: Common | null = null;
  private isStopping = false;

  constructor(
    private readonly world: World,
    private readonly site: Site,
    private readonly processes: Supervision,
  ) {
    const { bind, metricsAddress, options } = site;
    processes.laterLines = (spec) => {
      const kind = spec.kind as DaemonKind;
      const lines = [...options.lines[kind], ...(this.common?.startLines?.[kind] ?? [])];
      return `bind ${bind ?? '* -::*'}\nmetrics-bind ${metricsAddress}\n${lines.map(lineText).join('')}`;
    };
  }

  /** Finds the daemons of earlier runs. */
  load(): void {
    for (const { chargeBytes, id, settings } of this.processes.load()) {
      if (GROUP.test(id)) this.wantGroup(groupOf(id)!, chargeBytes);
      if (id === CONFIG) this.wantConfig(settings['join'] === undefined ? null : Number(settings['id'][0]));
    }
  }

  get groups(): number[] {
    return [...this.wanted.keys()].flatMap((id) => groupOf(id) ?? []);
  }

  get hasConfig(): boolean {
    return this.wanted.has(CONFIG);
  }

  get isProxyUp(): boolean {
    return this.processes.stateOf(PROXY).state === 'running';
  }

  /** Whether each daemon runs with what `apply` has last given it. */
  get isApplied(): boolean {
    return [...this.wanted.keys()].every((id) => this.attempts.get(id)?.isDone);
  }

  get faults(): DaemonFault[] {
    return [...this.attempts].flatMap(([id, attempt]) => {
      const error = this.processes.stateOf(id).error ?? attempt.error;
      return error === null ? [] : { id, group: groupOf(id), port: attempt.spec.port, error };
    });
  }

  /** The limits of all data nodes together. */
  get promisedBytes(): number {
    return sum(this.groups, (group) => this.limitOf(group)!);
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

  async wantProxy(isWanted: boolean): Promise<void> {
    if (isWanted) this.wanted.set(PROXY, {});
    if (isWanted || !this.wanted.has(PROXY)) return;
    this.forget(PROXY);
    await this.processes.stop(PROXY);
  }

  /** Starts the wanted daemons, and changes the settings of those that run. It does not wait for them. */
  apply(common: Common): void {
    const { clock, files } = this.world;
    if (this.isStopping) return;
    if (this.common?.tls.authorities !== common.tls.authorities)
      replaceFile(files, join(this.site.options.dir, AUTHORITIES_FILE), common.tls.authorities);
    this.common = common;
    // A sole founder that lost its log would found a second cluster beside the config servers that have joined it.
    if (common.peers.length === 1 && common.configs.length > 1 && this.hasConfig && !this.isJoiner) this.wantConfig(1);
    // Only a joiner is told the present numbers and addresses of the others. A founder keeps the number of its directory.
    const isRenaming = common.renaming?.isDone === false;
    if (isRenaming && common.configs.length > 1 && this.hasConfig && !this.isJoiner)
      this.wantConfig(common.peers.indexOf(this.site.host) + 1);
    for (const [id, own] of this.wanted) {
      if (isRenaming && id !== CONFIG) continue;
      const spec = this.specOf(id, own, common);
      const last = this.attempts.get(id);
      if (last !== undefined && JSON.stringify(last.spec) === JSON.stringify(spec)) {
        const isBroken = last.error !== null || this.processes.stateOf(id).state === 'crashloop';
        if (!isBroken || clock.monotonicMs() - last.atMs <= RETRY_MS) continue;
      }
      const attempt: Attempt = { spec, atMs: clock.monotonicMs(), isDone: false, error: null };
      this.attempts.set(id, attempt);
      this.processes.ensure(spec).then(
        () => (attempt.isDone = true),
        (error: Error) => (attempt.error = error.message),
      );
    }
  }

  /** A daemon whose folder the operator has removed begins afresh, as on a new machine. */
  async dropErased(): Promise<void> {
    for (const id of [...this.attempts.keys()].filter((each) => this.processes.stateOf(each).state === 'no-folder')) {
      this.world.log('warning', `The folder of ${id} is gone, so it begins afresh`);
      await this.processes.retire(id);
      this.forget(id);
    }
  }

  retireGroup(group: number): Promise<void> {
    return this.retire(`group-${group}`);
  }

  /** Like `retireGroup`, for a node whose keys no other has. */
  async giveGroupUp(group: number): Promise<void> {
    await this.processes.save(`group-${group}`);
    await this.retireGroup(group);
  }

  async retireConfig(): Promise<void> {
    if (this.hasConfig) await this.retire(CONFIG);
  }

  /** The proxy goes first, because its clients need the others. A master needs a config server to hand its role over. */
  async stop(): Promise<void> {
    this.isStopping = true;
    for (const stage of [[PROXY], this.groups.map((group) => `group-${group}`), [CONFIG]])
      await Promise.all(stage.map((id) => this.processes.stop(id)));
    this.processes.release();
  }

  /** The folder is kept under another name, because it may have the only copy of writes that a failover has lost. */
  private async retire(id: string): Promise<void> {
    const kept = await this.processes.retire(id);
    this.forget(id);
    this.world.log(
      'notice',
      `The cluster no longer needs ${id} on this machine${kept === null ? '' : `. Its files are in ${kept}`}`,
    );
  }

  private forget(id: string): void {
    this.wanted.delete(id);
    this.attempts.delete(id);
  }

  private get isJoiner(): boolean {
    return this.wanted.get(CONFIG)?.['join'] !== undefined;
  }

  private specOf(id: string, own: Directives, common: Common): NodeSpec {
    const { options, plainPort, ports, tlsPort, zone } = this.site;
    const kind = GROUP.test(id) ? 'server' : (id as DaemonKind);
    const port = kind === 'server' ? ports.ofGroup(Number(own['group'])) : ports[kind];
    const all: Directives = {
      zone,
      ...(options['log-format'] !== 'legacy' && { 'log-format': options['log-format'] }),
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
      port: kind === 'proxy' ? plainPort || tlsPort : port,
      metricsPort: ports.metricsOf(port),
      release: '',
      chargeBytes: Number(own['memory-limit'] ?? 0),
      settings: Object.fromEntries(words),
      ...(kind !== 'proxy' && { tls: common.tls }),
    };
  }

  private defaultsOf(kind: DaemonKind, { configs, peers, shape, trusted }: Common): Directives {
    const { cores, host, options, plainPort, ports, proxyBytes, proxySocket, tlsPort } = this.site;
    const workers = Math.floor(Math.min(cores / CORES_PER_WORKER, proxyBytes / PROXY_WORKER_BYTES));
    const known = this.isJoiner ? configs.map((seat) => `${seat.id}@${seat.host}`) : peers;
    const follower = { 'config-servers': trusted.map((seat) => `${seat.host}:${ports.config}`).join(' ') };
    const clients = options['cluster-clients'] && { 'cluster-clients': 'yes' };
    switch (kind) {
      case 'config':
        return {
          peers: known.map((peer) => `${peer}:${ports.peer}`).join(' '),
          'peer-port': ports.peer,
          'announce-host': host,
          groups: (shape ?? options).groups,
          replicas: (shape ?? options).replicas,
          ...clients,
        };
      case 'server':
        return {
          ...follower,
          ...SERVER_DEFAULTS,
          ...(clients || this.site.directPorts),
          'announce-host': host,
          'replica-announce-ip': host,
          maxmemory: 'auto',
        };
      case 'proxy':
        return {
          ...follower,
          ...PROXY_DEFAULTS,
          ...this.site.rolePorts,
          ...(workers > 1 && { workers }),
          ...(proxySocket !== null && { port: 0, unixsocket: proxySocket }),
          announce: `${host}:${plainPort || tlsPort}`,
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

function groupOf(id: string): number | null {
  return GROUP.test(id) ? Number(GROUP.exec(id)![1]) : null;
}
