/**
 * Users of a cache-server: their files, and their limits on every path to a command.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { build, connectTo, Daemon, endAll, runServer, startServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';

const APP = 'user app on >secret ~app:* +@all';
const folder = makeFolder();
const file = join(folder, 'users');

beforeAll(build);
afterEach(endAll);

async function start(users: string | Buffer) {
  const port = freePort();
  writeFileSync(file, users);
  await startServer(port, '--aclfile', file, '--repl-diskless-sync-delay', '0');
  const app = await connectTo(port);
  await app.command('AUTH', 'app', 'secret');
  return { port, app, admin: await connectTo(port) };
}

test.each(['utf8', 'utf16le'] as const)('an aclfile may be %s with a byte-order mark and CRLF', async (encoding) => {
  const { app } = await start(Buffer.from(`\ufeff${APP}\r\n\r\n`, encoding));
  expect(await app.command('SET', 'app:a', '1')).toBe('OK');
  await expect(app.command('SET', 'other', '1')).rejects.toThrow('NOPERM');
});

test('a wrong rule changes no user, and prevents the start', async () => {
  const { admin, app } = await start(APP);
  writeFileSync(file, 'user app on ~* +nonsense\n');
  await expect(admin.command('ACL', 'LOAD')).rejects.toThrow('Unknown command');
  await expect(app.command('GET', 'other')).rejects.toThrow('NOPERM');
  expect((await runServer(['--port', `${freePort()}`, '--aclfile', file])).code).toBe(1);
});

test('scripts, SORT, transactions and blocked commands keep to the rules', async () => {
  const { admin, app } = await start(APP);
  await expect(app.command('EVAL', "redis.call('SET', 'other', 1)", 0)).rejects.toThrow('ACL failure');
  await expect(app.command('SORT', 'app:a', 'GET', 'other*')).rejects.toThrow('denied');
  await app.command('MULTI');
  await app.command('SET', 'app:a', '1');
  await admin.command('ACL', 'SETUSER', 'app', '-set');
  await app.command('EXEC');
  expect(await admin.command('DBSIZE')).toBe(0);

  const popped = app.command('BLPOP', 'app:list', 0).catch((error: Error) => error.message);
  await expect
    .poll(async () => (await admin.command('INFO')) as string)
    .toSatisfy((info) => info.includes('blocked_clients:1'));
  await admin.command('ACL', 'SETUSER', 'app', 'resetkeys');
  await admin.command('RPUSH', 'app:list', 'x');
  expect(await popped).toContain('NOPERM');
});

test('CONFIG REWRITE keeps changed users', async () => {
  const port = freePort();
  writeFileSync(file, `port ${port}\n${APP}\n`);
  const launch = () =>
    new Daemon('dist/bin/cache-server.js', [file], folder).says(/Ready to accept/).then(() => connectTo(port));
  const before = await launch();
  await before.command('ACL', 'SETUSER', 'app', '-del', '(%R~logs:* +get)');
  await before.command('CONFIG', 'REWRITE');
  const users = await before.command('ACL', 'LIST');
  await endAll();
  expect(await (await launch()).command('ACL', 'LIST')).toEqual(users);
});

test('a replica needs only the documented rules', async () => {
  const { app, port } = await start(`${APP}\nuser default off\nuser copy on >pw +ping +replconf +psync`);
  await startServer(freePort(), '--replicaof', '127.0.0.1', `${port}`, '--masteruser', 'copy', '--masterauth', 'pw');
  await app.command('SET', 'app:a', '1');
  expect(await app.command('WAIT', 1, 20_000)).toBe(1);
});
