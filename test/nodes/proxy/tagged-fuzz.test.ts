/**
 * Tagged requests through a proxy whose connections break and whose servers stall or change their epoch; and readers of
 * the local caches of two proxies. `REQUESTS=10000000 npm run test:all -- tagged` is the long run.
 */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import type { Client } from '../../../src/net';
import { connectTo } from '../../harness/daemon';
import { rounds } from '../../rounds';
import { startPeers, startProxy, viewOver } from './over-tcp';

const REQUESTS = Number(process.env['REQUESTS'] ?? rounds(5000, 300_000));
const KEYS = 8;
const KEY_RANGE = 1e9;
const random = new Random(Number(process.env['SEED'] ?? 1));

/** A counter whose values no other key has. The bounds differ after an unknown outcome. */
class Counter {
  readonly name: string;
  private most: number;

  constructor(public least: number) {
    this.name = `k${least}`;
    this.most = least;
  }

  check(reply: unknown, added: number): void {
    if (reply instanceof Error) {
      assert.match(reply.message, /^(UNKNOWNOUTCOME|CLUSTERDOWN)/);
      if (reply.message.startsWith('UNKNOWN')) this.most += added;
      return;
    }
    const before = Number(reply) - added;
    if (!(before >= this.least && before <= this.most))
      assert.fail(`${this.name} was ${before}, not ${this.least} to ${this.most}`);
    // A write with an unknown outcome may still run later.
    [this.least, this.most] = [before + added, this.most + added];
  }
}

/** Sends a request. Resolves with the check of its reply. */
async function request(client: Client, counters: Counter[]): Promise<() => void> {
  const say = (...words: (string | number)[]) => client.command(...words).catch((error: Error) => error);
  const [a, b] = [counters[random.below(KEYS)], counters[random.below(KEYS)]];
  const kind = random.below(1000);
  if (kind < 800) {
    const reply = await (kind < 10
      ? say('EVAL', "return redis.call('incr', KEYS[1])", 1, a.name)
      : say(kind < 400 ? 'INCR' : 'GET', a.name));
    return () => a.check(reply, Number(kind < 400));
  }
  if (kind < 900) return say('ECHO', a.name).then((reply) => () => assert.equal(reply, a.name));
  if (kind < 980)
    return say('MGET', a.name, b.name).then(
      (reply) => () => [a, b].forEach((each, i) => each.check(Array.isArray(reply) ? reply[i] : reply, 0)),
    );
  if (kind === 999) void say('WATCH', a.name);
  const [, , result] = await Promise.all([say('MULTI'), say('INCR', a.name), say('EXEC')]);
  return () => (result === null ? assert.equal(kind, 999) : a.check(Array.isArray(result) ? result[0] : result, 1));
}

test('no reply is crossed, lost or doubled', { timeout: Math.max(REQUESTS, 60_000) }, async () => {
  const peers = await startPeers(3);
  const groups = peers.map((peer) => [peer]);
  const { node, port } = await startProxy(peers, { 'in-flight-max': '500' });
  const counts = { checked: 0, keys: 0, faults: 0 };
  async function runClient(): Promise<void> {
    const client = await connectTo(port);
    const counters = Array.from({ length: KEYS }, () => new Counter(++counts.keys * KEY_RANGE));
    await Promise.all(
      peers.map((peer) => peer.say('MSET', ...counters.flatMap(({ least, name }) => [name, `${least}`]))),
    );
    await client.command('HELLO', 2 + random.below(2));
    const pipeline = () => Promise.all(Array.from({ length: 1 + random.below(400) }, () => request(client, counters)));
    for (let left = random.below(20); left > 0; left--) {
      const checks = await pipeline();
      for (const check of checks) check();
      counts.checked += checks.length;
    }
    void pipeline();
    await sleep(0);
    await client.close();
  }
  async function disturb(): Promise<void> {
    const { node: server } = peers[random.below(3)];
    const epoch = 2 + counts.faults++;
    await sleep(30);
    if (epoch % 4 === 0) return server.pause('all', random.below(40));
    if (epoch % 4 === 1) return [...server.sessions.values()].slice(1).forEach((session) => session.kill());
    const next = node.router.view.groups[0].epoch + 1;
    node.acceptView(viewOver(groups, next, epoch % 4 === 2 ? 'switching' : 'failing-over'));
    await sleep(3);
    node.acceptView(viewOver(groups, next));
  }
  await Promise.all(
    [disturb, ...Array<typeof runClient>(20).fill(runClient)].map(async (step) => {
      while (counts.checked < REQUESTS || node.statistics.retries.lost === 0) await step();
    }),
  );
  expect(node.statistics.retries.lost, JSON.stringify(counts)).toBeGreaterThan(0);
  await expect
    .poll(() =>
      [...node.backends.all].reduce((sum, { log, owed }) => sum + owed + log.bytes, node.parkedSessions.bytesKept),
    )
    .toBe(0);
});

test.each(['bounded', 'strict'])('no reader of a %s cache goes backwards', async (mode) => {
  const peers = await startPeers(1);
  const settings = { 'local-cache': mode, 'hot-key-rate': '50' };
  const proxies = [await startProxy(peers, settings), await startProxy(peers, settings)];
  const endMs = performance.now() + rounds(500, 5000);
  // On a busy machine the caches need longer to be used enough.
  const isOver = (): boolean =>
    performance.now() >
    endMs + (proxies.every(({ node }) => node.localCache.counts.hits > 100) ? 0 : rounds(10_000, 0));
  // Invalidations are late, and sometimes lost with their connection.
  const delays = setInterval(() => {
    for (const link of proxies[random.below(2)].node.sideLinks.all) {
      const { connection } = link['link'];
      connection?.pauseReading();
      setTimeout(
        () => (random.below(30) === 0 ? link.close() : connection?.resumeReading()),
        random.below(10) === 0 ? 150 : 15,
      );
    }
  }, 70);
  const seenMs = [0];
  await Promise.all(
    Array.from({ length: 8 }, async (_, i) => {
      const client = await connectTo(proxies[i % 2].port);
      for (let own = 0; !isOver();) {
        const oldMs = performance.now() - (mode === 'strict' ? 0 : 100);
        const values = await Promise.all(
          Array.from({ length: 1 + random.below(6) }, () =>
            client.command(['INCR', 'MGET'][i < 4 ? random.below(30) : 2] ?? 'GET', 'hot'),
          ),
        );
        for (const value of values.map(Number)) {
          assert(
            value >= own && (seenMs[value + 1] ?? Infinity) > oldMs,
            `${value} after ${own} and ${seenMs.length - 1}`,
          );
          own = value;
          while (seenMs.length <= value) seenMs.push(performance.now());
        }
      }
    }),
  ).finally(() => clearInterval(delays));
  for (const { node } of proxies) expect(node.localCache.counts.hits).toBeGreaterThan(100);
});
