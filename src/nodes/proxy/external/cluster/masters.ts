/**
 * Masters: the real connections behind one connection to a Redis Cluster, and the state that each of them must have: the
 * login, tracking and subscriptions. A link is opened when a command needs it, or at once if pushes are expected.
 *
 * Channels and patterns are subscribed at all masters, because each sends only its own keyspace events. Other messages
 * reach all masters, so they are taken from one link, the *speaker*. A subscriber that loses a link is closed, so that the
 * broker learns of the gap. Tracking goes on after an invalidation of all keys.
 */
import { ascii, NameMap, NameSet, stringOfBytes } from '../../../../base';
import type { CommandArgument } from '../../../../resp';
import { WAIT_KEY } from '../../../../parts/views';
import { unreachable } from '../../error-replies';
import type { ProxyNode } from '../../proxy-node';
import type { Dial } from '../../servers/link';
import { afterAwake } from '../../servers/patience';
import { contentOf, elementsOf, errorLine, errorTextOf, isError } from '../../servers/replies';
import type { ClusterMap } from './cluster-map';
import { MasterLink, type MasterEvents, type Message } from './master-link';

const RECONNECT_MS = 100;
/** After a planned failover, the former master needs a moment to redirect the commands that it has held back. */
const RETIRE_MS = 1000;
const INVALIDATE = ascii('>2\r\n$10\r\ninvalidate\r\n');
const ALL_KEYS = ascii('_\r\n');
const KEYSPACE_CHANNEL = /^__(?:sub)?key\w+@\d+__:/;
const CHANNEL_PREFIX_BYTES_MAX = 40;

export interface MastersOwner {
  push(message: Uint8Array): void;
  /** A master has ended the subscription to a shard channel. */
  unsubscribed(channel: Buffer): void;
  /** A link has opened or failed. */
  linksChanged(): void;
  close(error: Error): void;
}

export class Masters implements MasterEvents {
  isClosed = false;
  readonly login: CommandArgument[][] = [];
  /** The command that has turned tracking on. */
  tracking: Message | null = null;
  /** The commands for the channels and patterns, by kind and name. */
  readonly subscriptions = new NameMap<string, Message>();
  readonly shardChannels = new NameSet();
  private readonly links = new Map<string, MasterLink>();
  private speaker: MasterLink | null = null;

  constructor(
    readonly node: ProxyNode,
    readonly map: ClusterMap,
    private readonly dial: Dial,
    private readonly owner: MastersOwner,
  ) {}

  /** The result is closed if the last attempt has just failed. */
  linkTo(id: string): MasterLink {
    const { links, node, tracking } = this;
    const known = links.get(id);
    if (known?.isClosed === false) return known;
    if (known !== undefined && node.world.clock.monotonicMs() - known.createdMs < RECONNECT_MS) return known;
    const link = new MasterLink(node, id, this.dial, [...this.login], this);
    const check = (reply: Buffer): unknown => isError(reply) && link.giveUp(errorTextOf(reply));
    links.set(id, link);
    if (tracking !== null) link.request(tracking, (reply) => (isError(reply) ? check(reply) : this.invalidateAll()));
    for (const message of this.subscriptions.values()) link.changeSubscription(message, check);
    return link;
  }

  linksToAll(): MasterLink[] {
    return this.map.masters.map((id) => this.linkTo(id));
  }

  /** Whether it is not worth waiting for this link. */
  isAway({ hasOpened, id, isClosed }: MasterLink): boolean {
    return isClosed || (!hasOpened && this.map.awaySinceMs.has(id));
  }

  /** Returns the error for a command that needs all these links, or null if none is away. */
  refusalOf(links: readonly MasterLink[]): Buffer | null {
    const away = links.find((link) => this.isAway(link));
    return away === undefined ? null : errorLine(unreachable(away.id));
  }

  invalidateAll(): void {
    this.invalidate(ALL_KEYS);
  }

  invalidate(keys: Uint8Array): void {
    if (this.tracking !== null) this.owner.push(Buffer.concat([INVALIDATE, keys]));
  }

  opened({ id }: MasterLink): void {
    if (this.map.awaySinceMs.delete(id)) this.node.world.log('notice', `Server ${id} is reachable again`);
    this.owner.linksChanged();
  }

  pushed(link: MasterLink, push: Buffer): void {
    const parts = elementsOf(push);
    const type = stringOfBytes(contentOf(parts[0]));
    if (type === 'sunsubscribe') this.owner.unsubscribed(contentOf(parts[1]));
    const isMessage = type === 'message' || type === 'pmessage';
    if (isMessage ? this.passes(link, parts) : type === 'smessage' || type === 'invalidate') this.owner.push(push);
  }

  /** @param parts of a message, which end with channel and payload */
  private passes(link: MasterLink, parts: readonly Uint8Array[]): boolean {
    const texts = parts.slice(-2).map(contentOf);
    if (KEYSPACE_CHANNEL.test(texts[0].toString('latin1', 0, CHANNEL_PREFIX_BYTES_MAX)))
      return !texts.some((text) => text.includes(WAIT_KEY));
    this.speaker ??= link;
    return link === this.speaker;
  }

  lost({ hasOpened, hasWritten, id, silentMs }: MasterLink, reason: string): void {
    const { map, node, owner } = this;
    if (!hasOpened && !map.awaySinceMs.has(id)) node.world.log('warning', `Server ${id} is unreachable: ${reason}`);
    if (!hasOpened || silentMs > RETIRE_MS) map.unreachable(id, node.world.clock.monotonicMs() - silentMs);
    map.refresh();
    owner.linksChanged();
    if (!hasOpened) return;
    if (hasWritten) node.external.noteLostWrites();
    this.speaker = null;
    this.invalidateAll();
    if (this.isSubscriber) owner.close(new Error(`${id}: ${reason}`));
  }

  private get isSubscriber(): boolean {
    return this.subscriptions.size + this.shardChannels.size > 0;
  }

  /** @param former the masters that the new topology lacks */
  follow(former: readonly string[]): void {
    for (const link of former.flatMap((id) => this.links.get(id) ?? [])) {
      const leave = (): void => link.giveUp('it is no master any more');
      if (link.owed === 0 || !link.hasOpened || this.isSubscriber) leave();
      else afterAwake(this.node.world.timers, RETIRE_MS, () => this.map.masters.includes(link.id) || leave());
    }
    // The next owner of a key does not know who has read it.
    this.invalidateAll();
    this.listen();
  }

  /** Must be called at each regular check. */
  check(): void {
    for (const [id, link] of this.links) {
      if (link.isClosed) this.links.delete(id);
      else link.checkTimeout();
    }
    this.listen();
  }

  private listen(): void {
    if (!this.isClosed && (this.tracking !== null || this.subscriptions.size > 0)) this.linksToAll();
  }

  /** Makes the masters close the connections. Replies that they have already written still arrive. */
  finish(): void {
    for (const link of this.links.values()) {
      // This end says nothing about the health of the master.
      link.hasWritten = false;
      link.flush();
      if (!link.isClosed) link.connection?.finish();
    }
  }

  close(): void {
    this.isClosed = true;
    for (const link of this.links.values()) link.close();
  }
}
