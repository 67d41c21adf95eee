/**
 * Siblings: the other proxies of the cluster, for clients of Redis Cluster and of Sentinel.
 *
 * Their addresses come from the config servers and from the setting `siblings`. Their other ports and their health come
 * from themselves (../discovery/card.ts), so those are known without config servers too. A proxy begins to *watch* its
 * siblings only when a client needs that, or when it is watched itself.
 */
import { createHash } from 'node:crypto';
import { within } from '../../../base';
import type { CommandArguments, CommandSpec } from '../../../commands';
import { clusterSlotOf } from '../../../parts/external';
import { addressOf, addressText } from '../../../net';
import type { Session } from '../clients/session';
import { GONE, ownPorts, portKindOf, type Card, type PortKind, type Ports } from '../discovery/card';
import { SiblingLink } from '../discovery/sibling-link';
import type { ProxyNode } from '../proxy-node';

export const SIBLINGS_EVERY_MS = 1000;
/** While no client asks, only one in so many refreshes is made. It serves if the config servers fail later. */
const IDLE_REFRESHES = 30;
/** The master is asked at each check, and the others once in a round. */
const CHECK_MS = 250;
const CHECKS_PER_ROUND = 4;
/** The first client waits so long for siblings that are silent. */
const FIRST_CHECKS_MAX = 3;
const LIST_MS_MAX = 500;
const LOOPBACK = /^(?:127\.|::1$|localhost$)/;

export interface ProxyAddress {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly ports: Ports;
  readonly isSelf: boolean;
  readonly zone?: string | undefined;
  /** Whether it is known to be lost or to drain. */
  readonly isGone: boolean;
}

/** The slot that Redis Cluster gives to an argument. No key is stored by it. */
export function clusterSlotAt({ buffer, starts, ends }: CommandArguments, i: number): number {
  return clusterSlotOf(buffer, starts[i], ends[i]);
}

export class Siblings {
  /** The host by which the siblings know this proxy; null until one has told it. */
  ownHost: string | null = null;
  /** The proxies with a lease. */
  private registered: readonly string[] = [];
  private readonly links = new Map<string, SiblingLink>();
  private refreshes = 0;
  private checks = 0;
  private isListDue = false;
  private isStopped = false;
  private cancelChecks: (() => void) | null = null;
  /** The clients that wait for the first cards; null when those have come. */
  private waiting: Session[] | null = [];

  constructor(private readonly node: ProxyNode) {}

  get ownId(): string {
    return this.node.workers.channel?.proxyId ?? this.node.runId;
  }

  /** One link for each other proxy. The lists may name this proxy too, and another one under two addresses. */
  get others(): SiblingLink[] {
    const byId = new Map<string, SiblingLink>();
    for (const link of this.links.values()) {
      const id = link.card?.id ?? link.address;
      if (id !== this.ownId && this.isAlike(link) && (byId.get(id)?.isLost ?? true)) byId.set(id, link);
    }
    return [...byId.values()];
  }

  /** Other middleware may store keys under other names, so clients are sent there only if `siblings` says so. */
  private isAlike({ address, card }: SiblingLink): boolean {
    return card?.middleware === this.middlewareName || this.node.settings.values['siblings'].includes(address);
  }

  private get middlewareName(): string | undefined {
    return this.node.middleware?.length || this.node.login !== null
      ? this.node.settings.values.middleware || this.ownId
      : undefined;
  }

  /** Must be called every SIBLINGS_EVERY_MS. */
  refresh(): void {
    const { values } = this.node.settings;
    this.refreshes++;
    // A redirection cannot wait for the TLS ports.
    if (values['cluster-protocol'] && values['tls-port'] !== 0) this.watch();
    // The others must learn that they cannot hand their clients to this one.
    if (this.middlewareName !== undefined && this.node.isFollower) this.watch();
    if (this.cancelChecks !== null || values['cluster-protocol'] || this.refreshes % IDLE_REFRESHES === 2) this.list();
  }

