/**
 * `daemonize` and `pidfile`, as start scripts use them, and relative paths in settings.
 */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { nodeFlags } from '../../src/programs/daemon/node-flags';
import { build, connectTo, Daemon, endAll, runServer, startServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';

let folder: string;
let port: number;
const pidFile = (): string => join(folder, 'data', 'run.pid');
const runningPid = (): number => Number(readFileSync(pidFile(), 'latin1'));

beforeAll(build);
beforeEach(async () => {
  folder = makeFolder();
  mkdirSync(join(folder, 'data'));
  port = freePort();
});
afterEach(async () => {
  if (existsSync(pidFile())) process.kill(runningPid(), 'SIGKILL');
  await endAll();
});

function writeConfig(...lines: string[]): string {
  const file = join(folder, 'redis.conf');
  writeFileSync(file, [`port ${port}`, 'bind 127.0.0.1', 'dir ./data', ...lines, ''].join('\n'));
  return file;
}

test('daemonize: the started process ends when clients can connect; files are relative to dir', async () => {
  writeConfig('daemonize yes', 'pidfile run.pid', 'logfile server.log');
  expect(await runServer(['redis.conf'], folder)).toEqual({ code: 0, stdout: '', stderr: '' });
  const pid = runningPid();
  const client = await connectTo(port);
  expect(await client.command('INFO', 'server')).toContain(`process_id:${pid}\r\n`);
  expect(await client.command('CONFIG', 'GET', 'logfile')).toEqual(['logfile', 'server.log']);
  await expect(client.command('SHUTDOWN', 'NOSAVE')).rejects.toMatchObject({ code: 'CLOSED' });
  await expect.poll(() => existsSync(pidFile())).toBe(false);
  expect(readFileSync(join(folder, 'data', 'server.log'), 'utf8')).toMatch(/Ready to accept[^]*bye bye/);
});

test.skipIf(process.platform !== 'linux')('daemonize passes the flags of Node for this machine', async () => {
  await runServer([writeConfig('daemonize yes', 'pidfile run.pid')], folder);
  const words = readFileSync(`/proc/${runningPid()}/cmdline`, 'utf8').split('\0');
  expect(words.filter((word) => word.startsWith('--'))).toEqual(nodeFlags());
});

test('daemonize with settings from standard input', async () => {
  const text = `port ${port}\ndir ${folder}/data\ndaemonize yes\npidfile run.pid\n`;
  expect((await runServer(['-'], folder, text)).code).toBe(0);
  const client = await connectTo(port);
  expect(await client.command('PING')).toBe('PONG');
  await client.close();
});

test('daemonize: a failure is reported, with exit code 1, and does not take the pidfile of another server', async () => {
  const server = await startServer(port, '--dir', join(folder, 'data'), '--pidfile', 'run.pid');
  const { code, stderr } = await runServer([writeConfig('save ""', 'daemonize yes', 'pidfile run.pid')], folder);
  expect(code).toBe(1);
  expect(stderr).toMatch(new RegExp(`Failed listening on port ${port}, aborting: .*EADDRINUSE`));
  expect(runningPid()).toBe(server.pid);
  await server.kill('SIGTERM');
  expect(existsSync(pidFile())).toBe(false);
});

test('a pidfile that cannot be written is a warning', async () => {
  const server = await startServer(port, '--pidfile', join(folder, 'none', 'run.pid'));
  expect(server.stdout).toContain('# Failed to write PID file: No such file or directory');
});

test('a relative log file is in dir, also if the server is started from /', async () => {
  const data = join(folder, 'data');
  const args = ['--port', String(port), '--dir', data, '--logfile', 'server.log', '--pidfile', 'run.pid'];
  const server = new Daemon('dist/bin/cache-server.js', args, '/');
  await expect.poll(() => existsSync(pidFile()), { timeout: 30_000 }).toBe(true);
  await server.kill('SIGTERM');
  expect(readFileSync(join(data, 'server.log'), 'utf8')).toMatch(/is starting[^]*bye bye/);
});
