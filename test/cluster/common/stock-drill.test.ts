/**
 * Settings and libraries for stock servers, with config servers and with fixed groups.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { addressOf } from '../../nodes/mirror/stage';
import { startMoveStage } from '../moves/stage';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { startProxy, viewOver } from '../../nodes/proxy/over-tcp';
import { RedisPeer, stopAll, stopLater } from '../../nodes/server/replicas';

const EVENTS = 'notify-keyspace-events';
/** The code is not valid UTF-8, and has no spaces. */
const codeOf = (name: string): string =>
  `#!lua\tname=${name}\nredis.register_function('${name}',function()return(string.byte('\xe9'))end)`;

const redis = async (port?: number): Promise<RedisPeer> => stopLater(await RedisPeer.start([], port));

afterEach(stopAll);

describe.skipIf(oracleVersion === null)('stock servers', () => {
  test('a master that restarts empty and a new group get settings and restored libraries, byte for byte', async () => {
    const { addGroup, ctl, must, proxies } = await startMoveStage();
    const first = await addGroup([await redis()]);
    const client = await Client.connect({ host: '127.0.0.1', port: proxies[0].port }, realTimers, {}, { binary: true });
    await client.command('HELLO', 3);
    await client.command('CONFIG', 'SET', EVENTS, 'Ex');
    await client.command('FUNCTION', 'LOAD', Buffer.from(codeOf('kept'), 'latin1'));
    const dump = (await client.command('FUNCTION', 'DUMP')) as Buffer;
    await client.command('FUNCTION', 'FLUSH');
    await client.command('FUNCTION', 'LOAD', codeOf('gone'));
    await client.command('FUNCTION', 'RESTORE', dump, 'FLUSH');
    expect(await client.command('CONFIG', 'GET', 'maxclients', 'notify-*')).toHaveProperty('size', 2);
    await first.stop();
    await redis(first.port);
    expect(await client.command('FCALL', 'kept', 0)).toBe(0xe9);
    await expect(client.command('FCALL', 'gone', 0)).rejects.toThrow('not found');
    await client.close();
    const second = await addGroup([await redis()]);
    await expect.poll(() => second.say('FCALL', 'kept', '0')).toBe(0xe9);
    expect(await second.say('CONFIG', 'GET', EVENTS)).toEqual([EVENTS, 'xE']);
    expect(await ctl('common list')).toMatch(/setting +notify-keyspace-events +Ex/);
    await must(`common unset setting ${EVENTS}`);
    expect(await ctl('common list')).not.toContain(EVENTS);
  });

  test('a move from a stock server leaves the libraries at its target', async () => {
    const { addGroup, must, ours, proxies } = await startMoveStage();
    await addGroup([await redis()]);
    await proxies[0].say('FUNCTION', 'LOAD', codeOf('kept'));
    const target = await addGroup(await ours());
    await must(`slots move 0 2 --via ${addressOf((await ours())[0])}`);
    expect(await target.say('FUNCTION', 'LIST')).toHaveLength(1);
  });

  test('a proxy with fixed groups repairs a master, but not with what another proxy has deleted', async () => {
    const [first, second, replica] = [await redis(), await redis(), await redis()];
    const view = viewOver([[first], [second, replica]]);
    const [one, other] = [await startProxy(view, { 'trust-scripts': 'yes' }), await startProxy(view)];
    await replica.stop();
    expect(await one.say(`CONFIG SET ${EVENTS} Ex`)).toBe('OK');
    for (const name of ['kept', 'gone']) await one.say(`FUNCTION LOAD ${codeOf(name)}`);
    await other.say('FUNCTION DELETE gone');
    await first.stop();
    const restarted = await redis(first.port);
    expect(await one.say('FCALL kept 0')).toBeTypeOf('number');
    expect(await restarted.say('FUNCTION', 'LIST')).toHaveLength(1);
    expect(await restarted.say('CONFIG', 'GET', EVENTS)).toEqual([EVENTS, 'xE']);
  });
});
