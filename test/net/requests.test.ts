import { expect, test } from 'vitest';
import { DecodedRequests } from '../../src/net';
import { connect, startServer } from '../../src/public';

test('each request is answered once and in order, and no reply passes after a handler has closed', () => {
  const seen: unknown[] = [];
  const requests = new DecodedRequests(({ values }) => seen.push(values));
  for (let i = 0; i < 4; i++) {
    requests.append(['PING'], (answer) => {
      seen.push(answer);
      if (i >= 2) requests.close();
    });
  }
  for (const text of ['+on', 'e\r\n>1\r\n+push\r\n-ERR two\r\n:3\r\n:4\r\n', '>1\r\n+late\r\n'])
    requests.received(Buffer.from(text), 0, text.length);
  expect(seen).toMatchObject(['one', ['push'], { code: 'REPLY', message: 'ERR two' }, 3, { code: 'CLOSED' }]);
});

test.each([2, 3] as const)('subscriptions shift no replies in RESP%i', async (protocol) => {
  await using server = await startServer();
  const address = `127.0.0.1:${server.port}`;
  const pushes: unknown[] = [];
  const client = await connect(address, { protocol, push: ({ values }) => pushes.push(values) });
  await client.command('RPUSH', 'list', 'message', 'a', 'b');
  expect(await client.command('subscribe', 'a', 'b')).toEqual(['subscribe', 'b', 2]);
  await (await connect(address)).command('PUBLISH', 'a', 'hello');
  const lines = ['SUBSCRIBE', 'SSUBSCRIBE s', 'SUNSUBSCRIBE', 'UNSUBSCRIBE', 'LRANGE list 0 -1', 'ECHO two'];
  expect(await client.pipeline(lines.map((line) => line.split(' ')))).toMatchObject([
    { code: 'REPLY' },
    ['ssubscribe', 's', 1],
    ['sunsubscribe', 's', 0],
    ['unsubscribe', expect.any(String), 1],
    ['message', 'a', 'b'],
    'two',
  ]);
  expect(pushes).toContainEqual(['message', 'a', 'hello']);
});
