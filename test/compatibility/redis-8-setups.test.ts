/**
 * What the files and scripts of a Redis 8 mention. The expected values are those of Redis 8.8.0.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { connect } from 'slotcache';
import { startServer } from 'slotcache/testing';
import { build, Daemon, endAll, runServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { TextClient } from '../net/text-client';

afterEach(endAll);

test.each([
  ['ACL SETUSER app on +@all -@array -@CUCKOO +@search -ft.dropindex; ACL DRYRUN app PING; ACL CAT topk', '+OK +OK *0'],
  ['ACL SETUSER app -@serach', 'Unknown command or category'],
  ['CONFIG SET repl-rdb-channel no hz 11 lazyexpire-nested-arbitrary-keys yes; CONFIG GET hz', '+OK *2 hz 11'],
  ['CONFIG SET import-mode yes', 'Unknown option'],
  ['DELEX nokey IFEQ', 'wrong number'],
  ['SET gone 1 PXAT 5; INFO stats', 'expired_keys:1 expired_keys_active:0'],
  ['CONFIG SET slowlog-log-slower-than 0; SLOWLOG RESET; INFO stats', /slowlog_commands_count:[12] /],
  ['INFO', /used_memory_peak_time:\d{10} .* rdb_saves_consecutive_failures:0 /],
])('%s', async (commands, expected) => {
  await using server = await startServer();
  expect(await new TextClient(server.port).ask(`${commands}; ECHO the-end`, 'the-end')).toMatch(expected);
});

test('keys count as expired if they are restored too late, and as actively expired if nobody has asked for them', async () => {
  await using server = await startServer({ data: { a: 1, hash: { a: 1, b: 2 } } });
  const client = await connect(server.url, { binary: true });
  server.command('RESTORE', 'late', 5, (await client.command('DUMP', 'a')) as Buffer, 'ABSTTL');
  await client.pipeline([
    ['PEXPIRE', 'a', 1],
    ['HPEXPIRE', 'hash', 1, 'FIELDS', 1, 'a'],
  ]);
  await expect
    .poll(() => server.command('INFO', 'stats'))
    .toMatch(/subkeys_active:1\s+expired_keys:2\s+expired_keys_active:1\s/);
});

test('rename-command applies to clients and scripts, and files do not depend on it', async () => {
  build();
  const [folder, port] = [makeFolder(), freePort()];
  const path = join(folder, 'redis.conf');
  const start = async (lines: string) => {
    await endAll();
    writeFileSync(path, lines);
    const flags = `--port ${port} --bind 127.0.0.1 --appendonly yes`.split(' ');
    await new Daemon('dist/bin/cache-server.js', [path, ...flags], folder).says(/Ready to accept/);
    return new TextClient(port);
  };
  const client = await start(
    `\uFEFFrename-command FLUSHALL ""\r\nRENAME-COMMAND flushdb ''\r\nrename-command incr Up\r\n`,
  );
  const script = (name: string) => `EVAL "return redis.call('${name}', 'a')" 0`;
  expect(await client.ask(`UP a; ${script('up')}; MULTI; up a; EXEC; CONFIG REWRITE`, ':3 +OK')).toContain(':1 :2');
  for (const line of ['FLUSHALL', 'flushdb', 'INCR a', script('INCR')])
    expect(await client.ask(line, 'ERR')).toMatch(/unknown/i);
  expect(await (await start(readFileSync(path, 'utf8'))).ask('FLUSHALL; UP a', ':4')).toContain('unknown');
  await (await start('')).ask('INCR a', ':5');
  const managed = await runServer([
    '--port',
    '0',
    '--rename-command',
    'CONFIG',
    '',
    '--config-servers',
    `127.0.0.1:${port}`,
  ]);
  expect([managed.code, managed.stdout + managed.stderr]).toEqual([1, expect.stringContaining('needs CONFIG')]);
});
