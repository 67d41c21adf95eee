/**
 * AgentNode: cache-agent. It runs the commands of the admin on the nodes of its host, and reports on both.
 *
 * It emits `failed` if the admin refuses its join. Its nodes keep running when it stops.
 */
import { EventEmitter } from 'node:events';
import type { AddressInfo } from 'node:net';
import { resolve } from 'node:path';
import { CacheError, withoutCredentials, VERSION, type World } from '../../base';
import { openHttpPort, type Page } from '../../parts/prometheus';
import { AdminClient } from './admin-client';
import { AdminLink } from './admin-link';
import { whyUnusable } from './balancers/haproxy';
import { ClusterCopies } from './cluster-copies';
import { checkCommand } from './command-checks';
import { Installation, type Programs } from './installation';
import { agentMetrics, HostGauge, probeNode, withResidentBytes } from './metrics';
import { Nodes } from './nodes';
import { findProgram } from './processes';
import { clusterOfNode, type AgentCommand, type HostReport } from './protocol';
import type { AgentSettings } from './settings';

const FORMER_REPORTED_MAX = 64;
const HTTP_LIMITS = { connectionsMax: 256, idleMsMax: 30_000 };
const COMMANDS = 'ensure restart certify stop remove purge busy-ports describe log scrape begin-fault end-fault'.split(
  ' ',
);

export class AgentNode extends EventEmitter {
  addresses: readonly { readonly host: string; readonly port: number }[] = [];
  private readonly installation: Installation;
  /** Why the HAProxy of this host cannot be used. The host then counts as one without it. */
  private readonly haproxyFault: string | null;
  private readonly gauge: HostGauge;
  private readonly operations = COMMANDS.flatMap((does) =>
    (['ok', 'error'] as const).map((result) => ({ does, result, count: 0 })),
  );
  private nodes!: Nodes;
  private copies!: ClusterCopies;
  private link!: AdminLink;
  /** `stop` runs these in reverse order. */
  private readonly cleanups: (() => void)[] = [];

  constructor(
    private readonly world: World,
    private readonly settings: AgentSettings,
    programs: Programs,
  ) {
    super();
    const { bind, dir, haproxy, 'capacity-memory': memoryBytes, 'capacity-cores': cores } = settings.values;
    const found = findProgram(haproxy || 'haproxy');
    this.haproxyFault = found === null ? null : whyUnusable(found);
    this.installation = new Installation(
      world,
      bind,
      resolve(dir),
      programs,
      this.haproxyFault === null ? found : null,
    );
    this.gauge = new HostGauge(world, memoryBytes > 0 && cores > 0 ? { memoryBytes, cores } : null, resolve(dir));
  }

  /** Does not wait for the admin. @throws CacheError (rejects) BAD_SETTING, FILE_FAILED, LISTEN_FAILED */
  async start(): Promise<void> {
    const { world, installation } = this;
    const { admin, bind, port, 'join-token': token, 'tls-ca-cert-file': authorities } = this.settings.values;
    try {
      this.checkSettings();
      this.cleanups.push(world.files.lock(installation.directory));
      const client = await AdminClient.open(admin, authorities || null);
      this.copies = new ClusterCopies(world, resolve(installation.directory, 'clusters'));
      this.link = new AdminLink(world, resolve(installation.directory, 'agent.json'), client, token, {
        copies: this.copies,
        report: () => this.report(),
        execute: (id, command) => this.execute(id, command),
      });
      this.nodes = new Nodes(world, installation, () => this.link.reportNow());
      const server = await this.listen(bind, port);
      this.addresses = [{ host: bind, port: (server.address() as AddressInfo).port }];
      this.cleanups.push(() => {
        this.link.stop();
        this.nodes.release();
        server.close().closeAllConnections();
      });
      this.nodes.start();
    } catch (error) {
      await this.stop();
      throw error;
    }
    this.link.run().catch(async (error: Error) => {
      world.log('warning', `The admin at ${withoutCredentials(admin)} refuses the join: ${error.message}`);
      await this.stop();
      this.emit('failed');
    });
  }

  async stop(): Promise<void> {
    for (const cleanup of this.cleanups.splice(0).reverse()) cleanup();
  }

