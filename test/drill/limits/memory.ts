/**
 * Work that would take a process over its `memory-limit`, or keep a walk from ending.
 */
import { MIB } from '../../../src/base';
import { Child } from '../../harness/child';
import { connectTo } from '../../harness/daemon';
import { askOf, infoOf, type Node } from '../../harness/node';
import { RedisProcess } from '../../harness/redis';
import { PATIENCE_MS, sleep } from '../../harness/until';
import { LinkProxy } from '../link-proxy';
import { NOISE, times, type Scenario, type Stage, type Words } from './stage';

const MB = 1e6;
const choosePolicy = ({ master }: Stage, policy: string) =>
  askOf(master, ['CONFIG', 'SET', 'maxmemory-policy', policy]);
const digestOf = async (node: Node) => String(await askOf(node, ['DEBUG', 'DIGEST'], PATIENCE_MS));

export const MEMORY_SCENARIOS: Record<string, Scenario> = {
  index: {
    does: 'a full cache beside a sorted set; values of 1, 4 and 16 KB',
    async play(stage) {
      await choosePolicy(stage, 'volatile-lru');
      const indexed = (key: string, i: number): Words[] => (i % 10 === 0 ? [['ZADD', 'index', i, key]] : []);
      for (const size of [1000, 4000, 16_000])
        await stage.fill(900 * MB * stage.scale, size, (i, value) => [
          ['SET', `${size}:${i}`, value, 'EX', 3600],
          ...indexed(`${size}:${i}`, i),
        ]);
    },
  },
  sizes: {
    does: 'a full cache that evicts at random; values of 300 bytes to 3 MB',
    async play(stage) {
      const client = await stage.master.connect();
      await choosePolicy(stage, 'allkeys-random');
      for (const size of [300, 5000, 600, 20_000, 1.4 * MB, 3 * MB, 1000])
        await stage.fill(800 * MB * stage.scale, size, (i, value) => [['SET', `${size}:${i}`, value]], client);
    },
  },
  gaps: {
    does: 'without eviction, 90 % of a huge hash make way for longer values',
    async play(stage) {
      const bytes = 0.8 * stage.dataBytes;
      await stage.fill(bytes, 1000, (i, value) => [['HSET', 'hash', i, value]]);
      await stage.fill(bytes, 1000, (i) => (i % 10 === 0 ? [] : [['HDEL', 'hash', i]]));
      await stage.send([['BGSAVE']]);
      await stage.fill(0.9 * bytes, 16_000, (i, value) => [['SET', i, value]]);
      stage.expect((await infoOf(stage.master))!['evicted_keys'] === '0', 'keys were evicted');
    },
  },
  'slow-sync': {
    does: 'a new replica behind 20 MB/s, while all keys are renewed',
    play: (stage) => syncSlowly(stage, (key) => ['EXPIRE', key, 3600]),
  },
  'busy-sync': {
    does: 'the same while all keys are overwritten',
    play: (stage) => syncSlowly(stage, (key) => ['SET', key, NOISE.subarray(0, 8000)]),
  },
  'long-string': {
    does: 'a string of 500 MB changes during a save, and is loaded',
    async play(stage) {
      const bytes = Math.floor(500 * MB * Math.min(1, stage.scale));
      await reload(
        stage,
        [['SETRANGE', 'long', bytes, 'x']],
        times(1000, (i) => ['SETBIT', 'long', i * Math.floor(bytes / 125), 1]),
      );
    },
  },
  filter: {
    does: 'a Bloom filter of 468 MiB is saved and loaded',
    async play(stage) {
      const items = times(100, (i) => ['BF.MADD', 'filter', ...times(1000, (j) => 1000 * i + j)]);
      await reload(
        stage,
        [['BF.RESERVE', 'filter', '0.01', Math.floor(356e6 * Math.min(1, stage.scale))], ...items],
        [],
      );
    },
  },
  greedy: {
    does: 'single commands, scripts and clients that ask for more than the limit',
    async play(stage) {
      const count = Math.ceil(stage.options.limitBytes / MIB);
      const one = NOISE.subarray(0, MIB);
      await stage.fill(0.8 * stage.dataBytes, 1000, (i, value) => [['HSET', 'hash', i, value]]);
      await stage.send([['SET', 'one', one]]);
      const attempts: Words[][] = [
        [['HGETALL', 'hash']],
        [
          ['COPY', 'hash', 'copy'],
          ['DEL', 'copy'],
        ],
        [['DUMP', 'hash']],
        [
          ['RPUSH', 'list', ...times(count, () => 'e')],
          ['SORT', 'list', 'BY', 'on*', 'ALPHA'],
        ],
        [
          ['JSON.SET', 'doc', '$', JSON.stringify(times(count / 3, () => 0))],
          ['JSON.GET', 'doc', 'INDENT', one],
        ],
        [['EVAL', "local t, s = {}, redis.call('GET', 'one') for i = 1, ARGV[1] do t[i] = s end return t", 0, count]],
        [['MGET', ...times(count, () => 'one')]],
        [['MULTI'], ...times(count, () => ['GET', 'one']), ['EXEC']],
        [
          ['SETRANGE', 'long', 500 * MB, 'x'],
          ['DEL', 'long'],
        ],
        [['EVAL', "local t = {} for i = 1, ARGV[1] do t[i] = redis.call('GET', 'one') end", 0, count]],
        [['MSET', ...times(count / 2, () => ['same', one]).flat()]],
        [['MULTI'], ...times(count * 0.9, () => ['SET', 'same', one])],
      ];
      for (const node of new Set([stage.master, stage.front])) {
        for (const commands of attempts) await stage.readLate(commands, 0, node);
        await Promise.all(
          times(100, () =>
            stage.readLate(
              times(3, () => ['MGET', ...times(count / 64, () => 'one')]),
              2000,
              node,
            ),
          ),
        );
      }
      await stage.send([
        ['SET', 'after', 'all'],
        ['HLEN', 'hash'],
      ]);
    },
  },
  mirror: {
    does: 'an import of small and large values',
    async play(stage) {
      const { cluster, options } = stage;
      const source = await RedisProcess.start(['--repl-diskless-sync-delay', '0']);
      const [node, program] = stage.front.command;
      const mirror = new Child(
        [
          node,
          program.replace('cache-proxy', 'cache-mirror'),
          ...cluster.follows,
          '--memory-limit',
          String(options.limitBytes),
        ],
        { cwd: stage.front.dir },
      );
      try {
        const client = await connectTo(source.port);
        for (const size of [200, 15_000, 4 * MB])
          await stage.fill(stage.dataBytes / 5, size, (i, value) => [['SET', `${size}:${i}`, value]], client);
        await mirror.says(/is starting/);
        await cluster.cachectl('import', `redis://127.0.0.1:${source.port}`);
        stage.expect((await stage.client.command('DBSIZE')) === (await client.command('DBSIZE')), 'keys are missing');
        stage.notePeak('mirrorMiB', mirror);
      } finally {
        await Promise.all([mirror.end(), source.stop()]);
      }
    },
  },
};

