/**
 * redis-cli as a replica of our server. `--rdb` writes a file that Redis' own tool and server accept.
 * `--replica` prints the stream.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Child } from '../../harness/child';
import { build, hasProgram, ROOT } from '../../harness/daemon';
import { datasetCommands, signatureOf, writeAll } from '../../drill/dataset';
import { Folder } from '../../harness/folder';
import { Member } from '../../drill/member';
import { ourTarget } from '../../drill/server-process';
import { AS_ORACLE } from '../../compatibility/oracle/oracle-stage';
import { rounds } from '../../rounds';
import { startRedisIn } from '../../nodes/server/persistence/real-redis';

const run = promisify(execFile);

describe.skipIf(!hasProgram('redis-cli') || !hasProgram('redis-server'))('redis-cli', () => {
  let folder: Folder;
  let master: Member;

  beforeAll(build);
  beforeEach(async () => {
    folder = new Folder();
    master = await Member.start(
      'master',
      ourTarget(join(ROOT, 'dist/bin/cache-server.js')),
      folder.at('master'),
      AS_ORACLE,
    );
    await writeAll(master.client, datasetCommands(1, 0));
  });
  afterEach(async () => {
    await master.end('SIGKILL');
    folder.dispose();
  });

  const syncs = [
    ['without a file on the master', 'yes'],
    ['from a file', 'no'],
  ];
  test.each(rounds(syncs.slice(0, 1), syncs))('--rdb, %s', async (_, isDiskless) => {
    await master.client.command('CONFIG', 'SET', 'repl-diskless-sync', isDiskless);
    const file = folder.at('dump.rdb');
    await run('redis-cli', ['-p', String(master.port), '--rdb', file]);
    expect((await run('redis-check-rdb', [file])).stdout).toContain('RDB looks OK');
    const redis = await startRedisIn(folder.path);
    expect(await signatureOf(redis.client)).toBe(await signatureOf(master.client));
  });

  test('--replica', async () => {
    const cli = new Child(['redis-cli', '-p', String(master.port), '--replica']);
    await master.until('replication', ({ slave0 }) => slave0?.includes('state=online') === true);
    await master.client.command('SELECT', 3);
    await master.client.command('SET', 'greeting', 'hello', 'EX', '100');
    await master.client.command('SELECT', 2);
    await master.client.command('SET', 'end', '1');
    await cli.says(/"end","1"/);
    // redis-cli skips the first SELECT, also with a redis-server.
    expect(cli.stdout).toMatch(/"SET","greeting","hello","PXAT","\d+"\n"SELECT","2"\n"SET","end","1"/);
    await cli.end();
  });
});
