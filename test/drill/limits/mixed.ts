/**
 * Everything at once, by a seed: phases with another size, type and policy each, beside saves, rewrites, full
 * synchronisations, moves and clients that read late. The only error allowed is OOM under `noeviction`.
 */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { MIB, Random } from '../../../src/base';
import { EVICTION_POLICIES } from '../../../src/storage';
import { one } from '../../fuzz/words';
import { askOf, infoOf } from '../../harness/node';
import { PATIENCE_MS, sleep } from '../../harness/until';
import { NOISE, times, type Scenario, type Stage, type Words } from './stage';

const SIZES = [100, 300, 1000, 4000, 16_000, 100_000, 1_000_000, 3_000_000];
const WRITES: readonly ((key: string, i: number, value: Buffer) => Words)[] = [
  (key, i, value) => ['SET', `${key}:${i}`, value, 'EX', 3600],
  (key, i, value) => ['SET', `${key}:${i}`, value, 'EX', 5 + (i % 600)],
  (key, i, value) => ['HSET', key, i, value],
  (key, _, value) => ['RPUSH', key, value],
  (key, _, value) => ['SADD', key, value],
  (key, i, value) => ['ZADD', key, i, value],
  (key, _, value) => ['XADD', key, '*', 'field', value],
  (key, i, value) => ['JSON.MERGE', key, '$', `{"m${i}":"${'x'.repeat(value.length)}"}`],
];
/** A phase fills so many collections side by side. */
const COLLECTIONS = 32;

/** A full node that may not evict rightly refuses a move, so the two never coincide. */
interface Turns {
  isMoving: boolean;
  evicts: boolean;
}

export const MIXED: Scenario = {
  does: 'shifting sizes, types and policies, with late readers, saves, synchronisations and moves',
  groups: [2, 1],
  async play(stage) {
    const { cluster, options, values } = stage;
    const writing = new Random(options.seed);
    const disturbing = new Random(options.seed + 1e6);
    // Both groups are soon full.
    await cluster.ask('SET', 'move-may-evict', 1);
    await cluster.move('32-1023', 1);
    await askOf(cluster.servers[2], ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru']);
    Object.assign(values, { phases: 0, writtenMiB: 0, saves: 0, syncs: 0, moves: 0, readers: 0 });
    const turns = { isMoving: false, evicts: true };
    const write = async () => {
      await stage.repeat(() => writePhase(stage, writing, turns));
      await askOf(stage.master, ['CONFIG', 'SET', 'maxmemory-policy', 'allkeys-lru']);
      turns.evicts = true;
    };
    await stage.beside(() => Promise.all([write(), stage.repeat(() => disturb(stage, disturbing, turns))]));
    await cluster.untilHealthy();
    const info = (await infoOf(stage.master))!;
    stage.expect(info['role'] === 'master', 'the master was replaced');
    stage.expect(
      Number(info['sync_full']) === values['syncs'] + 1,
      `there were ${info['sync_full']} full synchronisations`,
    );
    values['throttled'] = Number(info['slotcache_throttled_commands']);
  },
};

async function writePhase(stage: Stage, random: Random, turns: Turns): Promise<void> {
  const { master, options, values } = stage;
  const phase = values['phases']++;
  const policy = EVICTION_POLICIES[(phase + options.seed) % EVICTION_POLICIES.length];
  if (policy === 'noeviction' && turns.isMoving) return;
  const size = Math.min(one(random, SIZES), Math.floor(stage.dataBytes / 200));
  const write = one(random, WRITES);
  const evicted = async () => (await infoOf(master))!['evicted_keys'];
  turns.evicts = false;
  await askOf(master, ['CONFIG', 'SET', 'maxmemory-policy', policy]);
  turns.evicts = policy !== 'noeviction';
  const evictedBefore = await evicted();
  const step = Math.min(2000, Math.ceil(MIB / size));
  const endMs = performance.now() + Math.min(10, options.seconds / 4) * 1000 * Math.max(1, stage.scale);
  for (let i = 0; i * size < stage.dataBytes / 2 && performance.now() < endMs; i += step) {
    const keys = times(step, (j) => `${phase}:${(i + j) % COLLECTIONS}`);
    const commands = keys.map((key, j) => write(key, i + j, NOISE.subarray((i + j) % 30e6).subarray(0, size)));
    const expiries = keys.slice(0, COLLECTIONS).map((key) => ['EXPIRE', key, 3600]);
    await stage.send([...commands, ...expiries], stage.client, policy === 'noeviction' ? /^OOM .*'maxmemory'/ : null);
    values['writtenMiB'] += (step * size) / MIB;
  }
  stage.expect(policy !== 'noeviction' || (await evicted()) === evictedBefore, 'keys were evicted under noeviction');
}

async function disturb(stage: Stage, random: Random, turns: Turns): Promise<void> {
  const { cluster, master, values } = stage;
  const kind = one(random, ['saves', 'syncs', 'moves', 'readers'] as const);
  values[kind]++;
  if (kind === 'saves') {
    const node = one(random, cluster.membersOf(1));
    const [command, running, status] = one(random, [
      ['BGSAVE', 'rdb_bgsave_in_progress', 'rdb_last_bgsave_status'],
      ['BGREWRITEAOF', 'aof_rewrite_in_progress', 'aof_last_bgrewrite_status'],
    ]);
    await askOf(node, [command]);
    await stage.untilInfo(node, running, '0');
    stage.expect((await infoOf(node))![status] === 'ok', `${command} has failed`);
  } else if (kind === 'syncs') {
    const replica = cluster.servers[1];
    stage.notePeak('serverMiB', replica.process);
    await replica.kill();
    rmSync(join(replica.dir, 'dump.rdb'), { force: true });
    await replica.start();
    await stage.untilInfo(replica, 'master_link_status', 'up');
  } else if (kind === 'moves') {
    turns.isMoving = true;
    while (!turns.evicts) await sleep(10);
    await cluster.move('0-31', 1 + (values['moves'] % 2), 5 * PATIENCE_MS);
    turns.isMoving = false;
  } else {
    await stage.send([['SET', 'page', NOISE.subarray(0, 100_000)]], await stage.front.connect(), /^OOM .*'maxmemory'/);
    await stage.allReadLate(
      12,
      times(300, () => ['GET', 'page']),
      2000,
      one(random, [master, stage.front]),
    );
  }
  await sleep(random.below(2000));
}
