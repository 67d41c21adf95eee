/**
 * Ledger: what clients have written under one hash tag or in a whole database, what they were told, and what the keys must therefore hold.
 *
 * Each write appends a unique value to the list of the tag. A job is a transaction that also puts that value into a
 * queue and a stream, so the list shows whether the job exists. Only takeovers.ts may excuse the loss of a value.
 *
 * The rules: `twice`, `order`, `refused` (a write ran although its error says that it did not), `lost`, `counter`, and
 * `job` (a job has left its queue, and no consumer has got it or an error).
 */
import type { Reply } from '../../../../src/resp';
import type { DataNode } from '../../../../src/nodes/server';
import { demand, type Violation } from '../../models/violation';
import { listAt, valueAt } from '../process';

export type Outcome = 'acknowledged' | 'refused' | 'unknown';

export class Write {
  outcome: Outcome = 'unknown';
  acknowledgedMs = Infinity;
  /** How many replicas had it according to WAIT. */
  confirmations = 0;
  /** When it was seen at all members of its group, which then saved their data. */
  settledMs = Infinity;
  /** A move or the mirror has brought it to its present group. */
  arrival: 'move' | 'mirror' | null = null;
  /** Set when a new master lacks it. Says which promise that breaks, given what the client has been told so far. */
  loss: (() => Violation | null) | null = null;

  constructor(
    readonly id: number,
    readonly connection: object,
    readonly sentMs: number,
    readonly isJob: boolean,
  ) {}

  /** A reply may reach its client after the loss, so this is called after either. */
  checkLoss(): void {
    const violation = this.outcome === 'acknowledged' ? this.loss?.() : null;
    if (violation) throw violation;
  }
}

/** What the consumers of a queue or a stream have got. */
export class Deliveries {
  readonly jobs = new Set<Write>();
  /** The jobs whose delivery a new master may not know. */
  readonly repeatable = new Set<Write>();
  /** Each read with an unknown outcome may have taken one job. */
  unknownReads = 0;

  constructor(readonly key: string) {}

  add(job: Write): void {
    demand(!this.jobs.has(job) || this.repeatable.has(job), 'twice', () => `${this.key} delivers ${job.id} again`);
    this.jobs.add(job);
  }
}

export class Ledger {
  /** The value of a write is its index. */
  readonly writes: Write[] = [];
  readonly list: string;
  readonly counter: string;
  readonly queue: Deliveries;
  readonly stream: Deliveries;
  /** The counter has at least the acknowledged increments that no takeover lost, and at most those not refused. */
  readonly count = { least: 0, most: 0 };

  /** @param database a whole database, whose home is the slot of the tag. Its keys have no tag. */
  constructor(
    readonly tag: string,
    readonly database = 0,
  ) {
    const prefix = this.isWhole ? 'whole:' : `{${tag}}`;
    this.list = `${prefix}list`;
    this.counter = `${prefix}counter`;
    this.queue = new Deliveries(`${prefix}queue`);
    this.stream = new Deliveries(`${prefix}stream`);
  }

  get isWhole(): boolean {
    return this.database !== 0;
  }

  /** Whether the keys that were written before the first fault have been lost with an excuse. */
  get isWiped(): boolean {
    return this.writes[0].loss !== null;
  }

  begin(connection: object, nowMs: number, isJob = false): Write {
    this.writes.push(new Write(this.writes.length, connection, nowMs, isJob));
    return this.writes.at(-1)!;
  }

  writesAt(node: DataNode): Write[] {
    return listAt(node, this.list, this.database).map((value) => this.writes[Number(value)]);
  }

  countAt(node: DataNode): number {
    return Number(valueAt(node, this.database, this.counter));
  }

  /** A proxy may send a lost write again while its client waits. The loss then neither excuses nor breaks anything. */
  noteResent(node: DataNode): Write[] {
    const isOpen = ({ loss, outcome }: Write): boolean => loss !== null && outcome === 'unknown';
    const resent = this.writes.some(isOpen) ? this.writesAt(node).filter(isOpen) : [];
    for (const write of resent) write.loss = null;
    return resent;
  }

  /** Checks the data of the server that answers for this tag. */
  audit(node: DataNode): void {
    const present = new Set(this.checkOrder(node));
    for (const write of this.writes) {
      const isOwed = write.outcome === 'acknowledged' && write.loss === null;
      demand(!isOwed || present.has(write), 'lost', () => `${this.list} lacks ${write.id}, sent at ${write.sentMs}`);
    }
    const { least, most } = this.count;
    const count = this.countAt(node);
    demand(count >= least && count <= most, 'counter', () => `${this.counter} is ${count}, not ${least} to ${most}`);
  }

  /** Names jobs that the consumers should have got by now; null if there are none. */
  undelivered(node: DataNode): string | null {
    const jobs = this.writesAt(node).filter(({ isJob }) => isJob);
    for (const { jobs: delivered, key, unknownReads } of [this.queue, this.stream]) {
      const missing = jobs.filter((job) => !delivered.has(job)).map(({ id }) => id);
      if (missing.length > unknownReads)
        return `${key} has not delivered ${missing.join()}, with ${unknownReads} errors`;
    }
    return null;
  }

  private checkOrder(node: DataNode): Write[] {
    const { list } = this;
    const writes = this.writesAt(node);
    const lastIds = new Map<object, number>();
    let sentMsMax = 0;
    for (const [index, write] of writes.entries()) {
      const { acknowledgedMs, connection, id, outcome, sentMs } = write;
      demand(writes.indexOf(write) === index, 'twice', () => `${list} has ${id} twice`);
      demand(outcome !== 'refused', 'refused', () => `${list} has ${id}, which was refused`);
      const isInOrder = id > (lastIds.get(connection) ?? -1) && acknowledgedMs >= sentMsMax;
      demand(isInOrder, 'order', () => `${list} has ${id} after a later write`);
      lastIds.set(connection, id);
      sentMsMax = Math.max(sentMsMax, sentMs);
    }
    return writes;
  }
}

export function outcomeOf(reply: Reply): Outcome {
  if (!(reply instanceof Error)) return 'acknowledged';
  return /^(?:UNKNOWNOUTCOME|CLOSED|NOREPLICAS Done)/.test(reply.message) ? 'unknown' : 'refused';
}
