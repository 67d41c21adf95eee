/**
 * Sentinel: which proxy is named to clients of Sentinel as the master. direct-name.ts has the names that skip the proxies,
 * and zone-names.ts those that prefer a zone.
 *
 * Any proxy would serve them correctly. But Redisson changes its master whenever two sentinels disagree, and Jedis only
 * when `+switch-master` is published. So the proxies agree on one, keep it while it is of use, and publish each change
 * (election.ts and events.ts).
 */
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { Readiness } from '../reports/readiness';
import type { ProxyAddress } from '../routing/siblings';
import { GONE, HEALTHY, isWord, portKindOf, type Opinion } from './card';
import { DirectName } from './direct-name';
import { Election } from './election';
import { Events } from './events';
import type { SiblingLink } from './sibling-link';
import { ZoneNames } from './zone-names';

/** With so many names, a card stays below the output limit of a client that has not logged in. */
const NAMES_MAX = 100;
const SHARED_CHECK_MS = 200;

/** What a master name stands for. `zone` is '' if it prefers none. */
export interface NameKind {
  readonly isDirect: boolean;
  readonly zone: string;
}

export class Sentinel {
  readonly zones: ZoneNames;
  readonly direct: DirectName;
  readonly events: Events;
  private readonly election: Election;
  private readonly askedNames = new Set<string>();
  readonly readiness: Readiness;
  private lastCheck = { atMs: -Infinity, isReady: false };
  private readyChecks: number | null = null;

  constructor(private readonly node: ProxyNode) {
    this.readiness = new Readiness(node);
    this.direct = new DirectName(node);
    this.zones = new ZoneNames(node);
    this.election = new Election(node, null);
    this.events = new Events(node);
  }

  /** The proxy that is named; null for this one. */
  get master(): SiblingLink | null {
    return this.election.master;
  }

  /** The other proxies to which clients are sent. */
  get mastersInUse(): (SiblingLink | null)[] {
    return [this.master, ...Array.from(this.askedNames, (name) => this.zones.masterOf(this.kindOf(name).zone))];
  }

  kindOf(name: string): NameKind {
    const { stem, zone } = this.zones.parse(name);
    return { isDirect: this.direct.names.includes(stem), zone };
  }

  get opinion(): Opinion {
    return { choice: this.election.choice, zoneChoices: this.zones.choices, names: [...this.askedNames] };
  }

  /** The names that SENTINEL MASTERS shows. */
  get listedNames(): string[] {
    const stems = [...this.usualNames, ...this.direct.names];
    return [...stems, ...this.zones.namesFor(stems)];
  }

  /** Those of them that always lead to a proxy. */
  get usualNames(): string[] {
    return this.node.settings.values['sentinel-master-name'].trim().split(/ +/);
  }

  get health(): number {
    const { drain, workers } = this.node;
    // A worker that gets SIGTERM may be the only one that ends.
    return drain.isLeaving || (drain.isFinishing && workers.channel === null) ? GONE : (this.readyChecks ?? 0);
  }

  /** Whether this proxy knows no master that serves. A client that gets no name asks the next Sentinel. */
  get namesNoMaster(): boolean {
    const { absence, requiredMiddleware, settings } = this.node;
    if (requiredMiddleware.isLacking) return true;
    return (
      absence.isIsolated && (this.master?.health ?? GONE) <= 0 && settings.values['announce-balancers'].length === 0
    );
  }

  /** Anybody may ask this. Readiness counts its checks and may ask the masters, so questions in quick succession share one. */
  isReady(): boolean {
    const nowMs = this.node.world.clock.monotonicMs();
    if (nowMs - this.lastCheck.atMs >= SHARED_CHECK_MS)
      this.lastCheck = { atMs: nowMs, isReady: this.readiness.check() };
    return this.lastCheck.isReady;
  }

  checkHealth(): void {
    const step = this.isReady() ? 1 : -1;
    this.readyChecks = Math.max(0, Math.min(HEALTHY, (this.readyChecks ?? step * HEALTHY) + step));
  }

  /** A client may listen at another proxy or worker than the one that it has asked, so all must know its name. */
  noteName(name: string): void {
    const { askedNames } = this;
    if (askedNames.has(name) || askedNames.size >= NAMES_MAX || !isWord(name)) return;
    askedNames.add(name);
    this.node.workers.ask('sentinel', this.opinion);
  }

  hearWorker(opinion: Opinion): void {
    for (const name of opinion.names) this.askedNames.add(name);
    this.election.hearWorker(opinion);
    this.zones.hearWorker(opinion);
    this.node.siblings.watch();
    this.node.siblings.review();
  }

  /** Must be called when the health or the card of a proxy may have changed. */
  review(): void {
    const { election, events, master: former, node } = this;
    const { others } = node.siblings;
    const isFirst = election.choice === null;
    const before = this.mastersInUse;
    for (const { card } of others) for (const name of card?.names ?? []) this.noteName(name);
    if ([election.review(others), this.zones.review(others)].includes(true)) node.workers.ask('sentinel', this.opinion);
    const now = this.mastersInUse;
    if (!isFirst && before.some((link, i) => link !== now[i])) events.noteSwitch();
    if (this.master !== former && this.namesInUse.length > 0 && this.isAsked)
      node.world.log('notice', `Clients of Sentinel are sent to ${this.master?.address ?? 'this proxy'}`);
    events.review();
  }

  /** A proxy that did not agree, such as one of an older version, may have had clients that nobody else would call. */
  siblingLost(link: SiblingLink): void {
    const { card } = link;
    if (link === this.master) return;
    if (card === null || (card.choice?.id ?? card.id) === card.id) this.events.callClientsOf(link);
  }

  /** The address of the master for this client. If that has no port of its kind, this proxy stands in. */
  masterFor(session: Session, link = this.master, isForZone = false): ProxyAddress {
    const { siblings } = this.node;
    const { isTls } = session.connection;
    const address =
      siblings.balancersFor(session).at(0) ??
      (link && siblings.addressFor(session, link, portKindOf(null, isTls))) ??
      siblings.ownAddressFor(session, siblings.ownHost);
    return isForZone ? { ...address, port: address.ports[portKindOf('zone', isTls)] || address.port } : address;
  }

  /** The same under a name, which may lead to a data node. */
  masterNamed(session: Session, name: string): ProxyAddress {
    const { isDirect, zone } = this.kindOf(name);
    return (
      (isDirect ? this.direct.masterFor(session) : null) ??
      this.masterFor(session, this.zones.masterOf(zone), zone !== '')
    );
  }

  /** Whether a client has asked this proxy or a sibling for any name. */
  get isAsked(): boolean {
    return this.askedNames.size > 0;
  }

  /** The names that events are about. The usual ones always count, because a client may have asked only at a proxy that is lost. */
  get namesInUse(): string[] {
    const hasBalancers = this.node.settings.values['announce-balancers'].length > 0;
    return hasBalancers ? [] : [...new Set([...this.askedNames, ...this.usualNames])];
  }
}
