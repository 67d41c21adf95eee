/** Compares Bloom filters with those of Redis 8.8 and the module that SLOTCACHE_BLOOM_MODULE names. */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { Random, realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { SEED } from '../../compatibility/oracle/oracle-stage';
import { follow, OwnPeer, RedisPeer, stopAll, stopLater, type Peer } from '../../nodes/server/replicas';
import { NamedOracleStage, oracleProgram } from '../../compatibility/transcripts/named-oracle';
import { ServerStage } from '../../compatibility/transcripts/our-stages';
import { FILTER_KEYS, randomBloomCommand } from './random-commands';

const ORACLE = 'redis-8.8 bloom';
const program = oracleProgram(ORACLE);
const KEYS = [...FILTER_KEYS, 'large'];

const bytesOf = (words: string[]): Buffer[] => words.map((word) => Buffer.from(word, 'latin1'));

async function startBoth(): Promise<(OwnPeer | RedisPeer)[]> {
  const settings = [...program.settings, '--enable-debug-command', 'yes'];
  return [
    stopLater(await OwnPeer.start()),
    stopLater(await RedisPeer.start(settings, undefined, undefined, program.path)),
  ];
}

async function fill(peer: Peer, random: Random): Promise<void> {
  await Promise.allSettled(Array.from({ length: 500 }, () => peer.say(...bytesOf(randomBloomCommand(random)))));
  const items = Array.from({ length: 200 }, () => random.identifier());
  await Promise.allSettled(KEYS.map((key) => peer.say('BF.INSERT', key, 'EXPANSION', '2000', 'ITEMS', ...items)));
}

/** The client of a peer would decode the reply as text. */
async function askBytes({ port }: Peer, ...words: string[]): Promise<unknown> {
  const client = await Client.connect({ host: '127.0.0.1', port }, realTimers, {}, { binary: true });
  return client.command(...words).finally(() => client.close());
}

/** Returns the payloads of all filters, without RDB version and checksum. */
function bodiesOf(peer: Peer): Promise<string[]> {
  return Promise.all(
    KEYS.map(async (key) => ((await askBytes(peer, 'DUMP', key)) as Buffer).subarray(0, -10).toString('hex')),
  );
}

describe.skipIf(program.missing !== null)('beside RedisBloom', () => {
  afterEach(stopAll);

  test.each([2, 3] as const)('random commands have the same replies in RESP%i', async (protocol) => {
    const stages = [new ServerStage(protocol), new NamedOracleStage(protocol, ORACLE)];
    onTestFinished(async () => void (await Promise.all(stages.map((stage) => stage.close()))));
    const sessions = await Promise.all(stages.map((stage) => stage.open()));
    const random = new Random(SEED + protocol);
    for (let i = 0; i < 3000; i++) {
      const words = randomBloomCommand(random);
      const [ours, theirs] = await Promise.all(sessions.map((session) => session.send(bytesOf(words))));
      expect(ours, JSON.stringify(words)).toBe(theirs);
    }
  });

  test('a layer of more than 2^32 bits has the same last chunk', async () => {
    const items = Array.from({ length: 100 }, (_, i) => String(i));
    const chunks: unknown[] = [];
    for (const peer of await startBoth()) {
      await peer.say('BF.INSERT', 'f', 'CAPACITY', '420000000', 'ITEMS', ...items);
      chunks.push(await askBytes(peer, 'BF.SCANDUMP', 'f', '570000000'));
    }
    expect(chunks[0]).toEqual(chunks[1]);
  });

  test.each(['to Redis', 'from Redis'])('filters move %s in payloads, in files and to a replica', async (direction) => {
    const peers = await startBoth();
    const [source, target] = direction === 'to Redis' ? peers : peers.reverse();
    const random = new Random(SEED);
    await fill(source, random);
    for (const key of KEYS) await target.say('RESTORE', key, '0', (await askBytes(source, 'DUMP', key)) as Buffer);
    expect(await bodiesOf(target)).toEqual(await bodiesOf(source));

    await fill(source, random);
    await source.say('SAVE');
    copyFileSync(join(source.directory, 'dump.rdb'), join(target.directory, 'dump.rdb'));
    await target.say('DEBUG', 'RELOAD', 'NOSAVE');
    expect(await bodiesOf(target)).toEqual(await bodiesOf(source));

    await follow(target, source);
    await fill(source, random);
    await source.say('WAIT', '1', '60000');
    expect(await bodiesOf(target)).toEqual(await bodiesOf(source));
    expect(String(await source.say('INFO', 'stats'))).toContain('sync_full:1\r');
  });
});
