/**
 * The lease of a group and the identity of a node, as one data node sees them. The simulation tries them together.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { Random, replaceFile } from '../../../src/base';
import { SimulatedDisk } from '../../../src/testing/disk';
import { FakeServer } from '../../parts/views/virtual';
import { LEASE_MS, ManagedNode } from './managed';

const FILES = { appendonly: 'yes' };

async function start(disk = new SimulatedDisk(new Random(1)), isCutOff = false): Promise<ManagedNode> {
  const node = await ManagedNode.start(FILES, disk, true);
  onTestFinished(() => node.stop());
  node.config.say({ cluster: 'c1', duty: 'stranger' });
  if (!isCutOff) node.config.answerAgain();
  await node.pass(500);
  return node;
}

/** The same directory in a new process. */
async function restart(node: ManagedNode, isCutOff = false): Promise<ManagedNode> {
  await node.stop();
  return start(node.world.files as SimulatedDisk, isCutOff);
}

/** A master, and fake replicas that grant each request. */
async function startMaster(others: readonly (string | undefined)[]): Promise<[ManagedNode, FakeServer[]]> {
  const node = await start();
  const replicas = [7001, 7002].map((port) => new FakeServer(node.time, { host: '127.0.0.1', port }));
  for (const replica of replicas) replica.answer = (words) => (words[1] === 'GRANT' ? `:${words[3]}\r\n` : '+OK\r\n');
  node.node.replication.replicaRole.connect = (address, handler, opened) =>
    replicas[(address as { port: number }).port - 7001]?.accept(handler, opened);
  node.config.serve(5, 1);
  node.config.publish([await node.field('slotcache_node'), ...others]);
  await node.pass(500);
  return [node, replicas];
}

async function startReplica(): Promise<ManagedNode> {
  const node = await start();
  node.config.follow(7000, 5, 3);
  node.config.publish(['m', await node.field('slotcache_node')]);
  await node.pass(1000);
  return node;
}

async function leaseWithoutConfigs(node: ManagedNode): Promise<string> {
  node.config.stopAnswering();
  await node.pass(2 * LEASE_MS);
  return node.field('slotcache_lease_source');
}

const grant = (epoch: number): string => `SLOTCACHE GRANT ${epoch} 800 m none -1`;

describe('a master without config servers', () => {
  test('writes without a gap while all members grant, and asks only then', async () => {
    const [node, replicas] = await startMaster(['a', 'b']);
    expect(replicas[0].heard).toEqual([]);
    node.config.stopAnswering();
    for (let i = 0; i < 100; i++) expect(await node.ask('INCR n', 30)).toBe(String(i + 1));
    expect(replicas[0].heard[0]).toBe('SLOTCACHE EXPECT c1 1 a');
    replicas[1].state = 'silent';
    await node.pass(LEASE_MS);
    expect(await node.ask('INCR n')).toBe('nothing');
    replicas[1].state = 'up';
    await node.pass(1000);
    expect(await node.ask('GET n')).toBe('101');
  });

  test('needs no grant in a group of one, and gets none from an older server', async () => {
    expect(await leaseWithoutConfigs((await startMaster([]))[0])).toBe('group');
    expect(await leaseWithoutConfigs((await startMaster(['a', undefined]))[0])).toBe('none');
  });

  test('needs the grant of a member that was added', async () => {
    const [node, replicas] = await startMaster([]);
    replicas[0].state = 'gone';
    node.config.say({ view: 6 });
    node.config.publish([await node.field('slotcache_node'), 'a']);
    await node.pass(5);
    expect(await leaseWithoutConfigs(node)).toBe('none');
  });

  test.each(['SLOTCACHE HOLD 1 100', 'SLOTCACHE EPOCH 1 2'])('has no lease after %s', async (command) => {
    const [node] = await startMaster(['a']);
    expect(await leaseWithoutConfigs(node)).toBe('group');
    await node.ask(command);
    expect(await leaseWithoutConfigs(node)).toBe('none');
  });

  test('ignores the config servers of another cluster until they have recovered its own', async () => {
    const [node] = await startMaster(['a']);
    node.config.say({ cluster: 'c2', duty: 'stranger', leaseMs: 0, view: 50 });
    await node.pass(3 * LEASE_MS);
    expect(await node.ask('SET key value')).toBe('OK');
    expect(await node.field('slotcache_identity_error')).toMatch(/another cluster \(c2\)/);
    node.config.say({ cluster: 'c1' });
    node.config.serve(100, 1);
    await node.pass(200);
    expect(await node.field('slotcache_lease_source')).toBe('config');
    expect(await node.field('slotcache_identity_error')).toBe('');
  });
});

