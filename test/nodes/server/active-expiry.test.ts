/**
 * How much time active expiry gets: one slice per tick while few keys have expired, and more if many have, or if
 * clients wait for it.
 */
import { expect, test } from 'vitest';
import { Bytes, Random, realWorld, type Timers } from '../../../src/base';
import { DataNode, serverSettings } from '../../../src/nodes/server';
import { DirectClient } from './journaled';

const KEYS = 20_000;
const TICK_MS = 100;
const START_MS = 1_700_000_000_000;

/** A node whose clock advances with each reading, so that a slice visits about ten pages. */
class SlowNode {
  readonly node: DataNode;
  readonly client: DirectClient;
  private elapsedMs = 0;
  private wallMs = START_MS;
  private readonly ticks: (() => void)[] = [];
  private readonly slices: (() => void)[] = [];

  constructor() {
    const timers: Timers = {
      every: (intervalMs, task) => (intervalMs === TICK_MS && this.ticks.push(task), () => undefined),
      after: (_, task) => (this.slices.push(task), () => undefined),
      endOfTurn: () => undefined,
    };
    const clock = { wallMs: () => this.wallMs, monotonicMs: () => (this.elapsedMs += 0.1) };
    const settings = serverSettings();
    settings.assign({ port: 0, save: '' });
    this.node = new DataNode(realWorld({ timers, clock, random: new Random(1) }), settings);
    this.node.connectInMemory();
    this.client = new DirectClient(this.node, 1000);
  }

  /** Adds keys with an expiry to a database, and lets each `nth` of them expire. */
  fill(index: number, nth: number): this {
    const database = this.node.keyspace.database(index);
    for (let i = 0; i < KEYS; i++) {
      this.node.strings.set(database, Bytes.of(`key:${i}`), Bytes.of('value'), START_MS + (i % nth === 0 ? 1 : 1e9));
    }
    this.wallMs += TICK_MS;
    return this;
  }

  /** Runs ticks, each with the slices that follow it. Returns the number of keys that have been removed so far. */
  run(ticks: number): number {
    for (let i = 0; i < ticks; i++) {
      for (const task of this.ticks) task();
      while (this.slices.length > 0) this.slices.shift()!();
    }
    return this.node.keyspace.expiredKeys;
  }
}

test('few expired keys get one slice per tick, and are all removed in the end', () => {
  const slow = new SlowNode().fill(0, 1000);
  expect(slow.run(1)).toBeLessThan(KEYS / 1000);
  expect(slow.run(10)).toBe(KEYS / 1000);
});

test('many expired keys are removed without a wait for the next tick', () => {
  expect(new SlowNode().fill(0, 3).run(1)).toBe(Math.ceil(KEYS / 3));
});

test('a database with few expired keys does not delay one with many', () => {
  const slow = new SlowNode().fill(0, 100).fill(5, 1);
  slow.run(3);
  expect(slow.node.keyspace.database(5).size).toBe(0);
  expect(slow.node.keyspace.database(0).size).toBeGreaterThan(KEYS * 0.99);
  expect(slow.run(30)).toBe(KEYS + KEYS / 100);
});

test.for([
  ['CONFIG SET active-expire-effort 10'],
  ['CONFIG SET maxmemory 1000000'],
  ['CONFIG SET notify-keyspace-events Ex', 'SUBSCRIBE __keyevent@0__:expired'],
  ['HELLO 3', 'CLIENT TRACKING ON BCAST'],
])('after %s, few expired keys are removed at once too', (lines) => {
  const slow = new SlowNode().fill(0, 100);
  for (const line of lines) expect(slow.client.say(...line.split(' '))).not.toMatch(/^-/);
  expect(slow.run(1)).toBe(KEYS / 100);
});
