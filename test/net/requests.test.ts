import { expect, test } from 'vitest';
import { DecodedRequests } from '../../src/net';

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
