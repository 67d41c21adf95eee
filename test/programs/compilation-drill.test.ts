/**
 * V8 must be able to compile the path of a command in a daemon whose objects have changed their shapes.
 */
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { Child } from '../harness/child';
import { freePort } from '../harness/ports';

test('no compilation is aborted again and again after RESTORE of compressed strings', async () => {
  const port = freePort();
  const flags = ['--port', String(port), '--save', '', '--loglevel', 'nothing'];
  const server = new Child([process.execPath, '--trace-opt', 'dist/bin/cache-server.js', ...flags]);
  onTestFinished(() => server.end());
  const client = new Redis(port, { maxRetriesPerRequest: null }).on('error', () => undefined);
  await client.set('text', 'x'.repeat(100));
  const payload = await client.dumpBuffer('text');
  const commands = Array.from({ length: 1000 }, (_, i) => ['restore', `key:${i}`, 0, payload, 'REPLACE']);
  for (let round = 0; round < 100; round++) await client.pipeline(commands).exec();
  client.disconnect();
  await server.kill('SIGTERM');
  expect(server.stdout).toMatch(/completed optimizing.*RESTORE/);
  expect(server.stdout.split('Maps became deprecated').length).toBeLessThan(20);
});
