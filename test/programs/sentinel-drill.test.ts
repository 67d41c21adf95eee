/**
 * Three stock sentinels find our nodes and each other, and fail over.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { build, connectTo, Daemon, endAll, hasProgram, startServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { RedisProcess } from '../harness/redis';

const PATIENTLY = { timeout: 60_000, interval: 200 };

beforeAll(build);
afterAll(endAll);

async function startSentinel(masterPort: number): Promise<number> {
  const rules = [`monitor m 127.0.0.1 ${masterPort} 2`, 'down-after-milliseconds m 2000', 'failover-timeout m 5000'];
  const sentinel = await RedisProcess.sentinel(rules.map((rule) => `sentinel ${rule}`));
  onTestFinished(() => sentinel.stop());
  return sentinel.port;
}

async function infoOf(port: number): Promise<string> {
  const client = await connectTo(port);
  return ((await client.command('INFO').finally(() => client.close())) as Buffer).toString();
}

test.skipIf(!hasProgram('redis-server'))('sentinels promote the replica of a killed master', async () => {
  const [masterPort, replicaPort] = [freePort(), freePort()];
  const master = await startServer(masterPort, '--repl-diskless-sync-delay', '0');
  const folder = makeFolder();
  const file = join(folder, 'redis.conf');
  writeFileSync(file, `port ${replicaPort}\nbind 127.0.0.1\nreplicaof 127.0.0.1 ${masterPort}\n`);
  await new Daemon('dist/bin/cache-server.js', [file]).says(/Ready to accept connections/);
  await expect.poll(() => infoOf(replicaPort), PATIENTLY).toContain('master_link_status:up');
  const sentinels = await Promise.all([1, 2, 3].map(() => startSentinel(masterPort)));
  for (const port of sentinels) await expect.poll(() => infoOf(port), PATIENTLY).toContain('slaves=1,sentinels=3');

  await master.kill('SIGKILL');
  for (const port of sentinels)
    await expect.poll(() => infoOf(port), PATIENTLY).toContain(`address=127.0.0.1:${replicaPort}`);
  expect(await infoOf(replicaPort)).toContain('role:master');
  expect(readFileSync(file, 'utf8')).not.toContain('replicaof');
});
