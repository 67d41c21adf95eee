/**
 * ReplicaReader: keeps the commands of one client in order although its reads and writes take different connections.
 *
 * A read goes to the master while a write to its slot is in flight, and a write waits while a read of its slot is in
 * flight at a replica. Slots share a few buckets, so that the state is small.
 */
import type { Clock } from '../../../base';
import type { Session } from '../clients/session';

const BUCKETS = 32;

export type ReadPolicy = 'master' | 'nearest';

export class ReplicaReader {
  /** What the client has chosen; null for the settings of the proxy. */
  policy: ReadPolicy | null = null;
  readsOwnWrites: boolean | null = null;
  /** Whether the current command may go to a replica. */
  mayUseReplica = false;
  /** The number of the last ticket with a write, and with a read at a replica. */
  private readonly writes = new Float64Array(BUCKETS);
  private readonly reads = new Float64Array(BUCKETS);
  /** A time by which the last write was answered, monotonic ms; Infinity if it is not known yet. */
  private readonly writtenMs = new Float64Array(BUCKETS).fill(-Infinity);

  constructor(private readonly session: Session) {
    if (!session.writtenGroups.isEmpty) this.beginWrite(null);
  }

  /** Returns false if the write was parked. @param slot null for any */
  beginWrite(slot: number | null): boolean {
    const first = slot === null ? 0 : slot % BUCKETS;
    for (let bucket = first; bucket < (slot === null ? BUCKETS : first + 1); bucket++) {
      if (this.isInFlight(this.reads[bucket])) return this.session.passesBarrier();
      this.writes[bucket] = this.nextTicket;
      this.writtenMs[bucket] = Infinity;
    }
    return true;
  }

  beginReplicaRead(slot: number): void {
    this.reads[slot % BUCKETS] = this.nextTicket;
  }

  /** A time by which the client's writes to the slot were answered; Infinity while one is in flight. */
  writtenByMs(slot: number, clock: Clock): number {
    const bucket = slot % BUCKETS;
    if (this.writtenMs[bucket] === Infinity && !this.isInFlight(this.writes[bucket]))
      this.writtenMs[bucket] = clock.monotonicMs();
    return this.writtenMs[bucket];
  }

  private get nextTicket(): number {
    return this.session.finishedTickets + this.session.tickets.length + 1;
  }

  private isInFlight(ticket: number): boolean {
    return this.session.head !== null && ticket > this.session.finishedTickets;
  }
}