  /** Whether there may be other proxies. */
  get mayExist(): boolean {
    return this.node.isFollower || this.node.settings.values['siblings'].length > 0;
  }

  /** The addresses of all other proxies, whatever middleware they have. Without config servers, the last list serves. */
  async addresses(): Promise<string[]> {
    const { controlPlane, settings, world } = this.node;
    if (controlPlane?.connectedTo != null) {
      const listing = new Promise<string[]>((resolve) => controlPlane.listOtherProxies(resolve));
      this.registered = await within(world.timers, LIST_MS_MAX, 'the list', listing).catch(() => this.registered);
    }
    return [...new Set([...settings.values['siblings'], ...this.registered])];
  }

  private list(): void {
    this.node.controlPlane?.listOtherProxies((addresses) => {
      this.registered = addresses;
      this.isListDue = false;
      this.updateLinks();
      this.review();
    });
  }

  watch(): void {
    if (this.cancelChecks !== null || this.isStopped) return;
    const { controlPlane, sentinel, world } = this.node;
    this.cancelChecks = world.timers.every(CHECK_MS, () => this.check());
    this.isListDue = controlPlane !== null && controlPlane.connectedTo !== null;
    sentinel.checkHealth();
    this.list();
    this.updateLinks();
    this.review();
  }

  stop(): void {
    this.isStopped = true;
    this.cancelChecks?.();
    this.cancelChecks = null;
    for (const link of this.links.values()) link.close();
  }

  /** Whether the first cards have come. If not, the command is parked until they have. */
  admits(session: Session): boolean {
    this.watch();
    if (this.waiting === null) return true;
    session.park();
    this.waiting.push(session);
    return false;
  }

  private check(): void {
    const { sentinel } = this.node;
    this.checks++;
    sentinel.checkHealth();
    this.updateLinks();
    const named = sentinel.mastersInUse;
    for (const link of this.links.values()) link.check(named.includes(link) || this.checks % CHECKS_PER_ROUND === 0);
    this.review();
  }

  private updateLinks(): void {
    const { links, node } = this;
    const listed = new Set([...node.settings.values['siblings'], ...this.registered]);
    listed.delete(node.settings.values['announce']);
    for (const [address, link] of links) {
      // No proxy has a lease when the config servers have just returned.
      if (listed.has(address) || (node.isFollower && link.health > 0 && link.isCurrent)) continue;
      link.close();
      links.delete(address);
      if (link.isKnown && !link.isLost) node.sentinel.siblingLost(link);
    }
    for (const address of listed) if (!links.has(address)) links.set(address, new SiblingLink(node, address));
    if (this.cancelChecks !== null) for (const link of links.values()) link.begin();
  }

  /** Must be called when something has changed at this proxy or a sibling. */
  review(): void {
    if (this.cancelChecks === null) return;
    const links = [...this.links.values()];
    const isComplete = !this.isListDue && links.every(({ isKnown }) => isKnown);
    if (this.waiting !== null && !isComplete && this.checks < FIRST_CHECKS_MAX) return;
    this.ownHost = links.find(({ card }) => card?.askerHost)?.card!.askerHost ?? this.ownHost;
    this.node.sentinel.review();
    for (const session of this.waiting ?? []) session.wake();
    this.waiting = null;
  }

  cardFor(askerId: string): Card {
    const { sentinel } = this.node;
    this.watch();
    const asker = [...this.links.values()].find(({ card }) => card?.id === askerId);
    return {
      id: this.ownId,
      health: sentinel.health,
      zone: this.node.settings.values['zone'],
      ports: ownPorts(this.node),
      isAlone: !this.node.isFollower && this.links.size === 0,
      askerHost: asker?.host ?? null,
      middleware: this.middlewareName,
      ...sentinel.opinion,
    };
  }

