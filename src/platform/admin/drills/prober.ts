/**
 * Prober: clients that write through the entrance of a cluster, like an application.
 *
 * Each client has one connection and one key, so a stalled group delays no other. After any failure it connects again,
 * to the next entrance. It counts its attempts, and sets the bit of that number in its key. So the lost writes are known
 * exactly: with INCR, a write that timed out and ran later would hide a lost one.
 */
import { CacheError, pause, sum, within, type World } from '../../../base';
import type { Client } from '../../../net';
import type { ClusterView } from '../../../slots';
import { accessOf, connectWith } from '../clusters/access';
import { keysOf, type ProbeKey } from '../clusters/probe-keys';
import { entrancesOf, nodesOf, type ClusterRecord } from '../clusters/records';
import { Lateness } from './lateness';
import type { ProbeReport } from './records';

const WRITES_PER_SECOND = 200;
/** With many groups the rate grows, so that gaps are still measured this exactly. */
const INTERVAL_MS_MAX = 100;
const TIMEOUT_MS = 500;
/** The keys live longer than any drill, because a key that expired would count as lost writes. */
const TTL_SECONDS = 1200;
const READ_ATTEMPTS = 3;

interface Writer extends ProbeKey {
  readonly acknowledged: number[];
  entrance: number;
  client: Promise<Client> | null;
  lastWriteMs: number;
  gapMs: number;
  /** Infinity from a failure until the next acknowledged write. */
  steadySinceMs: number;
}

export class Prober {
  /** The name of its connections in CLIENT LIST. */
  readonly name: string;
  readonly lateness: Lateness;
  /** The longest gap of any client, without the time in which the admin was late. */
  punctualGapMs = 0;
  private readonly writers: Writer[];
  private readonly errors = new Map<string, number>();
  private readonly loops: Promise<void>[];
  private isStopped = false;

  /** Begins to write. */
  constructor(
    private readonly world: Pick<World, 'clock' | 'timers'>,
    private readonly cluster: ClusterRecord,
    view: ClusterView,
    drill: string,
  ) {
    this.name = `__drill:${drill}`;
    this.lateness = new Lateness(world);
    // Twice as many as there are ways through the entrances and proxies, so that each way carries some.
    const wanted = 2 * nodesOf(cluster, 'proxy').length * Math.max(1, nodesOf(cluster, 'balancer').length);
    this.writers = keysOf(view, `${this.name}:`, wanted).map((each, entrance) => {
      return { ...each, entrance, acknowledged: [], client: null, lastWriteMs: 0, gapMs: 0, steadySinceMs: Infinity };
    });
    const intervalMs = Math.min(INTERVAL_MS_MAX, (1000 * this.writers.length) / WRITES_PER_SECOND);
    this.loops = this.writers.map((writer) => this.keepWriting(writer, intervalMs));
  }

  /** For how long no write has failed; negative if a client has had no success since its last failure. */
  get steadyMs(): number {
    return this.world.clock.monotonicMs() - Math.max(...this.writers.map(({ steadySinceMs }) => steadySinceMs));
  }

  get errorKinds(): string[] {
    return [...this.errors.keys()];
  }

  /** Lets the load balancers spread the clients again. */
  reconnect(): void {
    for (const writer of this.writers) {
      disconnect(writer);
      writer.steadySinceMs = Infinity;
    }
  }

  /** Forgets the gaps and errors so far. */
  beginMeasuring(): void {
    this.errors.clear();
    this.punctualGapMs = 0;
    for (const writer of this.writers) writer.gapMs = 0;
  }

