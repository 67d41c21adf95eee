/**
 * Keys are found and viewed while the proxies serve from a Redis that lacks databases and commands.
 */
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { findKeys } from '../../../src/platform/admin/keys/search';
import { readValue } from '../../../src/platform/admin/keys/value-view';
import { realClock, realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import { startRedis, without } from '../../parts/external/servers';
import { startStage } from '../../nodes/mirror/stage';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { stopAll } from '../../nodes/server/replicas';

const WRITES = ['SET a v', 'RPUSH b v', 'SADD c v', 'ZADD d 1.5 v', 'HSET e f v', 'XADD f 1-1 f v', 'XADD f 2-1 g w'];

afterAll(stopAll);

test.skipIf(oracleVersion === null)('the keys of the source of an import (needs redis-server)', async () => {
  const redis = await startRedis({ settings: [...without('HELLO', 'EVAL_RO'), '--databases', '2'] });
  for (const line of WRITES) await redis.say(...line.split(' '));
  const stage = await startStage({ isPatient: true });
  await stage.begin('from', redis);
  const client = await Client.connect(
    { host: '127.0.0.1', port: stage.proxies[0].port },
    realTimers,
    {},
    { binary: true },
  );
  onTestFinished(() => client.close());
  await client.command('HELLO', 3);

  const { cursor, keys } = await findKeys(
    client,
    { ...realClock, monotonicMs: () => 0 },
    { pattern: '?', databaseCount: 16 },
  );
  expect(cursor).toBeNull();
  await client.command('SELECT', 0);
  const shown: Record<string, string> = {};
  for (const facts of keys) {
    const { problem, rows } = await readValue(client, { ...realClock, monotonicMs: () => 0 }, facts, { count: 100 });
    shown[facts.key] = problem ?? rows.join(' ');
  }
  expect(shown).toEqual({ a: 'v', b: '0,v', c: 'v', d: 'v,1.5', e: 'f,v', f: '2-1,g,w 1-1,f,v' });
});
