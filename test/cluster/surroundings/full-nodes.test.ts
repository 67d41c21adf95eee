/**
 * The daemons of a cluster and cachectl get into nodes whose `maxclients` is reached, and applications do not.
 */
import { expect, test } from 'vitest';
import { Client } from '../../../src/net';
import { logIn } from '../../../src/operations';
import { play, type VirtualStage } from '../moves/virtual-stage';

async function settled<Value>(stage: VirtualStage, work: Promise<Value>): Promise<Value> {
  let isOver = false;
  work.then(
    () => (isOver = true),
    () => (isOver = true),
  );
  await stage.runUntil(() => isOver, 20_000);
  return work;
}

function leak(stage: VirtualStage, port: number, count: number): Promise<Client[]> {
  const { outside } = stage;
  const connect = () => Client.connect({ host: '127.0.0.1', port }, outside.machine.timers, {}, {}, null, outside);
  return settled(stage, Promise.all(Array.from({ length: count }, connect)));
}

test('a failover and a new setting reach members that are full', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    const [master, replica] = stage.servers;
    await stage.ask('COMMON', 'SET', 'setting', 'maxclients', 20);
    await stage.ask('COMMON', 'AWAIT');
    await leak(stage, replica.port, 40);
    master.kill();
    await stage.runFor(5000);
    await leak(stage, replica.port, 40);
    await stage.recover();
    expect(await stage.viaProxy('SET a 1', 'WAIT 1 1000')).toEqual(['OK', 1]);
    const [application] = await leak(stage, replica.port, 1);
    await expect(settled(stage, application.command('PING'))).rejects.toThrow('max number of clients');
    await stage.ask('COMMON', 'SET', 'setting', 'maxclients', 1000);
    await stage.ask('COMMON', 'AWAIT');
    expect(replica.node.settings.values.maxclients).toBe(1000);
  }));

test('cachectl gets into a full proxy, and a silent client is refused in time', () =>
  play({}, async (stage) => {
    const [{ node, port }] = stage.proxies;
    node.settings.assign({ maxclients: 5 });
    await leak(stage, port, 30);
    const login = { host: '127.0.0.1', port, password: '', network: stage.outside };
    const client = await settled(stage, logIn(stage.outside.machine.timers, login));
    expect(await settled(stage, client.command('SET', 'a', 1))).toBe('OK');
    await stage.runFor(1500);
    expect(node.sessions.size).toBeLessThanOrEqual(7);
    expect(node.statistics.rejections.maxclients).toBeGreaterThanOrEqual(25);
  }));
