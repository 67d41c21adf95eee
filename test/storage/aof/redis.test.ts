/**
 * Compatibility with Redis: redis-check-aof accepts our files, redis-server loads them, and we load what it
 * appends.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { AofDirectory } from '../../../src/storage/aof/directory';
import { AofWriter } from '../../../src/storage/aof/writer';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { makeFolder } from '../../harness/folder';
import { RedisProcess } from '../../harness/redis';
import { beginRewrite, finishRewrite, load, resp } from './files';

describe.skipIf(oracleVersion === null)('with a real Redis', () => {
  const { files, log } = realWorld();
  let folder = '';
  let server: RedisProcess | null = null;

  beforeEach(() => {
    folder = makeFolder();
  });

  afterEach(() => stop());

  const newDirectory = (): AofDirectory =>
    new AofDirectory(files, { directory: folder, dirname: 'appendonlydir', filename: 'appendonly.aof', log });

  function put(path: string, lines: readonly string[]): void {
    const writer = new AofWriter(files.append(path));
    for (const line of lines) writer.write(resp(line), 0, resp(line).length, 1_700_000_000);
    writer.sync();
    writer.close();
  }

  /** Starts a redis-server on our files. Returns a function that sends commands to it. */
  async function start(): Promise<(line: string) => Promise<string>> {
    server = await RedisProcess.start(['--appendonly', 'yes'], { directory: folder });
    const { port } = server;
    return (line) =>
      new Promise((resolve, reject) => {
        const socket = createConnection(port, '127.0.0.1', () => socket.write(resp(line)));
        socket.once('error', reject).once('data', (reply) => {
          socket.destroy();
          resolve(reply.toString());
        });
      });
  }

  async function stop(): Promise<void> {
    await server?.end('SIGTERM');
    server = null;
  }

  test('our set is valid, and both servers can load and continue it', async () => {
    const directory = newDirectory();
    expect(directory.open()).toBe(false);
    const first = directory.startIncrement();
    put(first, ['SELECT 0', 'SET a 1', 'MULTI', 'INCR a', 'INCR a', 'EXEC']);
    const { base, increment } = beginRewrite(directory);
    put(base, ['SELECT 0', 'SET a 3']);
    finishRewrite(directory, false);
    put(increment, ['SELECT 0', 'INCR a', 'SET b #CRC:']);
    const manifest = join(folder, 'appendonlydir', 'appendonly.aof.manifest');
    const check = spawnSync('redis-check-aof', [manifest], { encoding: 'utf8' });
    expect(check.stdout).toContain('All AOF files and manifest are valid');

    const ask = await start();
    expect(await ask('GET a')).toBe('$1\r\n4\r\n');
    expect(await ask('GET b')).toBe('$5\r\n#CRC:\r\n');
    expect(await ask('INCR a')).toBe(':5\r\n');
    await stop();

    const again = newDirectory();
    expect(again.open()).toBe(true);
    const last = again.parts.at(-1)?.path ?? '';
    const appended = load(readFileSync(last), { mayBeCut: false });
    expect(appended).toMatchObject({ refusal: null, endsWithBatch: false });
    expect(appended.commands).toEqual(['SELECT 0', 'INCR a', 'SET b #CRC:', 'SELECT 0', 'INCR a']);
    put(last, ['INCR a']);
    expect(await (await start())('GET a')).toBe('$1\r\n6\r\n');
  });

  test('a set without files counts as empty', async () => {
    const directory = newDirectory();
    directory.open();
    beginRewrite(directory, true);
    directory.abandonRewrite();
    expect(await (await start())('DBSIZE')).toBe(':0\r\n');
  });

  test('its own set can be loaded and rewritten by us', async () => {
    let ask = await start();
    for (const line of ['SET a 1', 'RPUSH l x y', 'BGREWRITEAOF']) await ask(line);
    await stop();
    const directory = newDirectory();
    expect(directory.open()).toBe(true);
    expect(directory.parts[0]).toMatchObject({ kind: 'base', isRdb: true });
    const { base, increment } = beginRewrite(directory);
    put(base, ['SELECT 0', 'SET a 2']);
    finishRewrite(directory, false);
    put(increment, ['SELECT 0', 'INCR a']);
    ask = await start();
    expect(await ask('GET a')).toBe('$1\r\n3\r\n');
    expect(await ask('EXISTS l')).toBe(':0\r\n');
  });

  test('an old single file is adopted as Redis does it', () => {
    writeFileSync(join(folder, 'appendonly.aof'), resp('SET a 1'));
    const directory = newDirectory();
    expect(directory.open()).toBe(true);
    const manifest = join(folder, 'appendonlydir', 'appendonly.aof.manifest');
    expect(readFileSync(manifest, 'utf8')).toContain('file appendonly.aof seq 1 type b\n');
    expect(spawnSync('redis-check-aof', [manifest], { encoding: 'utf8' }).stdout).toContain('valid');
    expect(load(readFileSync(directory.parts[0].path)).commands).toEqual(['SET a 1']);
  });
});
