/**
 * ExternalSide: the masters of the external server, which may be behind Sentinel or a Redis Cluster.
 *
 * The topology may be stale at any time, so it only says where to ask first. Commands follow redirections, and a change
 * counts whichever master reports it. Before anything relies on having seen all changes, the masters are *confirmed*.
 *
 * All keys are compared again when a master comes or goes, but not when slots move. A slot can move from a master that
 * the full copy has not scanned to one that it has. So the keys of the slots that moved meanwhile are queued at its end.
 */
import { CacheError } from '../../../base';
import {
  clusterSlotOf,
  Endpoint,
  redirectionIn,
  tagOfSlot,
  TopologyWatcher,
  type Topology,
} from '../../../parts/external';
import type { FeedName } from '../../../slots';
import { AUTOMATIC_FEEDS } from '../feeds/feed-choice';
import { keyNameOf } from '../key-name';
import type { Mirror } from '../mirror';
import { MirroredServer } from './mirrored-server';
import { firstToResend, withAsking } from './redirections';
import { allEnded, serverAt, type ServerIdentity } from './server-client';
import { Side, type KeyRequest } from './side';

const ATTEMPTS_MAX = 8;
const ATTEMPT_PAUSE_MS = 5;
const SLOTS_PER_BATCH = 32;
const ALL_KEYS = 2 ** 31 - 1;

export class ExternalSide extends Side {
  readonly access: Endpoint;
  readonly feeds: readonly FeedName[];
  topology: Topology | null = null;
  /** The slots of a Redis Cluster whose keys may have moved since the full copy began. */
  readonly movedSlots = new Set<number>();
  private readonly watcher: TopologyWatcher;
  /** The masters of the topology, in its order. The other servers were named by redirections. */
  private masters: readonly MirroredServer[] = [];
  /** What the server has turned out to be, until the view has it. It is null before the watcher starts. */
  private found: Topology['found'] | null = null;
  private isClosed = false;

  constructor(mirror: Mirror) {
    super(mirror);
    const { settings, world } = mirror.node;
    const wanted = mirror.dualWrite.feed ?? settings.values['mirror-feed'];
    this.feeds = wanted === 'auto' ? AUTOMATIC_FEEDS : [wanted];
    this.access = Endpoint.of(world, settings.values, () => ({ ...this.found, ...mirror.dualWrite }));
    this.watcher = new TopologyWatcher(world, this.access, () => this.follow());
  }

  get isCluster(): boolean {
    return this.topology?.kind === 'cluster';
  }

  /** The fields for the view. Its seeds can change without its masters. */
  get report(): Topology['found'] | undefined {
    return this.watcher.current?.found;
  }

  override close(): void {
    this.isClosed = true;
    this.watcher.stop();
    super.close();
  }

  /** Resolves when the masters are known. */
  async find(): Promise<void> {
    const { dualWrite } = this.mirror;
    if (this.found === null) {
      const found = dualWrite.phase === 'starting' ? (await this.access.discover()).found : {};
      // Config servers that do not set this field would drop the kind too, and the proxies would use one address.
      if (found.kind !== undefined && dualWrite.checksName !== true)
        throw new CacheError('BAD_VIEW', 'a Redis Cluster or a Sentinel needs newer config servers; upgrade them all');
      this.found = found;
      if (!this.isClosed) this.watcher.start();
    }
    if (this.topology === null) await this.watcher.refresh();
    if (this.topology === null) throw new CacheError('CONNECT_FAILED', this.watcher.problem);
  }

  slotOf(_database: number, key: Uint8Array): number | null {
    return this.isCluster ? clusterSlotOf(key, 0, key.length) : null;
  }

  ownerOf(_database: number, key: Uint8Array, start = 0, end = key.length): MirroredServer | undefined {
    return this.masters[this.isCluster ? Math.max(0, this.topology!.masterOf(clusterSlotOf(key, start, end))) : 0];
  }

  override async refresh(): Promise<void> {
    try {
      await super.refresh();
      await this.findImporters();
    } catch (error) {
      void this.watcher.refresh();
      throw error;
    } finally {
      const needed = this.neededIds();
      this.use(this.servers.filter((each) => this.masters.includes(each) || needed.has(each.clusterNode?.id ?? '')));
    }
  }

  override async sync(): Promise<void> {
    const { servers } = this;
    await super.sync();
    await this.confirm(servers);
  }

  /** Queues the keys that the scans of a full copy may have missed. */
  async queueMovedKeys(): Promise<void> {
    if (!this.isCluster) return;
    const ownerOf = (slot: number) => this.servers.find(({ clusterNode }) => clusterNode?.owned.has(slot));
    await this.confirm();
    let slots = [...this.movedSlots];
    for (let attempt = 0; slots.length > 0; attempt++) {
      if (attempt === ATTEMPTS_MAX) throw new CacheError('BAD_VIEW', `slot ${slots[0]} has no steady master`);
      const owners = slots.map(ownerOf);
      // Keys go from the owner to the importer, so in this order none slips through.
      await this.queueKeys(slots, 'owned');
      await this.confirm();
      await this.queueKeys(slots, 'importing');
      slots = slots.filter((slot, i) => owners[i] === undefined || ownerOf(slot) !== owners[i]);
    }
  }

  protected override async send(requests: readonly KeyRequest[]): Promise<void> {
    await super.send(requests);
    if (this.isCluster) await this.redirect(requests, 0);
  }

