/**
 * An admin without a port on virtual time, and agents that poll it when a test says so.
 *
 * format-1.json.gz has files that the first release of the platform wrote: the state of an admin with the cluster `orders`,
 * and the files of its agents on a1, b1 and c1. The only config server is on b1. The passwords in it open nothing.
 */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { onTestFinished, vi } from 'vitest';
import { Audit } from '../../../../src/platform/admin/access/audit';
import { hashOf } from '../../../../src/platform/admin/access/secrets';
import { Control } from '../../../../src/platform/admin/clusters/control';
import { CLUSTERS, endpointOf, nodesOf, type ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import { AgentService } from '../../../../src/platform/admin/hosts/agent-service';
import { Agents } from '../../../../src/platform/admin/hosts/agents';
import { HOSTS, type HostRecord } from '../../../../src/platform/admin/hosts/records';
import type { Platform } from '../../../../src/platform/admin/platform';
import { Adoption } from '../../../../src/platform/admin/recovery/adoption';
import { Copies } from '../../../../src/platform/admin/recovery/copies';
import { beginEpoch } from '../../../../src/platform/admin/recovery/records';
import { StateBackups } from '../../../../src/platform/admin/recovery/state-backups';
import { adminSettings } from '../../../../src/platform/admin/settings';
import { Store } from '../../../../src/platform/admin/store';
import { AGENT_PATHS, type HostIdentity, type NodeSpec, type PollAnswer } from '../../../../src/platform/agent';
import { ClusterCopies } from '../../../../src/platform/agent/cluster-copies';
import { readState } from '../../../../src/platform/agent/state-files';
import { CacheError, realFiles, realWorld, VERSION } from '../../../../src/base';
import { makeFolder } from '../../../harness/folder';
import { VirtualTime } from '../../../sim/virtual-time';

const PACKED = readFileSync(join(import.meta.dirname, 'format-1.json.gz'));
const FILES = JSON.parse(String(gunzipSync(PACKED))) as Record<string, string>;
const CAPACITY = { memoryBytes: 1, usedBytes: 0, cores: 1, cpuBusy: 0, networkBusy: 0, firstEphemeralPort: 32_768 };
const REPORT = {
  ...CAPACITY,
  port: 6398,
  version: VERSION,
  releases: [],
  former: [],
  hasHaproxy: false,
  isSimulated: true,
};

export class Site {
  readonly directory = makeFolder();
  readonly time = new VirtualTime(2e12);
  readonly world = realWorld({ clock: this.time.clock, timers: this.time.timers, log: () => {} });
  readonly hosts: Host[];
  /** The cluster as its config servers know it. */
  truth: ClusterRecord;
  admin: Admin;

  constructor() {
    for (const [path, text] of Object.entries(FILES)) this.write(path, text);
    this.hosts = ['a1', 'b1', 'c1'].map((name, i) => new Host(this, name, `127.0.25.${i + 1}`));
    this.admin = new Admin(this, 'admin');
    this.truth = this.admin.cluster!;
    const answer = (secret: string, noun: unknown): unknown => {
      if (secret !== this.truth.secret) throw new CacheError('REPLY', 'WRONGPASS');
      const nodes = nodesOf(this.truth, noun === 'NODE LIST' ? 'server' : noun === 'PROXY LIST' ? 'proxy' : 'config');
      return nodes.map((node) => ({ ...node, id: endpointOf(node), address: endpointOf(node) }));
    };
    const read = vi.spyOn(Control.prototype, 'read').mockImplementation(async function (this: Control, ...[noun]) {
      return answer(this['cluster'].secret, noun) as never;
    });
    onTestFinished(() => read.mockRestore());
  }

  /** Starts an admin in a new directory, with this text as its state.log. */
  replaceAdmin(state = ''): Admin {
    this.time.run(1);
    this.write(`admin-${this.time.nowMs}/state.log`, state);
    this.admin = new Admin(this, `admin-${this.time.nowMs}`);
    return this.admin;
  }

  /** Changes the cluster as a task does, and lets these hosts hear of it. */
  async change(change: Partial<ClusterRecord>, hosts = this.hosts): Promise<void> {
    this.truth = { ...this.truth, ...change };
    this.admin.store.commit(CLUSTERS.put('orders', this.truth));
    await this.poll(hosts);
  }

  /** A copy reaches the keeper, its receipt the admin, the revision the other hosts, and their receipts the admin. */
  async poll(hosts = this.hosts): Promise<void> {
    for (let round = 0; round < 4; round++) for (const host of hosts) await host.poll();
  }

  async adopt(hosts = this.hosts, force = false) {
    await this.poll(hosts);
    const call = { by: 'alice', params: { cluster: 'orders' }, input: { force } };
    const adopting = this.admin.adoption.handlers()['POST /orphans/{cluster}/adopt'](call as never);
    await Promise.allSettled([adopting, this.poll(hosts)]);
    return adopting;
  }

  private write(path: string, text: string): void {
    mkdirSync(dirname(join(this.directory, path)), { recursive: true });
    writeFileSync(join(this.directory, path), text);
  }
}

class Admin {
  readonly store: Store;
  readonly audit: Audit;
  readonly platform: Platform;
  readonly copies: Copies;
  readonly adoption: Adoption;
  readonly backups: StateBackups;
  /** The tasks that the engine was told to continue. */
  readonly woken: string[] = [];
  private readonly service: AgentService;

  constructor({ directory, world }: Site, folder: string) {
    const dir = join(directory, folder);
    const settings = { ...adminSettings().values, dir, 'backup-destination': directory };
    this.store = new Store(world.files, dir, () => {});
    this.audit = new Audit(world, dir, () => {});
    onTestFinished(() => [this.store, this.audit].forEach((each) => each.close()));
    const stopping = new AbortController().signal;
    this.platform = { world, settings, store: this.store, agents: new Agents(world), stopping };
    beginEpoch(this.platform);
    this.copies = new Copies(this.platform);
    this.service = new AgentService(this.platform, this.audit, this.copies);
    this.adoption = new Adoption(this.platform, { taskOf: () => null, wake: (id) => this.woken.push(id) }, this.audit);
    this.backups = new StateBackups(this.platform, this.audit);
    this.adoption.start();
  }

  get cluster(): ClusterRecord | undefined {
    return this.store.get(CLUSTERS, 'orders');
  }

  get stateText(): string {
    return readFileSync(join(this.platform.settings.dir, 'state.log'), 'utf8');
  }

  post(path: string, token: string, input: object): Promise<unknown> {
    return this.service.answer({ method: 'POST', path, token, from: '', input });
  }
}

class Host {
  readonly link: { key: string; identity: HostIdentity; epoch: number; auditHead: string };
  readonly copies: ClusterCopies;
  readonly specs: NodeSpec[];
  /** The kinds of the commands that it has got, except `describe`. */
  readonly received: string[] = [];

  constructor(
    private readonly site: Site,
    readonly name: string,
    private readonly address: string,
  ) {
    const path = (...parts: string[]): string => join(site.directory, name, ...parts);
    this.link = readState(realFiles, path('agent.json'))!;
    this.copies = new ClusterCopies(site.world, path('clusters'));
    this.specs = readdirSync(path('nodes')).map(
      (id) => readState<{ spec: NodeSpec }>(realFiles, path('nodes', id, 'node.json'))!.spec,
    );
  }

  async rejoin(as: Partial<HostRecord> = {}): Promise<void> {
    const { admin } = this.site;
    const { auditHead, epoch, identity, key } = this.link;
    const invitation = { tokenHash: hashOf(this.name), tokenExpiresAtMs: 3e12, keyHash: '' };
    const host = { ...identity, ...invitation, address: '', port: 0, isCordoned: false, ...as };
    admin.store.commit(HOSTS.put(host.name, host));
    await admin.post(AGENT_PATHS.join, '', { token: this.name, key, former: { host: identity, epoch, auditHead } });
  }

  async poll(): Promise<void> {
    const { address, copies, link, site, specs } = this;
    const nodes = specs.map(({ id }) => ({ id, state: 'running', pid: 1, restarts: 0, ends: [], residentBytes: 0 }));
    const request = { ...link, report: { ...REPORT, address, nodes }, working: [], copies: copies.statuses() };
    const waiting = site.admin.post(AGENT_PATHS.poll, link.key, request);
    site.admin.platform.agents.wake(this.name);
    const answer = (await waiting) as PollAnswer;
    Object.assign(link, { auditHead: answer.auditHead, epoch: Math.max(link.epoch, answer.epoch) });
    for (const copy of answer.copies) copies.keep(copy);
    for (const { command, id } of answer.commands) {
      if (command.does !== 'describe') this.received.push(command.does);
      await site.admin.post(AGENT_PATHS.outcome, link.key, { id, result: { copy: copies.get('orders'), specs } });
    }
  }
}
