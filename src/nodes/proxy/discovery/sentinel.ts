/**
 * Sentinel: which proxy is named to clients of Sentinel as the master. direct-name.ts has the names that skip the proxies.
 *
 * Any proxy would serve them correctly. But Redisson changes its master whenever two sentinels disagree, and Jedis only
 * when `+switch-master` is published. So the proxies agree on one, keep it while it is of use, and publish each change.
 *
 * They need no majority and no config server for that. A proxy takes over the choice with the highest term among those
 * whose proxy it can reach. If its master is gone or has long been unready, it chooses the healthy proxy with the least
 * id, with the next term. A proxy that is cut off from the servers is not healthy, so it calls no clients to itself.
 */
import { ascii, globMatch } from '../../../base';
import { replyBulk } from '../../../commands';
import { SWITCH_CHANNEL } from '../../../parts/tenants';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { Readiness } from '../reports/readiness';
import type { ProxyAddress } from '../routing/siblings';
import { GONE, HEALTHY, isWord, portKindOf, type Choice, type Opinion } from './card';
import { DirectName } from './direct-name';
import type { SiblingLink } from './sibling-link';

/** With so many names, a card stays below the output limit of a client that has not logged in. */
const NAMES_MAX = 100;
const SHARED_CHECK_MS = 200;
const DOWN_CHANNEL = '+sdown';

export class Sentinel {
  /** The proxy that is named; null for this one. */
  master: SiblingLink | null = null;
  readonly direct: DirectName;
  private choice: Choice | null = null;
  private choiceOfWorker: Choice | null = null;
  private readonly askedNames = new Set<string>();
  readonly readiness: Readiness;
  private lastCheck = { atMs: -Infinity, isReady: false };
  private readyChecks: number | null = null;

  constructor(private readonly node: ProxyNode) {
    this.readiness = new Readiness(node);
    this.direct = new DirectName(node);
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
    if (card === null || (card.choice?.id ?? card.id) === card.id) this.publishChoice(link, true);
    if (link.isLost && card?.health !== GONE) this.publishLostProxy(link);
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

  /** Those of the names that a client has asked for. */
  asked(names: readonly string[]): string[] {
    return names.filter((name) => this.askedNames.has(name));
  }

  /**
   * ioredis reconnects at a message about any name, and forgets its WATCH then. So it is told only of a loss. In a planned
   * change, the former master closes its clients itself, between their transactions.
   * @param endsFor returns the former master of a client, and its new one
   */
  publishSwitch(
    names: readonly string[],
    isLost: boolean,
    endsFor: (session: Session, name: string) => readonly ProxyAddress[],
  ): void {
    this.publish(SWITCH_CHANNEL, names, (session, name) => {
      if (!isLost && session.libraryName.startsWith('ioredis')) return null;
      const [former, next] = endsFor(session, name).map(wordsOf);
      return former === next && this.direct.names.includes(name) ? null : `${name} ${former} ${next}`;
    });
  }

  /**
   * node-redis does not listen to SWITCH_CHANNEL. It leaves a server that has gone silent only after this message, but drops
   * its unanswered commands then. So a planned change has no such message.
   */
  publishLoss(names: readonly string[], lostFor: (session: Session) => ProxyAddress | null): void {
    this.publish(DOWN_CHANNEL, names, (session, name) => {
      const lost = lostFor(session);
      const master = wordsOf(this.masterNamed(session, name));
      return lost && `slave ${lost.host}:${lost.port} ${wordsOf(lost)} @ ${name} ${master}`;
    });
  }

  private choose(choice: Choice, master: SiblingLink | null): void {
    const former = this.master;
    this.choice = choice;
    this.master = master;
    this.node.workers.ask('sentinel', this.opinion);
    if (master === former) return;
    const isLost = former === null ? this.health === 0 : former.isLost || former.health === 0;
    this.publishChoice(former, isLost);
    if (isLost) this.publishLostProxy(former);
  }

  /** The usual names count too, because a client may have asked only at the proxy that is lost. */
  private get namesInUse(): string[] {
    const hasBalancers = this.node.settings.values['announce-balancers'].length > 0;
    return hasBalancers ? [] : [...new Set([...this.askedNames, ...this.usualNames])];
  }

  private publishChoice(former: SiblingLink | null, isLost: boolean): void {
    const { direct, namesInUse, node } = this;
    if (namesInUse.length > 0 && this.askedNames.size > 0)
      node.world.log('notice', `Clients of Sentinel are sent to ${this.master?.address ?? 'this proxy'}`);
    this.publishSwitch(namesInUse, isLost, (session, name) => {
      const dataNode = direct.names.includes(name) ? direct.masterFor(session) : null;
      return [former, this.master].map((link) => dataNode ?? this.masterFor(session, link));
    });
  }

  private publishLostProxy(link: SiblingLink | null): void {
    this.publishLoss(this.namesInUse, (session) => this.masterFor(session, link));
  }

  /** @param textFor returns null if the client needs no message */
  private publish(
    channel: string,
    names: readonly string[],
    textFor: (session: Session, name: string) => string | null,
  ): void {
    const { node } = this;
    if (names.length === 0) return;
    node.beginTurn();
    for (const session of node.sessions.values()) {
      const heads = messageHeadsFor(session, channel);
      const texts = heads.length === 0 ? [] : names.flatMap((name) => textFor(session, name) ?? []);
      for (const head of heads) for (const text of texts) push(session, [...head, channel, text]);
    }
  }
}

function wordsOf({ host, port }: ProxyAddress): string {
  return `${host} ${port}`;
}

/** Of equal choices it returns the first. */
function bestOf(choices: readonly (Choice | null)[]): Choice | null {
  const order = (a: Choice, b: Choice): number => b.term - a.term || Number(a.id > b.id) - Number(a.id < b.id);
  return choices.filter((each) => each !== null).sort(order)[0] ?? null;
}

/** The first words of a message, for each subscription of the client that the channel matches. */
function messageHeadsFor({ closing, subscriptions }: Session, channel: string): string[][] {
  if (closing || subscriptions === null) return [];
  const heads = [...subscriptions.pattern]
    .filter((pattern) => globMatch(ascii(pattern), 0, pattern.length, ascii(channel), 0, channel.length, false))
    .map((pattern) => ['pmessage', pattern]);
  return subscriptions.channel.has(channel) ? [['message'], ...heads] : heads;
}

function push(session: Session, words: readonly string[]): void {
  const writer = session.beginPush();
  writer.push(words.length);
  for (const word of words) replyBulk(writer, word);
  session.endPush();
}
