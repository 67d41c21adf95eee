/**
 * A managed node: it is pending at first, and then a master that checks its lease before it runs writes and before it
 * replies.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { setFailpoint } from '../../../src/base/failpoints';
import { ANY_FEED } from './fake-replicas';
import { LEASE_MS, ManagedNode, textOf } from './managed';

const REFUSED = /^CLUSTERDOWN The lease of this master has lapsed/;
const HELD_BACK_MS = 3000;

const nodes: ManagedNode[] = [];
afterEach(async () => {
  setFailpoint(null);
  await Promise.all(nodes.splice(0).map((node) => node.stop()));
});

async function begin(settings: Readonly<Record<string, string>> = {}): Promise<ManagedNode> {
  const node = await ManagedNode.start(settings);
  nodes.push(node);
  return node;
}

async function beginMaster(settings: Readonly<Record<string, string>> = {}): Promise<ManagedNode> {
  const node = await ManagedNode.master(settings);
  nodes.push(node);
  return node;
}

/** Simulates that the process is paused for so long in the middle of the next write. */
function freezeInNextWrite({ node, time }: ManagedNode, ms: number): void {
  const observer = {
    keyChanging: (): void => {
      time.freeze(ms);
      node.keyspace.unobserve(observer);
    },
    emptying: (): void => undefined,
    swapping: (): void => undefined,
  };
  node.keyspace.observe(observer);
}

describe('pending', () => {
  test('accepts neither reads, writes nor replicas', async () => {
    const node = await begin();
    expect(await node.ask('SET key value')).toMatch(REFUSED);
    expect(await node.ask('PSYNC ? -1')).toMatch(/^NOMASTERLINK/);
    expect(await node.ask('SYNC')).toMatch(/^NOMASTERLINK/);
    expect(await node.ask('GET key')).toMatch(/^CLUSTERDOWN/);
    expect(await node.field('slotcache_managed')).toBe('1');
    expect(await node.field('slotcache_duty')).toBe('pending');
  });

  test('ends only by the duties serve and follow', async () => {
    const node = await begin({ replicaof: '127.0.0.1 1' });
    expect(node.time.log.some(([, line]) => line.includes("'replicaof' is ignored"))).toBe(true);
    node.config.say({ duty: 'wait' });
    await node.pass(200);
    expect(await node.field('slotcache_duty')).toBe('pending');
    expect(await node.ask('REPLICAOF NO ONE')).toBe('OK');
    node.config.say({ duty: 'stranger', view: 2 });
    await node.pass(200);
    expect(await node.field('slotcache_duty')).toBe('stranger');
    expect(await node.field('slotcache_pending')).toBe('1');
    expect(await node.ask('SYNC')).toMatch(/^NOMASTERLINK/);
    node.config.follow(7000, 3, 1);
    await node.pass(200);
    expect(await node.field('master_port')).toBe('7000');
    expect(await node.ask('SET key value')).toMatch(/^READONLY/);
  });

  test('is a master after the duty serve', async () => {
    const node = await beginMaster();
    expect(await node.ask('SET key value')).toBe('OK');
    expect(await node.field('slotcache_duty')).toBe('serve');
    expect(await node.field('slotcache_pending')).toBe('0');
    expect([await node.field('slotcache_group'), await node.field('slotcache_epoch')]).toEqual(['1', '1']);
    expect(Number(await node.field('slotcache_lease_ms'))).toBeGreaterThan(LEASE_MS - 200);
    await node.pass(60_000);
    expect(await node.ask('SET key value')).toBe('OK');
  });

  test('failpoint: a node that serves without a duty is detected', async () => {
    setFailpoint('pending-serves');
    expect(await (await begin()).ask('SET key value')).toBe('OK');
  });
});