describe('a replica', () => {
  test('reports the fence only when its last grant has ended, and keeps it after a restart', async () => {
    const node = await startReplica();
    expect(await node.ask(grant(3))).toBe('800');
    node.config.say({ duty: 'wait', view: 6, epoch: 4 });
    await node.pass(LEASE_MS);
    expect(await node.ask(grant(3))).toMatch(/^STALEEPOCH/);
    expect(await node.field('slotcache_fenced_epoch')).toBe('0');
    await node.pass(50);
    expect(await node.field('slotcache_fenced_epoch')).toBe('4');
    expect(await (await restart(node, true)).ask(grant(3))).toMatch(/^STALEEPOCH/);
  });

  test('that restarts without config servers grants, and follows its master again', async () => {
    const node = await restart(await startReplica(), true);
    await node.pass(1000);
    expect(await node.ask(grant(3))).toBe('800');
    expect(await node.field('master_port')).toBe('7000');
  });

  test('that has lost its disk grants nothing', async () => {
    expect(await (await start(undefined, true)).ask(grant(3))).toMatch(/^STALEEPOCH/);
  });

  test('grants only to users that may replicate', async () => {
    const node = await startReplica();
    await node.ask('ACL SETUSER default -@all +psync +acl');
    expect(await node.ask(grant(3))).toBe('800');
    await node.ask('ACL SETUSER default -psync');
    expect(await node.ask(grant(3))).toMatch(/^NOPERM/);
    await node.ask('ACL SETUSER default +psync >secret');
    expect(await node.ask(grant(3))).toMatch(/^NOAUTH/);
  });
});

describe('the identity', () => {
  test('stays with the data, and protects them until it is forgotten', async () => {
    const [first] = await startMaster([]);
    const id = await first.field('slotcache_node');
    await first.ask('SET key value');
    const node = await restart(first);
    expect(await node.ask(`SLOTCACHE EXPECT c1 1 ${id}`)).toBe('OK');
    for (const other of [`c2 1 ${id}`, `c1 2 ${id}`, 'c1 1 other'])
      expect(await node.ask(`SLOTCACHE EXPECT ${other}`)).toMatch(/^WRONGNODE/);
    expect(JSON.parse(await node.ask('SLOTCACHE VIEW'))).toMatchObject({ cluster: 'c1', version: 5 });
    node.config.say({ group: 2 });
    node.config.follow(7000, 6, 1);
    await node.pass(500);
    expect(await node.field('slotcache_duty')).not.toBe('follow');
    expect(await node.field('slotcache_identity_error')).toMatch(/data of group 1/);
    expect(await node.ask('SLOTCACHE FORGET')).toBe('OK');
    await node.pass(200);
    expect([await node.field('role'), await node.field('slotcache_data_group')]).toEqual(['slave', '2']);
  });

  test('does not keep an empty node from another group', async () => {
    const node = await restart(await startReplica());
    expect(await node.field('slotcache_data_group')).toBe('1');
    await node.pass(2500);
    expect(await node.field('slotcache_data_group')).toBe('-1');
  });

  test('in a damaged file stops the start, with the remedy', async () => {
    const node = await startReplica();
    replaceFile(node.world.files, `${node.node.settings.values['dir']}/slotcache-node.json`, '{"v":1,');
    await expect(restart(node)).rejects.toThrow(/slotcache-node.json is damaged.*Remove it/);
  });
});
