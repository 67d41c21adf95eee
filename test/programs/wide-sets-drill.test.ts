/** Set algebra with very many keys, in a cache-server with a small heap. */
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { encodeCommand } from '../../src/resp';
import { build, endAll, startServer } from '../harness/daemon';
import { freePort } from '../harness/ports';

beforeAll(build);
afterEach(endAll);

test.each([20_000, 200_000])('%i keys give the result of the three different ones among them', async (width) => {
  const port = freePort();
  vi.stubEnv('NODE_OPTIONS', '--max-old-space-size=64');
  await startServer(port, '--save', '').finally(() => vi.unstubAllEnvs());
  const ask = (words: readonly (string | number)[]): Promise<string> => {
    const socket = connect(port, '127.0.0.1');
    socket.write(Buffer.concat([encodeCommand(words), encodeCommand(['QUIT'])]));
    return text(socket);
  };
  for (const line of ['SADD a 1 2 3 4', 'SADD b 2 3 5', 'SADD S 3 6', 'ZADD Z 7 3 8 6']) await ask(line.split(' '));
  for (const type of ['S', 'Z']) {
    for (const name of ['UNION', 'INTER', 'DIFF', 'UNIONSTORE to', 'INTERSTORE to', 'DIFFSTORE to', 'INTERCARD']) {
      const call = (count: number): Promise<string> => {
        const keys = ['a', ...Array<string>(count - 2).fill('b'), type];
        const counted = type === 'Z' || name === 'INTERCARD' ? [count] : [];
        const options = /^Z(?:UNION|INTER)$/.test(type + name)
          ? ['WEIGHTS', ...keys.map((key) => key.charCodeAt(0)), 'AGGREGATE', 'MAX', 'WITHSCORES']
          : [];
        return ask([...(type + name).split(' '), ...counted, ...keys, ...options]);
      };
      const expected = await call(3);
      expect(expected).toMatch(/^[*:][1-9]/);
      expect(await call(width), type + name).toBe(expected);
    }
  }
});
