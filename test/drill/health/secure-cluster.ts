/**
 * SecureCluster: three config servers, groups of three data nodes, and two proxies, with passwords and mutual TLS, as in
 * production. All links between the daemons can be made slow.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { realTimers } from '../../../src/base';
import type { Client, TlsContext } from '../../../src/net';
import type { StatusReply } from '../../../src/nodes/config';
import { Caller, logIn } from '../../../src/operations';
import { tlsOf } from '../../../src/programs/ctl/login';
import type { CommandArgument, Reply } from '../../../src/resp';
import { killAll, startAll, upTo, type Kind } from '../../harness/cluster';
import { Node } from '../../harness/node';
import { freePort } from '../../harness/ports';
import { insist, PATIENCE_MS } from '../../harness/until';
import { Authority, type Issued } from '../../net/authority';
import { LinkProxy } from '../link-proxy';

export const PASSWORD = 'the-password';
const HOST = '127.0.0.1';
const FLAGS: Readonly<Record<Kind, string>> = {
  config: `--tls-peers yes --tls-servers yes --cluster-secret ${PASSWORD} --server-password ${PASSWORD}`,
  server: `--tls-config yes --tls-replication yes --config-password ${PASSWORD} --masterauth ${PASSWORD}
    --appendonly yes --repl-diskless-sync-delay 0`,
  proxy: `--tls-config yes --tls-servers yes --config-password ${PASSWORD} --server-password ${PASSWORD}`,
};

export class SecureCluster {
  readonly authority: Authority;
  readonly identity: Issued;
  readonly configs: Node[] = [];
  readonly servers: Node[] = [];
  readonly proxies: Node[] = [];
  private readonly tls: TlsContext;
  private readonly links: LinkProxy[] = [];
  private readonly metricsPorts = new Map<Node, number>();
  private readonly rightCommands = new Map<Node, readonly string[]>();
  private caller!: Caller;

  /** @param delayMs in each direction, on each link between two daemons */
  constructor(
    private readonly programs: string,
    readonly directory: string,
    private readonly delayMs = 0,
  ) {
    this.authority = new Authority(directory, 'authority');
    this.identity = this.authority.issue('node', '', 20);
    this.tls = tlsOf({ tls: true, cacert: this.authority.cert, ...this.identity })!;
  }

  get all(): Node[] {
    return [...this.configs, ...this.servers, ...this.proxies];
  }

  get control(): Caller['control'] {
    return this.caller.control;
  }

  /** Only the first group gets slots. */
  async start(groups = 1): Promise<void> {
    const peerPorts = upTo(3).map(() => freePort());
    const peers = await Promise.all(peerPorts.map(async (port, i) => `${i + 1}@${HOST}:${await this.linkTo(port)}`));
    for (const [i, port] of peerPorts.entries())
      this.configs.push(this.newNode('config', i + 1, `--id ${i + 1} --peer-port ${port} --peers ${peers.join(' ')}`));
    const ports = await Promise.all(this.configs.map(({ port }) => this.linkTo(port)));
    const follows = `--config-servers ${ports.map((port) => `${HOST}:${port}`).join(' ')}`;
    for (const id of upTo(3 * groups)) this.servers.push(this.newNode('server', id, follows));
    for (const id of upTo(2)) this.proxies.push(this.newNode('proxy', id, follows));
    await startAll(this.all);
    const servers = this.configs.map((config) => ({ ...this.loginAt(config), name: config.name }));
    this.caller = new Caller({ timers: realTimers, servers, timeoutMs: PATIENCE_MS });
    for (const [i, { name, port }] of this.servers.entries()) {
      const [group, linked] = [1 + Math.floor(i / 3), await this.linkTo(port)];
      await this.control.change('GROUP CREATE', group);
      await insist(`${name} is added`, () => this.control.change('GROUP ADD', group, HOST, linked));
    }
    await this.control.change('SLOTS SPREAD', 1);
    await this.untilHealthy();
  }

  async stop(): Promise<void> {
    this.caller?.close();
    await killAll(this.all);
    await Promise.all(this.links.map((link) => link.close()));
    for (const { dir, log } of this.all) writeFileSync(`${dir}.log`, log);
  }

  status(): Promise<StatusReply> {
    return this.control.read('STATUS');
  }

  async untilHealthy(): Promise<void> {
    await insist('the verdict is healthy', async () => {
      const { problems, verdict } = await this.status();
      if (verdict !== 'healthy') throw new Error(JSON.stringify(problems));
      return true;
    });
  }

  /** The members of the first group, with the master first. It works only without a delay. */
  async members(): Promise<Node[]> {
    const { master } = (await this.control.view()).group(1)!;
    return this.servers.slice(0, 3).sort((a, b) => Number(b.port === master!.port) - Number(a.port === master!.port));
  }

  /** Restarts daemons with their right settings, and with these flags after them. */
  async restart(nodes: readonly Node[], ...flags: string[]): Promise<void> {
    await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
    for (const node of nodes) node.command = [...this.rightCommands.get(node)!, ...flags];
    await startAll(nodes);
  }

  connect(node: Node): Promise<Client> {
    return logIn(realTimers, this.loginAt(node), { limitMs: PATIENCE_MS });
  }

  async tell(node: Node, ...words: CommandArgument[]): Promise<Reply> {
    const client = await this.connect(node);
    return client.command(...words).finally(() => client.close());
  }

  /** Gets a page of the daemon's HTTP port. */
  fetch(node: Node, path: string): Promise<Response> {
    return fetch(`http://${HOST}:${this.metricsPorts.get(node)}${path}`);
  }

  private loginAt({ port }: Node) {
    return { host: HOST, port, password: PASSWORD, tls: this.tls };
  }

  /** Returns the port at which other daemons reach this one. */
  private async linkTo(port: number): Promise<number> {
    if (this.delayMs === 0) return port;
    const link = await LinkProxy.open(port);
    link.delayMs = this.delayMs;
    this.links.push(link);
    return link.port;
  }

  private newNode(kind: Kind, id: number, flags: string): Node {
    const [port, metricsPort] = [freePort(), freePort()];
    const dir = join(this.directory, `${kind}-${id}`);
    const { cert, key } = this.identity;
    const words = `--bind ${HOST} --port 0 --tls-port ${port} --metrics-port ${metricsPort} --requirepass ${PASSWORD} ${FLAGS[kind]} ${flags}`;
    const files = [
      '--dir',
      dir,
      '--tls-cert-file',
      cert,
      '--tls-key-file',
      key,
      '--tls-ca-cert-file',
      this.authority.cert,
    ];
    const command = [process.execPath, join(this.programs, `cache-${kind}.js`), ...files, ...words.split(/\s+/)];
    const node = new Node(`${kind} ${id}`, { host: HOST, enter: [] }, port, command, dir);
    this.metricsPorts.set(node, metricsPort);
    this.rightCommands.set(node, command);
    return node;
  }
}