describe('without a lease', () => {
  test('reads and writes are paused and run under a new lease, without an error for the client', async () => {
    const node = await beginMaster();
    const writer = node.client();
    node.config.stopAnswering();
    await node.pass(LEASE_MS + 100);
    const write = writer('SET key value');
    const transaction = node.client();
    transaction('MULTI');
    transaction('SET other value');
    const exec = transaction('EXEC');
    const read = node.client()('GET third');
    await node.pass(200);
    expect([write, exec, read].map(textOf)).toEqual(['nothing', 'nothing', 'nothing']);
    node.config.answerAgain();
    await node.pass(600);
    expect([write, exec, read].map(textOf)).toEqual(['OK', 'OK', 'null']);
  });

  test('after a while writes are refused, and did not run', async () => {
    const node = await beginMaster();
    const writer = node.client();
    node.config.stopAnswering();
    await node.pass(LEASE_MS + 100);
    const write = writer('SET key value');
    await node.pass(HELD_BACK_MS + 100);
    expect(textOf(write)).toMatch(REFUSED);
    expect(await node.ask('DEL key')).toMatch(REFUSED);
    expect(node.node.keyspace.database(0).size).toBe(0);
    expect(await node.field('slotcache_lease_ms')).toBe('0');
  });

  test('after a while reads are refused too, whatever a former setting says', async () => {
    const node = await beginMaster();
    expect(await node.ask('CONFIG SET master-serve-stale-data yes')).toBe('OK');
    node.config.stopAnswering();
    await node.pass(LEASE_MS + HELD_BACK_MS + 200);
    for (const line of ['GET key', 'SCAN 0', 'EVAL_RO return(1) 0']) expect(await node.ask(line)).toMatch(REFUSED);
    expect(await node.ask('PING')).toBe('PONG');
  });

  test('a pause of the process does not count as waiting', async () => {
    const node = await beginMaster();
    node.config.stopAnswering();
    await node.pass(LEASE_MS + 100);
    const write = node.client()('SET key value');
    node.time.freeze(10 * HELD_BACK_MS);
    await node.pass(100);
    node.config.answerAgain();
    await node.pass(600);
    expect(textOf(write)).toBe('OK');
  });

  test('no key expires by itself', async () => {
    const node = await beginMaster();
    await node.ask('SET key value PX 1200');
    node.config.stopAnswering();
    const { changes } = node.node;
    await node.pass(LEASE_MS * 10);
    expect(await node.ask('GET key')).toMatch(/^CLUSTERDOWN/);
    expect(node.node.changes).toBe(changes);
    expect(node.node.keyspace.database(0).size).toBe(1);
  });

  test('commands that arrived while the process was paused do not run, even before any timer fires', async () => {
    const node = await beginMaster();
    const writer = node.client();
    await node.pass(1);
    node.config.stopAnswering();
    node.time.freeze(30_000);
    const write = writer('SET key value');
    await node.pass(2);
    expect(textOf(write)).toBe('nothing');
    expect(node.node.keyspace.database(0).size).toBe(0);
  });
});

describe('a process that is paused between a write and its reply', () => {
  test('sends no reply without a new lease, and closes the connection when it is deposed', async () => {
    const node = await beginMaster();
    freezeInNextWrite(node, 2000);
    node.config.stopAnswering();
    const write = node.client()('SET key value');
    await node.pass(10 * HELD_BACK_MS);
    expect(textOf(write)).toBe('nothing');
    node.config.follow(7000, 5, 2);
    node.config.answerAgain();
    await node.pass(600);
    expect(textOf(write)).toMatch(/closed/);
  });

  test('replies under a new lease', async () => {
    const node = await beginMaster();
    freezeInNextWrite(node, 2000);
    const write = node.client()('SET key value');
    await node.pass(1);
    expect(textOf(write)).toBe('nothing');
    await node.pass(600);
    expect(textOf(write)).toBe('OK');
  });

  test('replies after a long time and an abandoned failover, because it still has the write', async () => {
    const node = await beginMaster();
    freezeInNextWrite(node, 2000);
    const write = node.client()('SET key value');
    node.config.say({ duty: 'wait', leaseMs: 0, view: 4, epoch: 2 });
    await node.pass(10 * HELD_BACK_MS);
    expect(textOf(write)).toBe('nothing');
    node.config.serve(5, 2);
    await node.pass(200);
    expect(textOf(write)).toBe('OK');
  });

  test('also drops replies that waited for replicas', async () => {
    const node = await beginMaster({ 'write-quorum': '1', 'write-quorum-timeout': '60000' });
    const { feeds, waits } = node.node.replication;
    feeds.countGood = () => 1;
    node.node.replication.updateStates();
    feeds.startReading();
    const write = node.client()('SET key value');
    await node.pass(2);
    expect(textOf(write)).toBe('nothing');
    node.config.stopAnswering();
    node.time.freeze(3000);
    feeds.offsetAcknowledgedBy = () => node.node.journal.offset;
    waits.check();
    feeds.onAcknowledged(ANY_FEED);
    await node.pass(10);
    expect(textOf(write)).toBe('nothing');
    node.config.follow(7000, 5, 2);
    node.config.answerAgain();
    await node.pass(600);
    expect(textOf(write)).toMatch(/closed/);
  });

  test('failpoint: a missing check before the reply is detected', async () => {
    setFailpoint('reply-flush-without-lease-check');
    const node = await beginMaster();
    freezeInNextWrite(node, 2000);
    const write = node.client()('SET key value');
    await node.pass(1);
    expect(textOf(write)).toBe('OK');
  });

  test('runs no read that has arrived meanwhile', async () => {
    const node = await beginMaster();
    node.config.stopAnswering();
    node.time.freeze(3000);
    expect(await node.ask('GET key')).toBe('nothing');
  });
});

