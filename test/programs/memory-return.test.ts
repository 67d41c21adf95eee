/**
 * The daemon returns the memory of flushed data and of sent replies to the operating system.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { build, connectTo, endAll, startServer } from '../harness/daemon';
import { freePort } from '../harness/ports';

const MB = 1_000_000;

beforeAll(build);
afterEach(endAll);

// Other systems count pages that were returned as resident until they need them.
test.skipIf(process.platform !== 'linux')('after FLUSHALL, and after a client has read its replies', async () => {
  const port = freePort();
  await startServer(port, '--save', '');
  const client = await connectTo(port);
  const resident = async (): Promise<number> =>
    Number(/used_memory_rss:(\d+)/.exec(String(await client.command('INFO', 'memory')))![1]);
  const empty = await resident();
  await Promise.all(Array.from({ length: 1000 }, (_, key) => client.command('SETRANGE', key, 99_999, 'x')));
  const slowReader = connect(port, '127.0.0.1');
  // Single commands would wait until the client reads.
  slowReader.write(`MULTI\r\n${'GET 0\r\n'.repeat(1000)}EXEC\r\nQUIT\r\n`);
  await expect.poll(resident).toBeGreaterThan(empty + 150 * MB);
  await once(slowReader.resume(), 'close');
  await client.command('FLUSHALL');
  await expect.poll(resident, { timeout: 30_000, interval: 250 }).toBeLessThan(empty + 50 * MB);
});
