/**
 * MirroredServer: one master of a side, with a connection for commands and a feed of its changes.
 */
import { sum } from '../../../base';
import { asInsider, networkOf } from '../../../net';
import { CLUSTER_SLOT_COUNT, OWN_CLIENT_PREFIX } from '../../../parts/external';
import { hasOurJson } from '../../../parts/replication';
import type { ChangeFeed, FeedSite, StreamChange } from '../feeds/change-feed';
import { FeedChoice, noFeedText } from '../feeds/feed-choice';
import { isMarker } from '../feeds/markers';
import { keyNameOf } from '../key-name';
import type { Mirror } from '../mirror';
import { parseClusterNode, slotsOfMaster, type ClusterNode } from './cluster-node';
import { keyCountsIn, serverAt, ServerClient, type InfoFields, type ServerIdentity } from './server-client';
import type { Side } from './side';

export class MirroredServer implements FeedSite {
  readonly client: ServerClient;
  readonly choice: FeedChoice;
  readonly isOwn: boolean;
  /** The number of its keys at the last refresh. */
  keyCount = 0;
  /** The process that had them. */
  runId = '';
  /** It is null except at a master of a Redis Cluster that allows CLUSTER NODES. */
  clusterNode: ClusterNode | null = null;
  /** Whether its JSON commands, if it has any, have the same results as ours. */
  hasOurJson = false;
  private readonly emptiedSlots = new Set<number>();
  private evictions: string | undefined;
  private isClosed = false;

  constructor(
    readonly mirror: Mirror,
    readonly side: Side,
    member: ServerIdentity,
    expectation: readonly string[][],
  ) {
    const { dualWrite, node } = mirror;
    const host = {
      world: side === mirror.own ? { ...node.world, network: asInsider(networkOf(node.world)) } : node.world,
      access: side.access,
      timeoutMs: node.settings.values['server-timeout'],
      hasPredecessor: dualWrite.epoch > 1 && dualWrite.phase !== 'starting',
      hasLease: () => node.hasLease,
      isWrittenTo: () => side === mirror.secondary,
    };
    this.isOwn = side === mirror.own;
    this.client = new ServerClient(host, member, expectation, `${OWN_CLIENT_PREFIX}mirror-${dualWrite.id}`);
    this.choice = new FeedChoice(this, side.feeds);
  }

  get feed(): ChangeFeed {
    return this.choice.feed;
  }

  /** Why it has no feed; '' if it has one, or none is wanted. */
  get feedProblem(): string {
    return this.choice.refusals === null ? '' : noFeedText(this.choice.refusals);
  }

  get wantsChanges(): boolean {
    return this.mirror.listensTo(this.side);
  }

  get databases(): ReadonlySet<number> {
    return this.mirror.databases;
  }

  get clusterSlots(): readonly number[] | null {
    const { clusterNode, mirror } = this;
    if (!this.side.isCluster) return null;
    if (clusterNode !== null) return [...(clusterNode.owned.size > 0 ? clusterNode.owned : clusterNode.importing)];
    const index = mirror.topology.masters.findIndex((address) => serverAt(address).id === this.client.member.id);
    return slotsOfMaster(mirror.topology, index);
  }

  async refresh(): Promise<void> {
    const { client, mirror, side } = this;
    const info = await client.info();
    if (this.isClosed) return;
    if (!this.isOwn && info.get('role') === 'slave') {
      // The same address may lead to the new master on a new connection.
      client.disconnect();
      this.choice.restart();
      throw client.failure('it is a replica');
    }
    this.hasOurJson = client.isSlotcache || hasOurJson(info.get('redis_version') ?? '');
    if (side.isCluster) await this.readClusterNode();
    const counts = await this.keyCounts(info);
    this.keyCount = sum([...counts.values()]);
    this.runId = info.get('run_id') ?? '';
    for (const database of counts.keys()) {
      if (!mirror.databases.has(database) && mirror.primary.isTracked)
        this.missed(`database ${database} is in use now`);
      mirror.databases.add(database);
    }
    const hasEvicted = Number(info.get('evicted_keys')) > Number(this.evictions);
    this.evictions = info.get('evicted_keys');
    if (hasEvicted && side === mirror.secondary) {
      this.missed('it has evicted keys');
      throw client.failure('it evicts keys; raise its maxmemory');
    }
    await this.choice.open(info);
  }

  /** Returns the number of keys in each database that has any. */
  async keyCounts(info?: InfoFields): Promise<Map<number, number>> {
    const { client, feed } = this;
    const listed = keyCountsIn(info ?? (await client.info()));
    const isComplete = this.isOwn || client.isSlotcache || (feed.name === 'replication' && listed.size > 0);
    return isComplete ? listed : new Map([...listed, ...(await client.countKeys())]);
  }

  /**
   * Whether a key that was found at this server belongs to the data of its side. In a Redis Cluster any key may, because
   * it is read wherever the redirections lead.
   */
  holds(database: number, key: Uint8Array): boolean {
    return this.isOwn ? this.side.ownerOf(database, key) === this : !isMarker(key);
  }

  changed(database: number | null, buffer: Uint8Array, start: number, end: number, change?: StreamChange): void {
    const { mirror, side } = this;
    const { copier, databases, nowMs } = mirror;
    if (database === null) {
      for (const each of databases) copier.changed(keyNameOf(each, buffer, start, end), nowMs);
      return;
    }
    const isOwner = side.ownerOf(database, buffer, start, end) === this;
    if (this.isOwn && !isOwner) return;
    const name = keyNameOf(database, buffer, start, end);
    // The feed of another master may not name databases, or the database may be flushed before it has a canary.
    if (!databases.has(database) && side.isTracked) this.missed(`database ${database} is in use now`);
    databases.add(database);
    const mayDiffer = change?.spec?.name.startsWith('JSON.') === true && !mirror.repeatsJson;
    if (change === undefined || !isOwner || mayDiffer) copier.changed(name, nowMs);
    else copier.commanded(name, this, change, nowMs);
  }

  hasMet(type: string): boolean {
    return this.mirror.copier.unknown.hasMet(type);
  }

  emptied(from: number, to: number): void {
    for (let slot = Math.max(0, from); slot <= to && slot < CLUSTER_SLOT_COUNT; slot++) this.emptiedSlots.add(slot);
  }

  missed(reason: string): void {
    if (!this.isClosed) this.mirror.copyAll(`${this.client.member.id}: ${reason}`);
  }

  close(): void {
    this.isClosed = true;
    this.choice.close();
    this.client.close();
  }

  private async readClusterNode(): Promise<void> {
    const emptied = [...this.emptiedSlots];
    const [text] = await this.client.send([['CLUSTER', 'NODES']]);
    if (text instanceof Error && this.clusterNode !== null) throw this.client.failure(text.message);
    const before = this.clusterNode;
    const node = parseClusterNode(String(text));
    this.clusterNode = node;
    // A master also empties the slots that it has given away, and that changes no key.
    if (emptied.some((slot) => node?.owned.has(slot) ?? true)) this.missed('it has flushed slots');
    for (const slot of emptied) this.emptiedSlots.delete(slot);
    if (node === null) return;
    const { movedSlots } = this.mirror.external;
    for (const slot of node.importing) movedSlots.add(slot);
    for (const slot of node.owned) if (before?.owned.has(slot) === false) movedSlots.add(slot);
    for (const slot of before?.owned ?? []) if (!node.owned.has(slot)) movedSlots.add(slot);
  }
}
