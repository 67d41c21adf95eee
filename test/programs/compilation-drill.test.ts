/**
 * V8 must be able to compile the path of a command in a daemon whose objects have changed their shapes.
 */
import { readFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { Child } from '../harness/child';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { until } from '../harness/until';

test('no compilation is aborted again and again after RESTORE of compressed strings', async () => {
  const port = freePort();
  const flags = ['--port', String(port), '--save', '', '--loglevel', 'nothing'];
  // V8 drops the lines of its trace that do not fit into a pipe whose reader lags.
  const path = join(makeFolder(), 'trace');
  await using file = await open(path, 'w');
  const trace = (): string => readFileSync(path, 'utf8');
  const server = new Child([process.execPath, '--trace-opt', 'dist/bin/cache-server.js', ...flags], {
    stdio: ['pipe', file.fd],
  });
  onTestFinished(() => server.end());
  const client = new Redis(port, { maxRetriesPerRequest: null }).on('error', () => undefined);
  await client.set('text', 'x'.repeat(100));
  const payload = await client.dumpBuffer('text');
  const commands = Array.from({ length: 1000 }, (_, i) => ['restore', `key:${i}`, 0, payload, 'REPLACE']);
  // If the dispatcher saw only one command, V8 might inline it there, and never compile it under its own name.
  commands.push(['get', 'text'], ['ttl', 'text']);
  for (let round = 0; round < 100; round++) await client.pipeline(commands).exec();
  // The compiler has a thread of its own, which may lag on a loaded machine. Its result is installed only while code runs.
  await until('RESTORE is optimised', async () => {
    await client.pipeline(commands).exec();
    return /completed optimizing.*RESTORE/.test(trace());
  });
  client.disconnect();
  await server.kill('SIGTERM');
  expect(trace().split('Maps became deprecated').length).toBeLessThan(20);
});