async function syncSlowly(stage: Stage, change: (key: string) => Words): Promise<void> {
  const { master, values } = stage;
  const count = Math.floor((0.9 * stage.dataBytes) / 8300);
  await stage.fill(count * 8000, 8000, (i, value) => [['SET', `session:${i}`, value]]);
  const relay = await LinkProxy.open(master.port);
  relay.bytesPerMs = 20_000;
  const replica = await stage.startLoner('--replicaof', '127.0.0.1', String(relay.port));
  const syncs = async () => Number((await infoOf(master))!['sync_full']);
  // Writes that fill the link keep the replica from catching up, and until then it does not call its link up.
  const hasLoaded = async () => {
    const info = await infoOf(replica);
    return info?.['master_link_status'] === 'up' || info?.['slotcache_catching_up'] === '1';
  };
  await stage.beside(async () => {
    for (let first = 0; !(await hasLoaded()) && (await syncs()) < 3; first += 1000)
      await Promise.all([stage.send(times(1000, (i) => change(`session:${(first + i) % count}`))), sleep(100)]);
  });
  relay.bytesPerMs = Infinity;
  await stage.send([['WAIT', 1, PATIENCE_MS]]);
  values['syncs'] = await syncs();
  stage.expect(values['syncs'] === 1, 'the synchronisation began again');
  stage.expect((await digestOf(master)) === (await digestOf(replica)), 'the replica differs');
  await relay.close();
}

/** The value changes during a save. The file is loaded after a restart, and then sent to a replica that uses no disk. */
async function reload(stage: Stage, commands: Words[], changes: Words[]): Promise<void> {
  const node = await stage.startLoner();
  const client = await node.connect();
  await stage.send(commands, client);
  const digest = await digestOf(node);
  await stage.send([['BGSAVE']], client);
  await stage.send(changes, client);
  await stage.untilInfo(node, 'rdb_bgsave_in_progress', '0');
  stage.notePeak('serverMiB', node.process);
  await node.kill();
  await node.start();
  const replica = await stage.startLoner(
    '--repl-diskless-load',
    'on-empty-db',
    '--replicaof',
    '127.0.0.1',
    String(node.port),
  );
  await stage.untilInfo(replica, 'master_link_status', 'up');
  stage.expect((await digestOf(replica)) === digest, 'the value differs');
}