  /** Ends the writes, and reads and deletes the keys. */
  async stop(): Promise<ProbeReport> {
    this.isStopped = true;
    await Promise.all(this.loops);
    this.lateness.stop();
    const lost = await Promise.all(this.writers.map((writer) => this.lostWritesOf(writer)));
    const groups = [...new Set(this.writers.map(({ group }) => group))].map((group) => {
      const writers = this.writers.filter((writer) => writer.group === group);
      const counts = lost.filter((_, at) => this.writers[at].group === group);
      return {
        group,
        gapMs: Math.round(Math.max(...writers.map(({ gapMs }) => gapMs))),
        writes: sum(writers, ({ acknowledged }) => acknowledged.length),
        lostWrites: counts.reduce((total, count) => (total === null || count === null ? null : total + count)),
      };
    });
    return { groups, errors: Object.fromEntries(this.errors) };
  }

  private async keepWriting(writer: Writer, intervalMs: number): Promise<void> {
    const { clock, timers } = this.world;
    writer.lastWriteMs = clock.monotonicMs();
    let lastPunctualMs = this.lateness.punctualMs();
    for (let count = 0; !this.isStopped; count++) {
      const due = pause(timers, intervalMs);
      const failure = await this.use(writer, (client) =>
        Promise.all([
          client.command('SETBIT', writer.key, count, 1),
          client.command('EXPIRE', writer.key, TTL_SECONDS),
        ]),
      ).then(() => null, kindOf);
      const nowMs = clock.monotonicMs();
      writer.gapMs = Math.max(writer.gapMs, nowMs - writer.lastWriteMs);
      const punctualMs = this.lateness.punctualMs();
      this.punctualGapMs = Math.max(this.punctualGapMs, punctualMs - lastPunctualMs);
      if (failure === null) {
        lastPunctualMs = punctualMs;
        writer.acknowledged.push(count);
        writer.lastWriteMs = nowMs;
        writer.steadySinceMs = Math.min(writer.steadySinceMs, nowMs);
      } else {
        this.errors.set(failure, (this.errors.get(failure) ?? 0) + 1);
        writer.steadySinceMs = Infinity;
      }
      await due;
    }
  }

  private async lostWritesOf(writer: Writer): Promise<number | null> {
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      const bits = await this.use(writer, (client) => client.command('GET', writer.key)).catch(() => undefined);
      if (bits === undefined) continue;
      await this.use(writer, (client) => client.command('DEL', writer.key)).catch(() => undefined);
      disconnect(writer);
      return countMissing(writer.acknowledged, (bits as Uint8Array | null) ?? new Uint8Array());
    }
    return null;
  }

  private async use<Value>(writer: Writer, send: (client: Client) => Promise<Value>): Promise<Value> {
    const { timers } = this.world;
    const entrances = entrancesOf(this.cluster);
    // The user of the application may be limited to its own keys.
    const access = accessOf(this.cluster, entrances[writer.entrance % entrances.length]);
    const isNew = writer.client === null;
    writer.client ??= connectWith(timers, access, { binary: true, protocol: 2, limitMs: TIMEOUT_MS });
    const sending = writer.client.then(async (client) => {
      // A read from a replica could lack the last writes, which would then count as lost.
      if (isNew) await client.pipeline([['CLIENT', 'SETNAME', this.name], ['READWRITE']]);
      if (isNew && writer.database !== 0) await client.command('SELECT', writer.database);
      return send(client);
    });
    try {
      return await within(timers, TIMEOUT_MS, 'the cluster', sending);
    } catch (error) {
      disconnect(writer);
      writer.entrance++;
      throw error;
    }
  }
}

export function countMissing(offsets: readonly number[], bits: Uint8Array): number {
  return offsets.filter((offset) => ((bits[offset >> 3] ?? 0) & (128 >> (offset & 7))) === 0).length;
}

function disconnect(writer: Writer): void {
  writer.client?.then((client) => client.close()).catch(() => undefined);
  writer.client = null;
}

function kindOf(error: unknown): string {
  if (!(error instanceof CacheError)) return 'OTHER';
  return error.code === 'REPLY' ? (/^[A-Z]{1,20}\b/.exec(error.message)?.[0] ?? 'ERR') : error.code;
}
