/**
 * A gateway starts, connects and stops as other servers in Node do.
 */
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect, startGateway, startServer } from 'slotcache';
import { makeFolder } from '../../../harness/folder';
import { freePort } from '../../../harness/ports';
import { Authority } from '../../../net/authority';
import { gatewayWith, latch } from './setup';

test.each(['before', 'after'])('stop() answers a command whose middleware waits %s next()', async (when) => {
  const [entered, ready] = [latch(), latch()];
  const { client, gateway, server } = await gatewayWith([
    async ({ name }, next) => {
      if (name !== 'INCR') return next();
      const reply = when === 'after' ? await next() : null;
      entered.open();
      await ready;
      return reply ?? next();
    },
  ]);
  const blocked = (await connect(gateway.url)).command('BLPOP', 'list', 0);
  await expect.poll(() => server.command('INFO', 'clients')).toContain('blocked_clients:1');
  const replies = Promise.all([1, 2].map(() => client.command('INCR', 'a').catch(({ code }) => code as string)));
  await entered;
  const stopped = Promise.all([gateway.stop(), gateway.stop()]);
  expect(await blocked).toBeNull();
  await expect(connect(gateway.url)).rejects.toThrow('cannot connect');
  ready.open();
  await stopped;
  // A command that had not begun is either answered or has not run.
  expect(String(await replies)).toBe(server.command('GET', 'a') === '1' ? '1,CLOSED' : '1,2');
});

test.each(['before', 'after'])('no waiting command runs for a client that leaves %s stop()', async (when) => {
  const [entered, ready] = [latch(), latch()];
  const { gateway, server, text } = await gatewayWith([
    async (_, next) => {
      const reply = await next();
      entered.open();
      await ready;
      return reply;
    },
  ]);
  const { socket } = text();
  socket.write('INCR a\r\n'.repeat(2));
  await entered;
  const session = [...gateway.node.sessions.values()].at(-1)!;
  if (when === 'after') session.closeWhenAnswered();
  socket.resetAndDestroy();
  await expect.poll(() => session.phase).toBe(when === 'after' ? 'closed' : 'gone');
  if (when === 'before') session.closeWhenAnswered();
  ready.open();
  await expect.poll(() => session.phase).toBe('closed');
  expect(server.command('GET', 'a')).toBe('1');
});

test('rediss:// checks the name, and clients learn why a server cannot be used', async () => {
  const authority = new Authority(makeFolder(), 'authority');
  const { cert, key } = authority.issue('server', '', 2, 'subjectAltName=DNS:localhost');
  const tls = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-auth-clients': 'no' } as const;
  const trust = { 'tls-ca-cert-file': authority.cert };
  const port = freePort();
  await using server = await startServer({ ...tls, 'tls-port': port, requirepass: 'right' });
  const replyAt = async (login: string, settings: object) => {
    await using gateway = await startGateway({
      servers: [`rediss://:${login}:${port}`],
      settings: { 'hold-timeout': 500, ...settings },
    });
    return await (await connect(gateway.url)).command('SET', 'a', 1).catch(String);
  };
  expect(await replyAt('right@localhost', trust)).toBe('OK');
  expect(await replyAt('right@127.0.0.1', trust)).toContain('certificate is for another name');
  expect(await replyAt('right@localhost', {})).toContain('does not trust');
  expect(await replyAt('wrong@localhost', trust)).toContain('refuses the password');
  await using secure = await startGateway({ servers: [server.url], settings: { ...tls, 'tls-port': freePort() } });
  expect(secure.url).toMatch(/^rediss:/);
});

test('a list in a setting is several lines', async () => {
  const { gateway } = await gatewayWith([], { user: ['ada on >a +@all', 'bob on >b +@all'] });
  expect(await (await connect(`redis://bob:b@127.0.0.1:${gateway.port}`)).command('ACL', 'USERS')).toEqual([
    'ada',
    'bob',
    'default',
  ]);
});

test('a gateway refuses each setting of a process by its name', async () => {
  const { server } = await gatewayWith([]);
  const refused = { loglevel: 'debug', 'metrics-port': 9121, logfile: 'a.log', 'memory-limit': '1gb', workers: 2 };
  for (const [name, value] of Object.entries(refused))
    await expect(startGateway({ servers: [server.url], settings: { [name]: value } })).rejects.toThrow(
      `has no setting '${name}'`,
    );
});

test('a gateway warns once of trusted scripts', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
  onTestFinished(() => warn.mockRestore());
  const { client } = await gatewayWith([(_, next) => next()], { 'trust-scripts': true });
  expect(await client.command('SET', 'a', 1)).toBe('OK');
  const named = warn.mock.calls.map(([message]) => /'([\w-]+)/.exec(String(message))![1]);
  expect(named).toEqual(['trust-scripts']);
});
