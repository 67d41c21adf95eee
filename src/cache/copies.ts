/**
 * Copies: reads values through the copies of this process, and lets a write end those of all processes (registry.ts).
 *
 * A read that begins after a write has resolved never gets the former value. It is served from a copy under a read lease, or it
 * waits for a request that leaves after it has begun. The lease is counted from the sending of its request, on the wall clock, which
 * unlike the monotonic one passes during a suspend. So it also ends on a silent link, and in a loop that never yields.
 *
 * Writes of other programs, and evictions, end a copy through the invalidations of the server, at the latest with its lease.
 */
import { ignore, realClock, realTimers, sleep } from '../base';
import type { Link } from './link';
import { Near } from './near';
import type { Checked } from './options';
import { ANNOUNCED_MS, cellOf, CELLS, LEASE_MS, Registry, type Ticket } from './registry';
import { Stored } from './values';

/** New copies are announced with the next renewal, up to this number. Others cause one when they are read again. */
const EARLY_CELLS_MAX = 256;
/** A server that refuses renewals, such as a replica, is not asked again for this time. */
const RETRY_MS = 1000;

interface CopyHost {
  readonly options: Checked;
  readonly link: Link;
  readonly head: string;
  nameOf(key: string): string;
  isInDoubt(key: string): boolean;
  readonly report: (error: Error) => void;
}

export class Copies {
  readonly near: Near;
  private readonly registry: Registry;
  private leasedMs = -Infinity;
  /** For each cell, until when it is announced. */
  private readonly announced = new Float64Array(CELLS);
  private unannounced = new Set<number>();
  private renewal: Promise<boolean> | null = null;
  private owesTicket = false;
  /** Whether a copy was wanted since the last renewal. An idle process gives its lease up, so that writers need not wake it. */
  private isInUse = false;
  private retryAtMs = -Infinity;
  /** The epoch of the registry, and when this process first saw it. */
  private known = { epoch: '', sinceMs: 0 };
  /** The writes that will share one request to the registry. */
  private batch: { keys: string[] | null; readonly done: Promise<void> } | null = null;
  private readonly waitingWriters = new Set<() => void>();

  constructor(private readonly host: CopyHost) {
    const { head, link, options } = host;
    this.near = new Near(options.nearBytes);
    this.registry = new Registry(head, link.local !== null, (...words) => link.send(...words));
  }

  /** Returns a copy that may be served without a request. */
  get(key: string, nowMs: number): Stored | null {
    const entry = this.hasLease(nowMs) ? this.near.get(key, nowMs) : null;
    if (entry === null || nowMs >= this.announced[entry.cell]) return null;
    this.isInUse = true;
    return entry.value;
  }

  /** Never rejects: without the server, the value is missing. */
  find(key: string): Promise<Stored | null> {
    const { link } = this.host;
    const nowMs = link.clock.wallMs();
    if (!this.near.has(key, nowMs) || !link.isTracking || realClock.monotonicMs() < this.retryAtMs)
      return this.ask(key);
    const copy = this.get(key, nowMs);
    return copy === null ? this.findAfterRenewal(key, nowMs) : Promise.resolve(copy);
  }

  /** Reads of one key share a request until it leaves. A write of this process removes the entry, so no later read joins it. */
  ask(key: string): Promise<Stored | null> {
    const { host, near } = this;
    const { link } = host;
    const name = host.nameOf(key);
    const entry = near.reserve(key);
    if (entry.request?.batch === link.unsentBatch) return entry.request.value;
    const sentMs = link.clock.wallMs();
    const reply = host.isInDoubt(key) ? Promise.resolve(null) : link.send('GET', name).catch(host.report);
    const value = reply.then((bytes) => {
      const stored = Stored.of(bytes, host.options.frozen, host.options.codecs);
      entry.request = null;
      near.fill(key, entry, stored, sentMs);
      if (stored !== null && this.unannounced.size < EARLY_CELLS_MAX) this.announce(entry.cell, sentMs);
      return stored;
    });
    entry.request = { batch: link.unsentBatch ?? NaN, value };
    return value;
  }

  /** Resolves after a write that has been sent, when no other process serves these keys as they were. Null stands for all. */
  async endAfter<Result>(writing: Promise<Result>, keys: readonly string[] | null): Promise<Result> {
    // In a cluster, the registry may be at another master, where its command could overtake the write.
    const ending = this.host.link.local === null ? writing.then(() => this.end(keys)) : this.end(keys);
    return (await Promise.all([writing, ending]))[0];
  }

