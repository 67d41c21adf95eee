import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { realTimers } from '../../src/base';
import { fetchText, httpRequest, keepAliveAgent } from '../../src/net';

const server = createServer((request, response) => {
  if (request.url === '/echo') request.pipe(response);
  if (request.url === '/port') response.end(String(request.socket.remotePort));
  if (request.url === '/moved') response.writeHead(302, { location: '/port' }).end();
  if (request.url === '/endless') response.write('more');
});
const at = (path: string): URL => new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`);

beforeAll(async () => void (await once(server.listen(0, '127.0.0.1'), 'listening')));
afterAll(() => server.close().closeAllConnections());

test('an answer is returned as it came', async () => {
  expect(await httpRequest(at('/echo'), { method: 'POST', body: '\ufeffä' })).toMatchObject({ body: '\ufeffä' });
  expect(await httpRequest(at('/moved'))).toMatchObject({ status: 302, headers: { location: '/port' } });
});

test('time and size are limited', async () => {
  await expect(httpRequest(at('/silent'), { timeout: 10 })).rejects.toThrow('no answer in time');
  await expect(httpRequest(at('/endless'), { bytesMax: 3 })).rejects.toThrow('the answer is too long');
  expect(await httpRequest(at('/endless'), { bytesMax: 0 })).toMatchObject({ status: 200, body: '' });
});

test('fetchText takes only a whole answer with status 200', async () => {
  expect(await fetchText(realTimers, at('/port'), 60_000)).toMatch(/^\d+$/);
  expect(await fetchText(realTimers, at('/moved'), 60_000)).toBeNull();
  expect(await fetchText(realTimers, at('/endless'), 50)).toBeNull();
});

test('an agent keeps the connection', async () => {
  const agent = await keepAliveAgent(at('/'));
  const { body } = await httpRequest(at('/port'), { agent });
  expect(await httpRequest(at('/port'), { agent })).toMatchObject({ body });
  agent.destroy();
});
