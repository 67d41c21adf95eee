/**
 * `npm start`: the table that it prints, the loss of a master, and the end of all processes, however `npm start` ends.
 */
import { execSync } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Client } from '../../src/net';
import { build, connectTo, Daemon, endAll, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { insist } from '../harness/until';

beforeAll(build);
afterEach(endAll);

function isAlive(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch {
    return false;
  }
}

async function choosePorts(): Promise<{ proxy: number; config: number; args: string[] }> {
  const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };
  return { ...ports, args: Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]) };
}

const SMALL = ['--configs', '1', '--groups', '1', '--replicas', '0'];

/** Resolves when something listens on the port, or when nothing does any more. */
async function waitForListener(port: number, isExpected: boolean): Promise<void> {
  const isListening = (): Promise<boolean> =>
    connectTo(port).then(
      (client) => client.close().then(() => true),
      () => false,
    );
  await expect.poll(isListening).toBe(isExpected);
}

/** Repeats a write until it succeeds. While a master is missing, writes to its slots are refused or fail. */
async function writeAtLast(client: Client, key: string, value: string): Promise<void> {
  await insist('a write succeeds', async () => (await client.command('SET', key, value)) === 'OK');
}

test('starts a cluster, prints its addresses, survives the loss of a master, and leaves no process behind', async () => {
  const { args } = await choosePorts();
  const cluster = new Daemon('scripts/run.mjs', ['start', ...args], ROOT);
  await cluster.says(/Ctrl-C stops everything/);

  const rows = [...cluster.stdout.matchAll(/^ {2}(\S.*?) {2,}127\.0\.0\.1:(\d+) +(\d+) +([abc])(?: +(.*))?$/gm)];
  const [names, listening, processes, zones, notes] = [1, 2, 3, 4, 5].map((column) => rows.map((row) => row[column]));
  const groups = ['group 1 master', 'group 1 replica', 'group 2 master', 'group 2 replica'];
  expect(names).toEqual(['proxy', 'config 1', 'config 2', 'config 3', ...groups, 'spare']);
  expect(zones).toEqual(['a', 'a', 'b', 'c', 'a', 'b', 'b', 'c', 'c']);
  expect([notes[4], notes[6]]).toEqual(['slots 0–511', 'slots 512–1023']);
  expect(notes.slice(1, 4).filter((note) => note?.startsWith('leader'))).toHaveLength(1);
  expect(cluster.stdout).toContain(`redis-cli -p ${listening[0]} SET greeting hello`);
  expect(processes.map(Number).every(isAlive)).toBe(true);

  const client = await connectTo(Number(listening[0]));
  for (let i = 0; i < 100; i++) expect(await client.command('SET', `key:${i}`, i)).toBe('OK');
  for (let i = 0; i < 100; i++) expect(await client.command('GET', `key:${i}`)).toBe(String(i));
  const sizes = await Promise.all([listening[4], listening[6]].map(sizeOf));
  expect(sizes[0] + sizes[1]).toBe(100);
  expect(Math.min(...sizes)).toBeGreaterThan(0);

  process.kill(Number(processes[4]), 'SIGKILL');
  await cluster.says(new RegExp(`\\(127\\.0\\.0\\.1:${listening[4]}\\) ended: SIGKILL; it restarts`));
  for (let i = 0; i < 100; i++) await writeAtLast(client, `key:${i}`, `after ${i}`);
  for (let i = 0; i < 100; i++) expect(await client.command('GET', `key:${i}`)).toBe(`after ${i}`);
  expect(await sizeOf(listening[5])).toBe(sizes[0]);
  // The events of the config servers are printed too.
  await cluster.says(new RegExp(`127\\.0\\.0\\.1:${listening[5]} .*\\(by `));
  await client.close();

  const [, scaleOut] = /^ {2}redis-benchmark .* & (.*)$/m.exec(cluster.stdout)!;
  const run = (line: string): string => execSync(line, { cwd: ROOT, encoding: 'utf8', stdio: 'pipe' });
  expect(scaleOut).toMatch(/ shape --groups 3$/);
  expect(run(`${scaleOut} 2>&1`)).toMatch(/6 of 6 moves done.*done: groups 3/s);

  // The manual of 0.5.0 makes a group of the spare server.
  for (const verb of ['groups create 4', `groups add 4 127.0.0.1:${listening[8]}`, 'rebalance --yes'])
    run(scaleOut.replace('shape --groups 3', verb));
  expect(await sizeOf(listening[8])).toBeGreaterThan(0);

  const ending = await cluster.kill('SIGINT');
  expect(ending).toMatchObject({ code: 0, signal: null });
  expect(processes.map(Number).filter(isAlive)).toEqual([]);
});

async function sizeOf(port: string): Promise<number> {
  const server = await connectTo(Number(port));
  const size = Number(await server.command('DBSIZE'));
  await server.close();
  return size;
}

test('names the program on a port that is in use, and leaves no process behind after kill -9', async () => {
  const { proxy, args } = await choosePorts();
  const other = createServer().listen(proxy, '127.0.0.1');
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const cluster = new Daemon('scripts/run.mjs', ['start', ...SMALL, ...args], ROOT);
  await cluster.says(/Ctrl-C stops everything/);
  const [before, table] = cluster.stdout.split('listens on');
  expect(before).toMatch(new RegExp(`port ${proxy} is in use: .*\\(process ${process.pid}\\)`));
  const processes = Array.from(table.matchAll(/127\.0\.0\.1:\d+ +(\d+)/g), ([, pid]) => Number(pid));
  expect(processes.map(isAlive)).toEqual([true, true, true, true]);
  await cluster.kill('SIGKILL');
  await expect.poll(() => processes.filter(isAlive)).toEqual([]);
});

test('a daemon that cannot start ends, although its pipe to the parent is open', async () => {
  const port = freePort();
  const other = createServer().listen(port, '127.0.0.1');
  const directory = makeFolder();
  const folder = mkdtempSync(join(directory, 'config-'));
  await once(other, 'listening');
  const program = ['--import', './dist/bin/cluster/end-with-parent.js', 'dist/bin/cache-config.js'];
  const daemon = spawn(process.execPath, [...program, '--port', String(port), '--dir', folder], { cwd: ROOT });
  onTestFinished(() => {
    daemon.kill('SIGKILL');
    other.close();
  });
  await expect.poll(() => daemon.exitCode).toBe(1);
});

test('ends during its start on Ctrl-C, also if that comes twice', async () => {
  const { config, args } = await choosePorts();
  const cluster = new Daemon('scripts/run.mjs', ['start', ...SMALL, ...args], ROOT);
  await waitForListener(config, true);
  cluster.child.kill('SIGINT');
  expect(await cluster.kill('SIGINT')).toMatchObject({ code: 0 });
  expect(cluster.stderr).toBe('');
  await waitForListener(config, false);
});

test('ends after kill -9 of npm', async () => {
  const { config, args } = await choosePorts();
  const npm = spawn('npm', ['start', '--', ...SMALL, ...args], { cwd: ROOT, stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void npm.kill('SIGKILL'));
  npm.stdout.resume();
  await waitForListener(config, true);
  npm.kill('SIGKILL');
  // The pipe closes when the last process that can write to it has ended.
  await once(npm, 'close');
  await waitForListener(config, false);
});