  /** Sends the commands that were redirected again, and replaces their outcomes. */
  private async redirect(requests: readonly KeyRequest[], attempt: number): Promise<void> {
    const { mirror } = this;
    const resent: { original: KeyRequest; from: number; rest: KeyRequest; sent: KeyRequest }[] = [];
    for (const original of requests) {
      const first = firstToResend(original.commands, original.outcomes);
      if (first === null) continue;
      const redirection = redirectionIn(first.error, original.server.client.member);
      if (redirection?.kind === 'MOVED') void this.watcher.refresh();
      // The offsets of two masters cannot be compared.
      if (this === mirror.primary) mirror.copier.large.forgetCopy(original.name);
      const server = redirection === null ? original.server : this.serverFor(serverAt(redirection.address));
      const rest = { ...original, server, commands: original.commands.slice(first.at) };
      const sent = redirection?.kind === 'ASK' ? { ...rest, commands: withAsking(rest.commands) } : rest;
      resent.push({ original, from: first.at, rest, sent });
    }
    if (resent.length === 0 || attempt === ATTEMPTS_MAX) return;
    if (attempt > 1) await mirror.pause(attempt * ATTEMPT_PAUSE_MS);
    await super.send(resent.map(({ sent }) => sent));
    for (const { rest, sent } of resent)
      rest.outcomes = sent.outcomes.filter((_, i) => sent.commands[i][0] !== 'ASKING');
    const rests = resent.map(({ rest }) => rest);
    await this.redirect(rests, attempt + 1);
    for (const { from, original, rest } of resent)
      original.outcomes = original.outcomes.slice(0, from).concat(rest.outcomes);
  }

  private follow(): void {
    const { current } = this.watcher;
    if (current === null || this.isClosed) return;
    const former = this.masters;
    this.topology = current;
    this.masters = current.masters.map((address) => this.serverFor(serverAt(address)));
    this.use(this.servers.filter((each) => this.masters.includes(each) || !former.includes(each)));
    if (!this.isCluster) return;
    if (this.masters.some(({ clusterNode }) => clusterNode === null)) this.mirror.copyAll('external slots have moved');
  }

  private serverFor(identity: ServerIdentity): MirroredServer {
    const known = this.servers.find(({ client }) => client.member.id === identity.id);
    if (known !== undefined) return known;
    if (this.isClosed) throw new CacheError('CLOSED', 'the mirror has stopped');
    const server = new MirroredServer(this.mirror, this, identity, []);
    this.use([...this.servers, server]);
    return server;
  }

  /** @param servers the present ones with some added, or with some removed */
  private use(servers: readonly MirroredServer[]): void {
    if (servers.length === this.servers.length) return;
    for (const server of this.servers) if (!servers.includes(server)) server.close();
    this.servers = servers;
    this.mirror.copyAll('the external masters have changed');
  }

  /** The ids of the nodes that have keys, by what any master says. */
  private neededIds(): Set<string> {
    return new Set(
      this.masters.flatMap(({ clusterNode }) => [
        ...(clusterNode?.owners ?? []),
        ...(clusterNode?.migrating.values() ?? []),
      ]),
    );
  }

  private follows(id: string): boolean {
    return this.servers.some(({ clusterNode }) => clusterNode?.id === id);
  }

  /** A master is in no topology until it owns a slot. A redirection gives its address in the form that clients use. */
  private async findImporters(): Promise<void> {
    for (const { client, clusterNode } of this.masters) {
      for (const [slot, id] of clusterNode?.migrating ?? []) {
        if (this.follows(id)) continue;
        const [outcome] = await client.send([['EXISTS', `__slotcache:absent:{${tagOfSlot(slot)}}`]], 0);
        const redirection = outcome instanceof Error ? redirectionIn(outcome.message, client.member) : null;
        if (redirection !== null) await this.serverFor(serverAt(redirection.address)).refresh();
      }
    }
  }

  /** Rejects unless these servers are still masters, and no other has keys. */
  private async confirm(servers = this.servers): Promise<void> {
    await this.refresh();
    if ((await this.isCurrent()) && servers === this.servers) return;
    void this.watcher.refresh();
    throw new CacheError('BAD_VIEW', 'the external masters are changing');
  }

  private async isCurrent(): Promise<boolean> {
    if (this.topology!.kind === 'single') return true;
    if (this.servers.every(({ clusterNode }) => clusterNode !== null))
      return [...this.neededIds()].every((id) => this.follows(id));
    // A master that Sentinel has replaced calls itself a master for some more seconds.
    await this.watcher.refresh();
    if (this.watcher.problem !== '') throw new CacheError('CONNECT_FAILED', this.watcher.problem);
    return true;
  }

  private async queueKeys(slots: readonly number[], which: 'owned' | 'importing'): Promise<void> {
    const { mirror } = this;
    const queueAt = async (server: MirroredServer): Promise<void> => {
      const commands = slots
        .filter((slot) => server.clusterNode?.[which].has(slot))
        .map((slot) => ['CLUSTER', 'GETKEYSINSLOT', slot, ALL_KEYS]);
      for (const database of (await server.keyCounts()).keys()) {
        for (let at = 0; at < commands.length; at += SLOTS_PER_BATCH) {
          for (const key of (await server.client.send(commands.slice(at, at + SLOTS_PER_BATCH), database)).flat()) {
            if (!Buffer.isBuffer(key)) return server.missed('slots have moved, and it does not list their keys');
            if (server.holds(database, key)) mirror.copier.changed(keyNameOf(database, key), mirror.nowMs);
          }
        }
      }
    };
    await allEnded(this.servers.map(queueAt));
  }
}