  /** The address of a sibling for this client; null if it has no such port. */
  addressFor(session: Session, link: SiblingLink, kind: PortKind): ProxyAddress | null {
    const { card, host, isLost, ports } = link;
    const port = ports[kind] ?? 0;
    if (port === 0) return null;
    const isGone = isLost || card?.health === GONE;
    return {
      id: idOf(host, ports),
      host: hostFor(session, host),
      port,
      ports,
      isSelf: false,
      isGone,
      zone: card?.zone,
    };
  }

  /** The address at which this client reaches the data of this proxy. */
  ownAddressFor(session: Session, knownHost: string | null = null): ProxyAddress {
    const { drain, settings } = this.node;
    const { announce } = settings.values;
    const { isTls = false, localAddress } = session.connection;
    const own = addressOf(announce || localAddress);
    const host = announce === '' && knownHost !== null ? hostFor(session, knownHost) : own.host;
    const ports = ownPorts(this.node);
    const isAsConnected = announce === '' && !isTls && session.role === null && session.zoneStatus === null;
    const port = isAsConnected ? own.port : (isTls && ports.tls) || ports.plain || ports.tls || own.port;
    return {
      id: idOf(host, ports),
      host,
      port,
      ports,
      isSelf: true,
      isGone: drain.isLeaving,
      zone: settings.values['zone'],
    };
  }

  /**
   * The load balancers that stand in for the proxies. The first is the one from whose host this client has come, because
   * that one surely works. If none has that host, connections get them in turn.
   */
  balancersFor({ connection, id }: Session): ProxyAddress[] {
    const all = this.node.settings.values['announce-balancers'].map(addressOf);
    const used = all.findIndex(({ host }) => host === addressOf(connection.remoteAddress).host);
    return rotated(all, used >= 0 ? used : id % all.length).map(({ host, port }, i) => {
      const ports = connection.isTls === true ? { tls: port } : { plain: port };
      return { id: idOf(host, ports), host, port, ports, isSelf: i === 0, isGone: false };
    });
  }

  /** For cluster clients. The first one is the proxy that they should use: this one, unless it drains. */
  nodesFor(session: Session): ProxyAddress[] {
    const balancers = this.balancersFor(session);
    if (balancers.length > 0) return balancers;
    this.updateLinks();
    const own = this.ownAddressFor(session);
    const kind = portKindOf(null, session.connection.isTls);
    const others = this.others.flatMap((link) => this.addressFor(session, link, kind) ?? []);
    const all = [own, ...others.filter(({ id }) => id !== own.id)];
    all.sort((a, b) => (addressText(a) < addressText(b) ? -1 : 1));
    const ring = rotated(all, all.indexOf(own));
    return rotated(
      ring,
      Math.max(
        0,
        ring.findIndex(({ isGone }) => !isGone),
      ),
    );
  }

  /** The error that sends a cluster client to a sibling while this proxy drains; null if the command runs here. */
  redirection(session: Session, spec: CommandSpec): string | null {
    if (
      !this.node.settings.values['cluster-protocol'] ||
      session.transaction !== null ||
      session.watch !== null ||
      spec.firstKey === 0
    )
      return null;
    const [{ host, isSelf, port }] = this.nodesFor(session);
    return isSelf ? null : `MOVED ${clusterSlotAt(session.command, spec.firstKey)} ${host}:${port}`;
  }
}

/** The id of a node is the same for all kinds of client. */
function idOf(host: string, { plain, tls = 0 }: Ports): string {
  return createHash('sha1')
    .update(addressText({ host, port: plain || tls }))
    .digest('hex');
}

/** A loopback address means this machine, which a client from elsewhere knows by another address. */
export function hostFor({ connection }: Session, host: string): string {
  return !connection.isLocal && LOOPBACK.test(host) ? addressOf(connection.localAddress).host : host;
}

function rotated<T>(items: readonly T[], first: number): T[] {
  return [...items.slice(first), ...items.slice(0, first)];
}
