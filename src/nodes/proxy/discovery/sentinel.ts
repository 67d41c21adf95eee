/**
 * Sentinel: which proxy is named to clients of Sentinel as the master. direct-name.ts has the names that skip the proxies.
 *
 * Any proxy would serve them correctly. But Redisson changes its master whenever two sentinels disagree, and Jedis only
 * when `+switch-master` is published. So the proxies agree on one, keep it while it is of use, and publish each change
 * (events.ts).
 *
 * They need no majority and no config server for that. A proxy takes over the choice with the highest term among those
 * whose proxy it can reach. If its master is gone or has long been unready, it chooses the healthy proxy with the least
 * id, with the next term. A proxy that is cut off from the servers is not healthy, so it calls no clients to itself.
 */
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { Readiness } from '../reports/readiness';
import type { ProxyAddress } from '../routing/siblings';
import { GONE, HEALTHY, isWord, portKindOf, type Choice, type Opinion } from './card';
import { DirectName } from './direct-name';
import { Events } from './events';
import type { SiblingLink } from './sibling-link';

/** With so many names, a card stays below the output limit of a client that has not logged in. */
const NAMES_MAX = 100;
const SHARED_CHECK_MS = 200;

export class Sentinel {
  /** The proxy that is named; null for this one. */
  master: SiblingLink | null = null;
  readonly direct: DirectName;
  readonly events: Events;
  private choice: Choice | null = null;
  private choiceOfWorker: Choice | null = null;
  private readonly askedNames = new Set<string>();
  readonly readiness: Readiness;
  private lastCheck = { atMs: -Infinity, isReady: false };
  private readyChecks: number | null = null;

  constructor(private readonly node: ProxyNode) {
    this.readiness = new Readiness(node);
    this.direct = new DirectName(node);
    this.events = new Events(node);
  }

  get opinion(): Opinion {
    return { choice: this.choice, names: [...this.askedNames] };
  }

  /** The names that SENTINEL MASTERS shows. */
  get listedNames(): string[] {
    return [...this.usualNames, ...this.direct.names];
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
    const { absence, settings } = this.node;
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

  hearWorker({ choice, names }: Opinion): void {
    for (const name of names) this.askedNames.add(name);
    this.choiceOfWorker = bestOf([choice, this.choiceOfWorker]);
    this.node.siblings.watch();
    this.node.siblings.review();
  }

  /** Must be called when the health or the card of a proxy may have changed. */
  review(): void {
    this.reviewChoice();
    this.events.review();
  }

  private reviewChoice(): void {
    const { others, ownId } = this.node.siblings;
    const cards = others.flatMap(({ card }) => card ?? []);
    const linkOf = (id: string): SiblingLink | null => others.find(({ card }) => card?.id === id) ?? null;
    const healthOf = (id: string): number => (id === ownId ? this.health : (linkOf(id)?.health ?? GONE));
    for (const name of cards.flatMap(({ names }) => names)) this.noteName(name);

    const mutual = cards.filter(({ isAlone }) => !isAlone);
    const heard = [this.choiceOfWorker, ...mutual.map(({ choice }) => choice)].filter((each) => each !== null);
    let choice = bestOf([this.choice, ...heard.filter(({ id }) => healthOf(id) !== GONE)]);
    if (choice === null || healthOf(choice.id) <= 0) {
      const ids = [ownId, ...mutual.map(({ id }) => id)].sort();
      for (const { id, isAlone } of cards) if (isAlone) ids.push(id);
      const id = ids.find((each) => healthOf(each) >= HEALTHY && (linkOf(each)?.failures ?? 0) === 0);
      // A newcomer that has not reached the master yet must not outvote the others.
      const firstTerm = heard.length > 0 ? 0 : 1;
      if (id !== undefined) choice = { id, term: choice === null ? firstTerm : choice.term + 1 };
    }
    if (choice === null) return;
    const master = linkOf(choice.id);
    const hasMoved = master !== null && master !== this.master;
    if (choice !== this.choice || hasMoved) this.choose(choice, master);
  }

  /** A proxy that did not agree, such as one of an older version, may have had clients that nobody else would call. */
  siblingLost(link: SiblingLink): void {
    const { card } = link;
    if (link === this.master) return;
    if (card === null || (card.choice?.id ?? card.id) === card.id) this.events.callClientsOf(link);
  }

  /** The address of the master for this client. If that has no port of its kind, this proxy stands in. */
  masterFor(session: Session, link = this.master): ProxyAddress {
    const { siblings } = this.node;
    const kind = portKindOf(null, session.connection.isTls);
    return (
      siblings.balancersFor(session).at(0) ??
      (link && siblings.addressFor(session, link, kind)) ??
      siblings.ownAddressFor(session, siblings.ownHost)
    );
  }

  /** The same under a name, which may lead to a data node. */
  masterNamed(session: Session, name: string): ProxyAddress {
    return (this.direct.names.includes(name) ? this.direct.masterFor(session) : null) ?? this.masterFor(session);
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

  private choose(choice: Choice, master: SiblingLink | null): void {
    const former = this.master;
    const isFirst = this.choice === null;
    this.choice = choice;
    this.master = master;
    this.node.workers.ask('sentinel', this.opinion);
    if (master === former) return;
    // It is no longer asked at each check, and must not be listed as a replica if it drains.
    former?.check(true);
    if (!isFirst) this.events.noteSwitch();
    if (this.namesInUse.length > 0 && this.isAsked)
      this.node.world.log('notice', `Clients of Sentinel are sent to ${master?.address ?? 'this proxy'}`);
  }
}

/** Of equal choices it returns the first. */
function bestOf(choices: readonly (Choice | null)[]): Choice | null {
  const order = (a: Choice, b: Choice): number => b.term - a.term || Number(a.id > b.id) - Number(a.id < b.id);
  return choices.filter((each) => each !== null).sort(order)[0] ?? null;
}