describe('epochs', () => {
  test('a client with an older epoch gets an error and is disconnected', async () => {
    const node = await beginMaster();
    node.config.serve(9, 4);
    await node.pass(200);
    expect(await node.ask('SLOTCACHE EPOCH 1 4')).toBe('OK');
    const stale = node.client();
    const said = stale('SLOTCACHE EPOCH 1 3');
    await node.pass(2);
    expect(textOf(said)).toBe('STALEEPOCH the epoch of group 1 is 4, not 3');
    const after = stale('SET key value');
    await node.pass(2);
    expect(textOf(after)).toMatch(/closed/);
    expect(await node.ask('SLOTCACHE EPOCH 2 4')).toBe('STALEEPOCH this server is in group 1, not 2');
    expect(await node.ask('SLOTCACHE HOLD 3 1000')).toMatch(/^STALEEPOCH/);
  });

  test('a newer epoch from a client makes the node renew its lease, and pauses writes until then', async () => {
    const node = await beginMaster();
    for (const { heard } of node.config.servers) heard.length = 0;
    expect(await node.ask('SLOTCACHE EPOCH 1 2', 0)).toBe('OK');
    const write = node.client()('SET key value');
    await node.pass(0);
    expect(textOf(write)).toBe('nothing');
    await node.pass(10);
    expect(textOf(write)).toBe('OK');
    node.config.stopAnswering();
    await node.ask('SLOTCACHE EPOCH 1 2');
    expect(await node.ask('SET key value', 100)).toBe('nothing');
  });
});

describe('late answers to renewals', () => {
  test('are ignored if a newer view is known', async () => {
    const node = await beginMaster();
    node.config.serve(9, 4);
    await node.pass(200);
    node.config.follow(7000, 8, 3);
    await node.pass(200);
    expect(await node.field('role')).toBe('master');
    expect(await node.field('slotcache_view')).toBe('9');
  });

  test('are ignored if the role has changed since the request', async () => {
    const node = await begin();
    node.config.follow(7000, 1, 1);
    await node.pass(200);
    expect(await node.field('role')).toBe('slave');
    for (const server of node.config.servers) server.delayMs = 60;
    await node.pass(150);
    expect(await node.ask('REPLICAOF NO ONE')).toBe('OK');
    node.config.say({ duty: 'wait', view: 2, epoch: 2 });
    await node.pass(59);
    expect(await node.field('role')).toBe('master');
    await node.pass(HELD_BACK_MS + 500);
    expect(await node.field('role')).toBe('master');
    expect(await node.ask('SET key value')).toMatch(REFUSED);
  });

  test('a new master pauses writes until its first lease arrives', async () => {
    const node = await begin();
    node.config.follow(7000, 1, 1);
    await node.pass(200);
    node.config.say({ duty: 'wait', view: 2, epoch: 2 });
    await node.pass(150);
    expect(await node.ask('REPLICAOF NO ONE')).toBe('OK');
    const write = node.client()('SET key value');
    await node.pass(150);
    expect(write.reply).toBeUndefined();
    node.config.serve(3, 2);
    await node.pass(150);
    expect(write.reply).toBe('OK');
  });

  test.each([
    [1, /^OK/],
    [0, /^NOREPLICAS/],
  ])('a new master waits a while for the replicas that its writes need: %i come', async (count, outcome) => {
    const node = await begin({ 'min-replicas-to-write': '1' });
    node.config.follow(7000, 1, 1);
    await node.pass(200);
    node.config.serve(2, 2);
    await node.pass(300);
    const write = node.client()('SET key value');
    await node.pass(200);
    node.node.replication.feeds.countGood = () => count;
    await node.pass(3000);
    expect(textOf(write)).toMatch(outcome);
  });

  test('that are invalid change nothing', async () => {
    const node = await beginMaster();
    for (const server of node.config.servers) server.renewal = '*3\r\n:800\r\n:2\r\n$6\r\nfollow\r\n';
    await node.pass(500);
    expect(await node.field('role')).toBe('master');
    expect(node.time.log.filter(([, line]) => line.includes('invalid answer to a lease renewal'))).toHaveLength(1);
  });
});
