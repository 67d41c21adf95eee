/** Imports from real servers that have other clients, or the habits of a service. */
import { once } from 'node:events';
import { connect as dial, createServer, type AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { connect } from '../../../src/public';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { installedPeers } from '../../compatibility/peers/installed';
import { addressOf, startStage, startWriters } from '../../nodes/mirror/stage';
import { stopAll, type Peer } from '../../nodes/server/replicas';
import { CLOUDS, RedisCluster, startRedis, without } from '../../parts/external/servers';

const VALKEY = installedPeers().find(({ name }) => name.startsWith('valkey-9'))?.server;
const WRITERS: Record<string, (source: Peer) => Promise<unknown>> = {
  'keeps its connection': (source) => source.say('INCR', 'n'),
  'reads after each write': (source) => Promise.all([source.say('INCR', 'n'), source.say('GET', 'n')]),
  async 'connects for each write'(source) {
    const client = await connect(addressOf(source));
    await client.command('INCR', 'n');
    await client.close();
  },
};

function repeat(work: () => Promise<unknown>): () => Promise<void> {
  let isOver = false;
  const ended = (async () => {
    for (; !isOver; await sleep(50)) await work();
  })().catch(() => undefined);
  return () => {
    isOver = true;
    return ended;
  };
}

afterEach(stopAll);

describe.skipIf(oracleVersion === null)('an import', { timeout: 120_000 }, () => {
  test.each(Object.keys(WRITERS))('does not switch beside a writer that %s', async (name) => {
    const [source, { ctl, must, proxies }] = await Promise.all([startRedis(), startStage()]);
    const stop = repeat(() => WRITERS[name](source));
    const line = `import ${addressOf(source)} --switch`;
    expect(await ctl(line)).toMatch(/^1 [^]*would miss: from 127.0.0.1:\d+ \(INCR\)/);
    await stop();
    const stopReading = repeat(() => source.say('GET', 'n'));
    const throughProxies = startWriters(proxies);
    await must(line);
    await stopReading();
    await throughProxies.check(proxies[0]);
    expect(await proxies[0].say('GET', 'n')).toBe(await source.say('GET', 'n'));
  });

  test('names writers, users and settings in its check, and can be forced', async () => {
    const settings = ['--notify-keyspace-events', 'Ex', '--user', 'worker', 'on', 'nopass'];
    const [source, { begin, ctl, must }] = await Promise.all([startRedis({ settings }), startStage()]);
    const stop = repeat(() => source.say('INCR', 'n'));
    expect(await ctl(`import ${addressOf(source)} --check`)).toMatch(
      /writing: 127\S+ \(INCR\)[^]*these users: worker[^]*these settings: notify-keyspace-events xE/,
    );
    await begin('from', source);
    expect(await ctl('dualwrite set-mode target-first')).toMatch(/^1 [^]*would miss/);
    await must(`import ${addressOf(source)} --switch --force`);
    await stop();
  });

  const oracle = {
    name: 'the oracle',
    start: (settings: string[]) => startRedis({ settings, program: 'redis-server' }),
  };
  test.each([oracle, ...installedPeers()])(
    'copies the users and settings of $name on request, shows in status, and names what stays behind',
    async (peer) => {
      const settings = ['--notify-keyspace-events', 'Ex', '--maxmemory-policy', 'allkeys-lfu', '--timeout', '300'];
      const [source, { ctl, must, proxies }] = await Promise.all([peer.start(settings), startStage()]);
      await source.say('ACL', 'SETUSER', 'jobs', 'on', '>pw of jobs', '~jobs:*', '&*', '+@all', '-keys', '-pfdebug');
      await source.say('ACL', 'SETUSER', 'open', 'on', 'nopass', '~*', '+@all');
      await source.say('ACL', 'SETUSER', 'ours', 'on', '>theirs', '~*', '+@all');
      await must('users set ours -- on >own +ping');
      const line = `import ${addressOf(source)} --with-settings`;
      for (const said of [await ctl(line), await ctl(line)]) {
        expect(said).toMatch(/^0 [^]*user jobs: copied[^]*user open: NOT[^]*user ours: NOT[^]*timeout 300: copied/);
      }
      expect(await ctl('settings get maxmemory-policy')).toMatch(/allkeys-lfu/);
      expect(await ctl('status')).toMatch(
        /import +\S+ answers the clients, and this cluster follows[^]*load +none from/,
      );

      const at = `127.0.0.1:${proxies[0].port}`;
      const jobs = await connect(`redis://jobs:pw%20of%20jobs@${at}`);
      expect(await jobs.command('SET', 'jobs:1', 'x')).toBe('OK');
      await expect(jobs.command('SET', 'other', 'x')).rejects.toThrow(/NOPERM/);
      await expect(jobs.command('KEYS', '*')).rejects.toThrow(/NOPERM/);
      await jobs.close();
      for (const login of ['open:any', 'ours:theirs'])
        await expect(connect(`redis://${login}@${at}`)).rejects.toThrow(/WRONGPASS/);

      await must(`import ${addressOf(source)} --switch`);
      expect(await ctl('status')).toMatch(/^0 verdict.*\nmemory/);
      const empty = await startRedis();
      expect(await ctl(`dualwrite start --check --to ${addressOf(empty)}`)).toMatch(
        /users stay behind: jobs, ours[^]*settings stay behind: .*maxmemory-policy/,
      );
      await must(`dualwrite start --to ${addressOf(empty)}`);
      expect(await ctl('status')).toMatch(/move out +this cluster answers the clients/);
    },
  );

  test('takes a cluster that hides its shards for one server, and does not believe a size of 0', async () => {
    const [source, { ctl, proxies }] = await Promise.all([
      startRedis({ settings: without('CLUSTER', 'PSYNC', 'SYNC') }),
      startStage(),
    ]);
    const disguise = (text: string) =>
      text
        .replace('cluster_enabled:0', 'cluster_enabled:1')
        .replace(/(?<=used_memory(_dataset)?:)\d+/g, ({ length }) => '0'.repeat(length));
    const front = createServer((client) => {
      const server = client.pipe(dial(source.port, '127.0.0.1'));
      server.on('data', (bytes: Buffer) => client.write(disguise(bytes.toString('latin1')), 'latin1'));
      for (const [one, other] of [
        [client, server],
        [server, client],
      ])
        one.on('error', () => undefined).on('close', () => other.destroy());
    }).listen(0, '127.0.0.1');
    onTestFinished(() => void front.close());
    await once(front, 'listening');
    await source.say('DEBUG', 'POPULATE', '500');
    expect(await ctl(`import ${addressOf(front.address() as AddressInfo)} --switch`)).toMatch(
      /^0 [^]*does not tell its size/,
    );
    expect(await proxies[0].say('DBSIZE')).toBe(500);
  });

  test('without PSYNC copies only those streams again whose groups may have changed', async () => {
    const [source, { begin, must, proxies, show }] = await Promise.all([
      startRedis({ settings: CLOUDS.ElastiCache }),
      startStage({ isPatient: true }),
    ]);
    const say = (line: string, peer: Peer = source) => peer.say(...line.split(' '));
    await source.say('EVAL', "for i = 1, 5000 do redis.call('XADD', 's' .. i, '1-1', 'f', 'v') end", '0');
    await say('XGROUP CREATE s1 g 0');
    await begin('from', source);
    const { copied } = await show();
    for (const line of ['XREADGROUP GROUP g c STREAMS s1 >', 'XGROUP CREATE s2 g 0']) await say(line);
    await must('dualwrite set-mode target-first');
    expect((await show()).copied - copied).toBeLessThan(10);
    for (const line of ['XPENDING s1 g', 'XPENDING s2 g']) expect(await say(line, proxies[0])).toEqual(await say(line));
    await must('dualwrite set-mode source-first');
    await say('XGROUP DESTROY s2 g', proxies[0]);
    await must('dualwrite set-mode target-first');
    expect(await say('XINFO GROUPS s2', proxies[0])).toEqual([]);
  });

  test('says at once that a service without any feed must stop its writes', async () => {
    const settings = without('PSYNC', 'SYNC', 'CONFIG', 'CLIENT', 'PSUBSCRIBE');
    const [source, { ctl }] = await Promise.all([startRedis({ settings }), startStage()]);
    expect(await ctl(`import ${addressOf(source)} --check`)).toMatch(/^1 [^]*no feed of changes works[^]*--feed none/);
  });

  test.skipIf(VALKEY === undefined)('copies all databases of a Valkey Cluster', async () => {
    const source = await RedisCluster.start({ program: VALKEY!, settings: ['--cluster-databases', '16'] });
    const { ctl, must, proxies } = await startStage();
    for (const peer of source.masters) await peer.say('SELECT', '1');
    await source.say('SET', 'a', 'before');
    expect(await ctl(`import ${addressOf(source)}`)).toMatch(/^0 [^]*database 1 is copied/);
    await source.say('SET', 'b', 'during');
    await must(`import ${addressOf(source)} --switch`);
    await proxies[0].say('SELECT', '1');
    expect(await proxies[0].say('MGET', 'a', 'b')).toEqual(['before', 'during']);
  });
});
