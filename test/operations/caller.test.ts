import { expect, onTestFinished, test } from 'vitest';
import { realTimers } from '../../src/base';
import { Caller } from '../../src/operations';
import { startServer } from '../../src/public';
import { freePort } from '../harness/ports';

test('calls that fail together go on to the same next server', async () => {
  const server = await startServer();
  onTestFinished(() => server.stop());
  const servers = [freePort(), server.port, freePort()].map((port) => ({
    name: `${port}`,
    host: '127.0.0.1',
    port,
    password: '',
  }));
  const caller = new Caller({ timers: realTimers, servers, timeoutMs: 30_000, asksOnce: true });
  const words = ['a', 'b', 'c'];
  expect(await Promise.all(words.map((word) => caller.control.send(['ECHO', word], 'always')))).toEqual(words);
  caller.close();
});
