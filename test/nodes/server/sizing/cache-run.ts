/**
 * A data node that an application uses as a cache, with a fixed seed and without a network.
 */
import { Bytes, Random, realWorld } from '../../../../src/base';
import { Call } from '../../../../src/parts/call';
import { DataNode } from '../../../../src/nodes/server/data-node';
import { serverSettings } from '../../../../src/nodes/server/settings';
import { ExpiryCycle, NO_EXPIRY } from '../../../../src/storage';
import { LocalClient } from '../../../../src/nodes/server/local-client';

export type Workload = (run: CacheRun) => void;

const VALUES = new Uint8Array(1 << 20);
const never = () => false;

export class CacheRun {
  readonly node: DataNode;
  /** The chance of the workload. */
  readonly random = new Random(7);
  readsPerTick = 100;
  private nowMs = 1_700_000_000_000;
  private reads = 0;
  private readonly call: Call;
  private readonly client: LocalClient;
  private readonly expiry: ExpiryCycle;
  private readonly name = Buffer.from('key:....');
  private readonly key = new Bytes(this.name);

  constructor(policy: string, maxmemory: number, seed = 1) {
    const settings = serverSettings();
    // The values are zeros, so with compression a whole trace would fit into any node of 1 MiB or more.
    settings.assign({ save: '', maxmemory: String(maxmemory), 'maxmemory-policy': policy, 'value-compression': 'no' });
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    this.node = new DataNode(realWorld({ clock, random: new Random(seed), log: () => {} }), settings);
    this.client = new LocalClient(this.node);
    this.expiry = new ExpiryCycle(this.node.keyspace);
    this.call = Object.assign(new Call(this.node), {
      session: { noTouch: false },
      database: this.node.keyspace.database(0),
    });
  }

  get hitRatio(): number {
    const { keyspaceHits, keyspaceMisses } = this.node.statistics;
    return keyspaceHits / (keyspaceHits + keyspaceMisses);
  }

  estimate(factor: number): number | undefined {
    return this.node.hitEstimator.estimates().find((each) => each.factor === factor)?.ratio;
  }

  say(line: string): unknown {
    this.node.memory.makeRoom(never);
    return this.client.run(line.split(' '));
  }

  get(id: number): boolean {
    this.reads++;
    if (this.reads % this.readsPerTick === 0) this.tick();
    return this.call.lookupKey(this.keyOf(id)) !== 0;
  }

  set(id: number, bytes = 200, ttlMs = 0): void {
    this.node.memory.makeRoom(never);
    const expiry = ttlMs === 0 ? NO_EXPIRY : this.nowMs + ttlMs;
    this.node.strings.set(this.call.database, this.keyOf(id), new Bytes(VALUES, 0, bytes), expiry);
  }

  /** Reads a key, and stores it after a miss. */
  fetch(id: number, bytes?: number, ttlMs?: number): void {
    if (!this.get(id)) this.set(id, bytes, ttlMs);
  }

  delete(id: number): void {
    this.call.database.delete(this.keyOf(id));
  }

  tick(ms = 100): void {
    this.nowMs += ms;
    this.node.keyspace.setTime(this.nowMs);
    this.expiry.run(never);
    this.node.keyspace.reclaim(never);
    this.node.hitEstimator.tick();
  }

  private keyOf(id: number): Bytes {
    this.name.writeInt32BE(id, 4);
    return this.key;
  }
}

/** Returns the estimate minus the hit ratio of a real run, in points, for each other size. It is NaN without an estimate. */
export function errorsOf(policy: string, maxmemory: number, workload: Workload, seed = 1): number[] {
  const runWith = (factor: number): CacheRun => {
    const run = new CacheRun(policy, factor * maxmemory, seed);
    if (factor !== 1) run.node.keyspace.probedHashEnd = 0;
    workload(run);
    return run;
  };
  const own = runWith(1);
  return [0.5, 2, 4].map((factor) => 100 * ((own.estimate(factor) ?? NaN) - runWith(factor).hitRatio));
}
