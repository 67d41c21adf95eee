/**
 * S3-FIFO and the estimate of hits in a full, managed cache: with a replica, a move and a failover.
 */
import { expect, test } from 'vitest';
import { play, SLOT, type VirtualStage } from './virtual-stage';

const VALUE = 'v'.repeat(200);
const HOT = Array.from({ length: 100 }, (_, i) => `{t}hot${i}`);
const READ_HOT = `MGET ${HOT.join(' ')}`;

/** Writes twice as many keys as fit, and returns how many hot ones are left. */
async function flood(stage: VirtualStage, prefix: string): Promise<number> {
  const replies = await stage.viaProxy(...Array.from({ length: 800 }, (_, i) => `SET {t}${prefix}${i} ${VALUE}`));
  expect(new Set(replies)).toEqual(new Set(['OK']));
  const [left, size] = await stage.viaProxy(`EXISTS ${HOT.join(' ')}`, 'DBSIZE');
  expect(size).toBeLessThan(450);
  return left as number;
}

test('hot keys stay through a move, and a promoted replica evicts and estimates', () =>
  play({ priorities: [100, 100] }, async (stage) => {
    for (const server of stage.servers)
      await stage.tell(server, 'CONFIG SET maxmemory 100000 maxmemory-policy allkeys-s3fifo');
    await stage.viaProxy(...HOT.map((key) => `SET ${key} ${VALUE}`), ...Array(20).fill(READ_HOT));
    expect(await flood(stage, 'a')).toBeGreaterThan(95);

    await stage.move(SLOT, 2);
    expect(await flood(stage, 'b')).toBeGreaterThan(95);

    const master = stage.masterOf(2);
    const keys = async () => ((await stage.viaProxy('KEYS *'))[0] as string[]).sort();
    await stage.runFor(500);
    const before = await keys();
    master.kill('power');
    await stage.runUntil(() => stage.masterOf(2) !== master, 20_000, 'no failover');
    await stage.runFor(2000);
    expect(await keys()).toEqual(before);
    await stage.viaProxy(...Array(20).fill(READ_HOT));
    expect(await flood(stage, 'c')).toBeGreaterThan(95);
    expect(String(await stage.tell(stage.masterOf(2), 'INFO stats'))).toMatch(/slotcache_hit_ratio_at_half:[01]\./);
  }));
