/**
 * Lanes: keeps heavy clients out of the way of the others.
 *
 * A *lane* has one connection to each master. A connection answers in order, so its clients wait for each other, but a server
 * takes turns between its connections. Lanes come in *pairs*, one for each version of RESP:
 *
 *   shared    All clients begin here, because one system call then serves many of them.
 *   readers   Reads come here while a server holds writes back (delays.ts).
 *   own       A client with long pipelines or large values has such a pair to itself (../clients/flow.ts).
 *
 * What always holds: a client changes its lane only while none of its commands is in flight, so they keep their order.
 */
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

/** The number of a lane. It is even for RESP2 and odd for RESP3. */
export type Lane = number;

export function protocolOf(lane: Lane): 2 | 3 {
  return lane % 2 === 0 ? 2 : 3;
}

/** A pair is named by the number that is added to the protocol. */
export const SHARED_PAIR = 0;
export const READERS_PAIR = 2;
const FIRST_OWN_PAIR = 4;

/** Further heavy clients stay in the shared lanes, with few commands in flight. */
const OWN_PAIRS_MAX = 64;
const OWN_CONNECTIONS_MAX = 512;
const UNUSED_MS_MAX = 10_000;
const SEPARATE_MS = 60_000;
const AFTER_REFUSAL_MS = 10_000;

export class Lanes {
  separatesReaders = false;
  readonly tenants = new Map<number, Session>();
  /** The pairs without a client, and since when. */
  private readonly vacant = new Map<number, number>();
  private separateUntilMs = 0;
  private refusedUntilMs = 0;

  constructor(private readonly node: ProxyNode) {}

  /** Whether one more client may get a pair of its own. */
  get hasRoom(): boolean {
    return this.tenants.size < this.ownPairsMax && this.node.beginTurn() >= this.refusedUntilMs;
  }

  private get ownPairsMax(): number {
    return Math.min(OWN_PAIRS_MAX, OWN_CONNECTIONS_MAX / this.node.backends.owners(2).length);
  }

  /** Moves a client into a pair of its own, if one is free. */
  isolate(session: Session): void {
    const { node, tenants, vacant } = this;
    if (node.beginTurn() < this.refusedUntilMs) return;
    let pair = [...vacant.keys()].find((each) => this.isAtRest(each));
    if (pair === undefined) {
      if (tenants.size + vacant.size >= this.ownPairsMax) return;
      for (pair = FIRST_OWN_PAIR; tenants.has(pair) || vacant.has(pair);) pair += 2;
      for (const lane of lanesOf(pair)) node.backends.fill(lane);
    }
    vacant.delete(pair);
    tenants.set(pair, session);
    session.moveTo(pair);
  }

  /** Moves a client back into the shared pair. */
  share(session: Session): void {
    const { pair } = session;
    session.moveTo(SHARED_PAIR);
    if (pair < FIRST_OWN_PAIR) return;
    this.setPaused(pair, false);
    this.tenants.delete(pair);
    this.vacant.set(pair, this.node.world.clock.monotonicMs());
  }

  separateReaders(): void {
    const nowMs = this.node.beginTurn();
    if (nowMs < this.refusedUntilMs) return;
    for (const lane of lanesOf(READERS_PAIR)) this.node.backends.fill(lane);
    this.separatesReaders = true;
    this.separateUntilMs = nowMs + SEPARATE_MS;
  }

  /** A server has refused a further connection. */
  refused(): void {
    this.refusedUntilMs = this.node.beginTurn() + AFTER_REFUSAL_MS;
    this.separatesReaders = false;
  }

  setPaused(pair: number, isPaused: boolean): void {
    const { backends } = this.node;
    // A change of master and a move wait for the commands in flight.
    for (const lane of lanesOf(pair))
      for (const backend of backends.owners(lane))
        backend.setReadingPaused(isPaused && backend.isAllowed && backends.held(lane) === null);
  }

  /** Must be called when the view has changed. */
  review(): void {
    for (const session of this.tenants.values()) session.regulateReading();
  }

  /** Must be called regularly. */
  closeUnused(nowMs: number): void {
    this.separatesReaders &&= nowMs < this.separateUntilMs;
    for (const [pair, sinceMs] of this.vacant) {
      if (nowMs - sinceMs < UNUSED_MS_MAX || !this.isAtRest(pair)) continue;
      this.vacant.delete(pair);
      for (const lane of lanesOf(pair)) this.node.backends.remove(lane);
    }
  }

  private isAtRest(pair: number): boolean {
    return lanesOf(pair).every((lane) => this.node.backends.owners(lane).every(({ owed }) => owed === 0));
  }
}

function lanesOf(pair: number): Lane[] {
  return [pair + 2, pair + 3];
}
