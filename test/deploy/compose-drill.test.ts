/**
 * The commands of deploy/compose.yaml as processes. A service gets a loopback address for its name and a folder for its
 * volume, and sees only the secrets that it lists.
 */
import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { build, connectTo, Daemon, endAll, hasProgram, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { insist } from '../harness/until';

interface Service {
  readonly entrypoint: string;
  readonly command?: string;
  readonly mem_limit?: string;
  readonly environment: Readonly<Record<string, string>>;
  readonly volumes: readonly string[];
  readonly secrets: readonly string[];
  readonly healthcheck: { readonly test: readonly string[] };
}

const FILE = join(ROOT, 'deploy/compose.yaml');
const run = promisify(execFile);
const { services } = parse(readFileSync(FILE, 'utf8'), { merge: true }) as { services: Record<string, Service> };
const names = Object.keys(services);
const hostOf = (name: string): string => `127.0.43.${1 + names.indexOf(name)}`;
const replacements = new Map(names.map((name) => [name, hostOf(name)]));
const local = (text: string): string => text.replace(/[\w-]+/g, (word) => replacements.get(word) ?? word);

beforeAll(async () => {
  build();
  const free = new Set<number>();
  const ports = ['6379', '6390', '16390', '9121'];
  while (free.size < ports.length) free.add(freePort());
  [...free].forEach((port, i) => replacements.set(ports[i], String(port)));
});
afterAll(endAll);

function start(name: string, folder: string): Daemon {
  const { entrypoint, command = '', mem_limit: limit, secrets } = services[name];
  mkdirSync(folder, { recursive: true });
  for (const secret of secrets) writeFileSync(join(folder, secret), `the-${secret}\n`);
  const [program, ...words] = local(`${entrypoint} ${command}`).replaceAll('/run/secrets/', '').trim().split(' ');
  words.push('--bind', hostOf(name), '--metrics-bind', hostOf(name));
  if (limit !== undefined) words.push('--memory-limit', `${limit}b`);
  return new Daemon(`dist/bin/${program}.js`, words, folder);
}

async function up(folder: string): Promise<Daemon[]> {
  const daemons = names.map((name) => start(name, join(folder, name)));
  await Promise.all(daemons.map((daemon) => daemon.says(/Ready to accept/)));
  for (const name of names) {
    const words = services[name].healthcheck.test
      .slice(2)
      .map((word) => local(word).replace('127.0.0.1', hostOf(name)));
    await insist(`${name} is healthy`, () => run(process.execPath, words));
  }
  return daemons;
}

/** On a busy machine a lease may end at any time, so the command is repeated. */
function expectReply(command: string[], expected: string): Promise<true> {
  return insist(`${command[0]} returns ${expected}`, async () => {
    const client = await connectTo({ host: hostOf('proxy'), port: Number(local('6379')) });
    try {
      await client.command('AUTH', 'the-password');
      return String(await client.command(...command)) === expected;
    } finally {
      await client.close();
    }
  });
}

/** Does what `docker compose exec proxy slotcache …` does. The root is read-only, so TMPDIR must be the volume. */
async function inProxy(folder: string, ...words: string[]): Promise<string> {
  const { environment, volumes } = services['proxy'];
  const cwd = join(folder, 'proxy');
  expect(volumes).toContain(`proxy:${environment['TMPDIR']}`);
  const variables = Object.entries(environment).map(([name, value]) => [
    name,
    local(value).replace('/run/secrets', cwd),
  ]);
  const env = { ...Object.fromEntries(variables), TMPDIR: cwd };
  return (await run(process.execPath, [join(ROOT, 'dist/bin/slotcache.js'), ...words], { cwd, env })).stdout;
}

test.skipIf(!hasProgram('docker-compose'))('Compose accepts the file', async () => {
  const { stdout } = await run('docker-compose', ['--file', FILE, 'config', '--services']);
  expect(stdout.trim().split('\n').sort()).toEqual([...names].sort());
});

test.skipIf(process.platform !== 'linux')(
  'the cluster forms, and has its keys after down and up, and after the undo of a flush',
  { timeout: 300_000 },
  async () => {
    const folder = makeFolder();
    const keys = Array.from({ length: 20 }, (_, i) => `key${i}`);
    const daemons = await up(folder);
    await expectReply(['MSET', ...keys.flatMap((key) => [key, key])], 'OK');
    await expectReply(['CONFIG', 'GET', 'maxmemory'], `maxmemory,${257 * 2 ** 20}`);
    for (const kind of ['proxy', 'server', 'config'])
      await Promise.all(daemons.filter((_, i) => names[i].startsWith(kind)).map((daemon) => daemon.kill('SIGTERM')));
    await up(folder);
    await expectReply(['MGET', ...keys], keys.join());

    await expectReply(['FLUSHALL'], 'OK');
    let at = '';
    await insist('the flush is an event', async () => {
      at = /backups restore --at (\S+)/.exec(await inProxy(folder, 'events'))?.[1] ?? '';
      return at !== '';
    });
    await inProxy(folder, 'backups', 'restore', '--at', at, '--yes');
    await expectReply(['MGET', ...keys], keys.join());
  },
);
