/**
 * V8 must be able to compile the path of a command in a daemon whose objects have changed their shapes.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../harness/ports';

test('no compilation is aborted again and again after RESTORE of compressed strings', async () => {
  const port = freePort();
  const args = [
    '--trace-opt',
    'dist/bin/cache-server.js',
    '--port',
    String(port),
    '--save',
    '',
    '--loglevel',
    'nothing',
  ];
  const server = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void server.kill('SIGKILL'));
  let trace = '';
  server.stdout.on('data', (text) => (trace += text));
  const client = new Redis(port, { maxRetriesPerRequest: null }).on('error', () => undefined);
  await client.set('text', 'x'.repeat(100));
  const payload = await client.dumpBuffer('text');
  const commands = Array.from({ length: 1000 }, (_, i) => ['restore', `key:${i}`, 0, payload, 'REPLACE']);
  for (let round = 0; round < 100; round++) await client.pipeline(commands).exec();
  client.disconnect();
  server.kill();
  await once(server, 'close');
  expect(trace).toMatch(/completed optimizing.*RESTORE/);
  expect(trace.split('Maps became deprecated').length).toBeLessThan(20);
});