  private listen(host: string, port: number): ReturnType<typeof openHttpPort> {
    const pages: Record<string, Page> = {
      '/metrics': () => [200, this.metrics()],
      '/probe?node=<id>': async (query) => {
        const text = await this.probe(query.get('node') ?? '');
        return text === null ? [404, 'no such node on this host\n'] : [200, text];
      },
    };
    return openHttpPort({ host, port, ...HTTP_LIMITS }, pages, this.world.log).catch((error: Error) => {
      throw new CacheError('LISTEN_FAILED', error.message, { cause: error });
    });
  }

  private checkSettings(): void {
    const { values } = this.settings;
    if (values['capacity-memory'] > 0 !== values['capacity-cores'] > 0) {
      throw new CacheError('BAD_SETTING', 'a simulated host needs both capacity-memory and capacity-cores');
    }
    if (this.haproxyFault !== null) this.world.log('warning', `HAProxy is not used: ${this.haproxyFault}`);
    else if (values.haproxy !== '' && this.installation.haproxy === null) {
      throw new CacheError('BAD_SETTING', `haproxy: '${values.haproxy}' is not a program`);
    }
    if (values['tls-ca-cert-file'] !== '') this.world.files.open(values['tls-ca-cert-file']).close();
  }

  private async execute(id: string, command: AgentCommand): Promise<unknown> {
    let result = 'error';
    try {
      checkCommand(command);
      const value = await this.perform(id, command);
      result = 'ok';
      return value;
    } catch (error) {
      this.world.log('warning', `A command of the admin has failed: ${(error as Error).message}`);
      throw error;
    } finally {
      for (const each of this.operations) if (each.does === command?.does && each.result === result) each.count++;
    }
  }

  private async perform(id: string, command: AgentCommand): Promise<unknown> {
    const { nodes } = this;
    switch (command.does) {
      case 'ensure':
        return nodes.ensure(command.spec);
      case 'restart':
        return nodes.restart(id, command.spec);
      case 'certify':
        return nodes.certify(command.node, command.tls);
      case 'stop':
        return nodes.stop(command.node);
      case 'remove':
        return nodes.remove(command.node, command.setsAside === true);
      case 'purge':
        return nodes.purge(command.cluster);
      case 'busy-ports':
        return nodes.busyPorts(command.ports);
      case 'describe': {
        const specs = [...nodes.byId.values()].map(({ spec }) => spec);
        return {
          copy: this.copies.get(command.cluster),
          specs: specs.filter((spec) => clusterOfNode(spec.id) === command.cluster),
        };
      }
      case 'log':
        return nodes.lastLines(command.node, command.lines);
      case 'scrape':
        return this.scrape();
      case 'begin-fault':
        return nodes.faults.begin(command);
      case 'end-fault':
        return nodes.faults.end(command.drill);
    }
  }

  private report(): HostReport {
    const { address, haproxy } = this.installation;
    const nodes = [...this.nodes.byId.values()].map(({ status }) => withResidentBytes(status));
    return {
      address,
      port: this.addresses[0].port,
      version: VERSION,
      releases: this.installation.releases(),
      hasHaproxy: haproxy !== null,
      isSimulated: this.settings.values['capacity-memory'] > 0,
      ...this.gauge.usage(nodes.map(({ pid }) => pid).filter((pid) => pid !== 0)),
      nodes,
      former: this.nodes.former.withData.slice(-FORMER_REPORTED_MAX),
    };
  }

  private metrics(): string {
    return agentMetrics(this.gauge, {
      identity: this.link.identity,
      nodes: [...this.nodes.byId.values()].map((node) => ({ spec: node.spec, status: withResidentBytes(node.status) })),
      operations: this.operations,
      heartbeatAgeMs: this.world.clock.monotonicMs() - this.link.answeredMs,
    });
  }

  private async probe(id: string): Promise<string | null> {
    const node = this.nodes.byId.get(id);
    return node === undefined
      ? null
      : probeNode(this.world, this.installation.address, node.spec, withResidentBytes(node.status));
  }

  private async scrape(): Promise<Record<string, string>> {
    const probes = [...this.nodes.byId.keys()].map(async (id) => [id, (await this.probe(id)) ?? ''] as const);
    return { '': this.metrics(), ...Object.fromEntries(await Promise.all(probes)) };
  }
}