  /** Handles an invalidation of the server. Null stands for all keys. */
  invalidated(name: string | null): void {
    const { near, registry } = this;
    if (name === null) this.reset();
    else if (name.endsWith('}')) return near.drop(name.slice(this.host.head.length, -1));
    if (name === null || name === registry.settled) for (const wake of this.waitingWriters) wake();
    if (name !== registry.bell || (this.renewal === null && !this.hasLease(this.host.link.clock.wallMs()))) return;
    this.owesTicket = true;
    void this.renew();
  }

  private reset(): void {
    this.near.clear();
    this.announced.fill(0);
    this.leasedMs = -Infinity;
  }

  /** Gives the lease up. At the start, this finds the end of the log. */
  async leave(): Promise<void> {
    await this.renewal;
    this.isInUse = false;
    this.owesTicket = true;
    await this.renew();
  }

  private hasLease(nowMs: number): boolean {
    return nowMs >= this.leasedMs && nowMs < this.leasedMs + LEASE_MS;
  }

  private announce(cell: number, nowMs: number): void {
    if (this.announced[cell] < nowMs + ANNOUNCED_MS / 2) this.unannounced.add(cell);
  }

  private async findAfterRenewal(key: string, askedMs: number): Promise<Stored | null> {
    const { clock } = this.host.link;
    this.announce(cellOf(key), askedMs);
    if (this.renewal !== null) await this.renewal;
    const copy = this.get(key, clock.wallMs());
    if (copy !== null) return copy;
    this.isInUse = true;
    // This renewal has begun after the read, so it proves the copy even if it comes too late for a lease.
    return ((await this.renew()) ? this.near.get(key, clock.wallMs())?.value : null) ?? this.ask(key);
  }

  /** Resolves with whether the copies that remain are current. Reads of one tick share a renewal. */
  private renew(): Promise<boolean> {
    return (this.renewal ??= Promise.resolve().then(async () => {
      const isRenewed = await this.sendRenewal().catch((error: Error) => {
        this.owesTicket = false;
        this.retryAtMs = realClock.monotonicMs() + RETRY_MS;
        if (this.host.link.isConnected) this.host.report(error);
        return false;
      });
      this.renewal = null;
      if (this.owesTicket) void this.renew();
      return isRenewed;
    }));
  }

  private async sendRenewal(): Promise<true> {
    const { announced, isInUse, near, unannounced } = this;
    const sentMs = this.host.link.clock.wallMs();
    const acknowledges = this.owesTicket || !isInUse || !this.hasLease(sentMs);
    // After a step back of the clock, copies and announcements would last too long.
    if (sentMs < this.leasedMs) this.reset();
    if (acknowledges) this.leasedMs = -Infinity;
    this.owesTicket = this.isInUse = false;
    this.unannounced = new Set();
    const { epoch, owesTicket, written } = await this.registry.renew(acknowledges, isInUse, unannounced);
    this.note(epoch);
    if (written === null) near.clear();
    for (const key of written ?? []) near.drop(key);
    for (const cell of unannounced) announced[cell] = sentMs + ANNOUNCED_MS;
    this.owesTicket ||= owesTicket;
    if (isInUse) this.leasedMs = sentMs;
    return true;
  }

  private note(epoch: string): void {
    if (epoch === this.known.epoch) return;
    this.known = { epoch, sinceMs: realClock.monotonicMs() };
    this.announced.fill(0);
  }

  private end(keys: readonly string[] | null): Promise<void> {
    const batch = (this.batch ??= { keys: [], done: Promise.resolve().then(() => this.endBatch()) });
    if (keys === null) batch.keys = null;
    else batch.keys?.push(...keys);
    return batch.done;
  }

  /** The write is made, so this never rejects. Without the registry, it waits for all leases that there can be. */
  private async endBatch(): Promise<void> {
    const { keys } = this.batch!;
    this.batch = null;
    const ticket = await this.registry.noteWrites(keys).catch(ignore);
    if (ticket === undefined) return sleep(realTimers, LEASE_MS);
    this.note(ticket.epoch);
    // The clock of a test may stand still, and the age with it.
    const ageMs = Math.max(ticket.ageMs, realClock.monotonicMs() - this.known.sinceMs);
    if (ageMs <= LEASE_MS) return sleep(realTimers, LEASE_MS + 1 - Math.min(ageMs, LEASE_MS - ticket.waitMs));
    if (ticket.waitMs > 0) return this.awaitReaders(ticket);
  }

  private awaitReaders(ticket: Ticket): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        cancel();
        this.waitingWriters.delete(check);
        resolve();
      };
      const check = (): void => void this.registry.isSettled(ticket).then((isSettled) => isSettled && end(), ignore);
      // A timer can fire a millisecond early.
      const cancel = realTimers.after(ticket.waitMs + 2, end, true);
      this.waitingWriters.add(check);
      check();
    });
  }
}
