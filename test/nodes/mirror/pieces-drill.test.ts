/**
 * Short values go in tiny pieces, with random commands before each piece. A transfer that is not stale must be exact.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { Random } from '../../../src/base';
import { Transfer } from '../../../src/nodes/mirror/pieces/transfer';
import { startRedis, without } from '../../parts/external/servers';
import { oracleVersion, SEED } from '../../compatibility/oracle/oracle-stage';
import { stopAll, type Peer } from '../server/replicas';
import { startStage } from './stage';

const EXACT_COPIES = 30;

/** `@` is the key, `#` a number below 300, `%` one below 4, and `+` one that grows. */
const CASES: Record<string, { add: string; length: number; changes: string; reads: string }> = {
  list: {
    add: 'RPUSH @ #',
    length: 40,
    changes: `LPUSH @ # #, RPUSH @ # #, LPOP @, RPOP @ %, LPOP @ %, LTRIM @ % -2, LSET @ -1% #, LSET @ 1% #, LREM @ 1 #,
      LREM @ -1 #, LREM @ 0 #, LINSERT @ AFTER # #, RPOPLPUSH @ @, LMOVE @ @ LEFT RIGHT`,
    reads: 'LRANGE @ 0 -1',
  },
  zset: {
    add: 'ZADD @ # #',
    length: 400,
    changes: `ZADD @ # # -# #, ZINCRBY @ -# #, ZINCRBY @ # #, ZADD @ NX % #, ZADD @ XX GT # #, ZREM @ #, ZPOPMIN @ %,
      ZPOPMAX @, ZREMRANGEBYRANK @ % %, ZREMRANGEBYRANK @ 90 91, ZREMRANGEBYSCORE @ 1% 1%`,
    reads: 'ZRANGE @ 0 -1 WITHSCORES',
  },
  stream: {
    add: 'XADD @ 1-+ f #',
    length: 40,
    changes: `XADD @ MAXLEN 3% 1-+ f #, XGROUP CREATE @ g% 0, XREADGROUP GROUP g% c% COUNT 9 STREAMS @ >, XDEL @ 1-%%,
      XREADGROUP GROUP g0 c% COUNT 9 STREAMS @ >, XACK @ g% 1-%% 1-%%, XCLAIM @ g% c% 0 1-%%, XGROUP DELCONSUMER @ g% c%`,
    reads: 'XRANGE @ 0 9, XPENDING @ g0, XPENDING @ g1',
  },
};

afterEach(stopAll);
afterEach(() => void vi.restoreAllMocks());

test.skipIf(oracleVersion === null)('a transfer follows any commands, or knows that it has not', async () => {
  const external = await startRedis({ settings: without('RESTORE') });
  const { begin, proxies, show } = await startStage({ isPatient: true });
  const random = new Random(SEED);
  const pick = (below: number) => random.uint32() % below;
  let next = 0;
  const say = (peer: Peer, key: string, line: string) => {
    const text = line.trim().replaceAll(/[#%+]/g, (sign) => `${sign === '+' ? next++ : pick(sign === '#' ? 300 : 4)}`);
    return peer.say(...text.replaceAll('@', key).split(' ')).catch(() => 'error');
  };
  const contentOf = (peer: Peer, key: string) =>
    Promise.all(CASES[key].reads.split(',').map((line) => say(peer, key, line)));
  const refill = async (key: string) => {
    if (key === 'stream') next = 0;
    const lines = ['DEL @', ...Array<string>(CASES[key].length).fill(CASES[key].add)];
    await Promise.all(lines.map((line) => say(proxies[0], key, line)));
  };
  const [read, run] = [Reflect.get(Transfer.prototype, 'read'), Reflect.get(Transfer.prototype, 'run')];
  vi.spyOn(Transfer.prototype, 'read').mockImplementation(async function (this: Transfer, commands) {
    const { type } = this.value;
    const lines = CASES[type].changes.split(',');
    await Promise.all(Array.from({ length: pick(8) }, () => say(proxies[0], type, lines[pick(lines.length)])));
    const result = await read.call(this, commands);
    this.size.count = CASES[type].length / 8;
    return result;
  });
  const results: Record<string, unknown[][]> = { list: [], zset: [], stream: [] };
  vi.spyOn(Transfer.prototype, 'run').mockImplementation(async function* (this: Transfer) {
    const { type } = this.value;
    try {
      yield* run.call(this);
      if (!this.isStale) results[type].push([await contentOf(proxies[0], type), await contentOf(external, type)]);
    } finally {
      await refill(type);
    }
  });
  await begin('to', external);
  await Promise.all(Object.keys(CASES).map(refill));
  for (const each of Object.values(results))
    await expect.poll(() => each.length, { timeout: 50_000 }).toBeGreaterThan(EXACT_COPIES);
  for (const [original, copy] of Object.values(results).flat()) expect(copy).toEqual(original);
  expect(await show()).toMatchObject({ failed: 0 });
});
