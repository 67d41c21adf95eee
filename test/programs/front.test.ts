/**
 * The verbs of the program `slotcache`, at a real cluster.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ENDLESS_MINUTES } from '../../src/base';
import { eventSentence } from '../../src/parts/documents';
import { effectiveSettings } from '../../src/programs/ctl/effective-settings';
import { runProgram } from '../../src/programs/ctl/program';
import { build, connectTo, Daemon, endAll, ROOT } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { FakeConfigServer, LATER } from './fake-config-server';

const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };

beforeAll(async () => {
  build();
  const args = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]);
  await new Daemon('dist/bin/slotcache.js', ['--configs', '1', ...args], ROOT).says(/Ctrl-C/);
  const client = await connectTo(ports.proxy);
  await client.command('MSET', 'user:1', 'x'.repeat(100_000), 'user:2', 'y', 'small', 'z');
  await client.close();
});
afterAll(endAll);

async function run(line: string, port = ports.config) {
  const printed = { out: '', err: '' };
  const terminal = { out: (text: string) => (printed.out += text), err: (text: string) => (printed.err += text) };
  return { code: await runProgram(['--servers', `127.0.0.1:${port}`, ...line.split(' ')], terminal), ...printed };
}

async function outputOf(...args: string[]): Promise<string> {
  const program = new Daemon('dist/bin/slotcache.js', args, ROOT);
  await program.ended;
  return program.stdout;
}

test('the help fits one screen, each of its verbs has a help, and the full help has the others', async () => {
  const help = await outputOf('--help');
  const lines = help.trimEnd().split('\n');
  expect([lines.length <= 30, lines.filter(({ length }) => length > 80)]).toEqual([true, []]);
  for (const [verb] of help.matchAll(/(?<=^ {2})[a-z]+/gm)) expect(await outputOf(verb, '--help')).toMatch(/^Usage: /);
  expect(await run('statsu')).toMatchObject({ code: 2, err: expect.stringMatching(/mean status.*Usage/s) });
  const all = await outputOf('help', '--all');
  expect(all).toMatch(/^ {2}node .*^ {2}failover .*^ {2}clusters /ms);
  expect(all).not.toMatch(/^ {2}dumps /m);
});

test('cachectl is the same program', async () => {
  for (const words of [
    ['--help'],
    ['help', '--all'],
    ['backups', 'restore', '--help'],
    ['--servers', `127.0.0.1:${ports.config}`, 'events'],
  ]) {
    const program = new Daemon('dist/bin/cachectl.js', words, ROOT);
    await program.ended;
    expect(program.stdout.replace('Usage: cachectl', 'Usage: slotcache').replace(/\s+/g, ' ')).toBe(
      (await outputOf(...words)).replace(/\s+/g, ' '),
    );
  }
});

test('the status begins with health, memory, load and backup, and its JSON has all that the config servers give', async () => {
  expect(await outputOf('--servers', `127.0.0.1:${ports.config}`, 'status')).toMatch(
    /^verdict +\w+\nmemory +.* used for 3 keys.*\nload +\d+ requests.*\ngroups +2, of which 2 serve\nbackup +not known here(.|\n)*127\.0\.0\.1/,
  );
  const [status, raw] = await Promise.all([run('status --json'), run('raw STATUS --json')]);
  expect(Object.keys(JSON.parse(status.out))).toEqual([...Object.keys(JSON.parse(raw.out)), 'overview']);
  expect((await run('status --wide')).out).toMatch(/^leader +1$/m);
});

test('a setting has its effective value and its source, and no secret is listed', async () => {
  expect(await run('settings get maxmemory-policy')).toEqual({
    code: 0,
    out: 'noeviction\n',
    err: 'of the data nodes; source: default\n',
  });
  await run('settings set maxmemory-policy allkeys-lru');
  const node = await connectTo(ports.server);
  await node.command('CONFIG', 'SET', 'timeout', 777);
  await node.close();
  const { out } = await run('settings');
  expect(out).toMatch(/^maxmemory-policy +allkeys-lru +data nodes +settings set/m);
  expect(out).toMatch(new RegExp(`^timeout +777 +data nodes +the daemon +127.0.0.1:${ports.server}$`, 'm'));
  for (const name of ['requirepass', 'masterauth', 'config-password', 'server-password', 'tls-key-file-pass', 'none'])
    expect((await run(`settings get ${name}`)).code).toBe(1);
  expect([
    (await run('settings unset MAXMEMORY-POLICY')).code,
    (await run('settings unset maxmemory-policy')).code,
  ]).toEqual([0, 1]);
  // `configs recover --settings` reads this text.
  expect((await run('settings get')).out).toMatch(/^down-after-ms +\d+$/m);
});

test.each([
  ['backup-every', 0, '6h', 'flags of the machines'],
  ['backup-every', 90, '90m', 'settings set'],
  ['backup-every', ENDLESS_MINUTES, 'never', 'settings set'],
  ['backup-keep', 2160, '36h', 'settings set'],
  ['backup-keep', 43_200, '30d', 'settings set'],
])('%s of %i minutes is shown as %s', async (name, minutes, value, source) => {
  const control = { read: async () => ({ [name]: minutes }) };
  const login = { servers: [], password: '', schedule: { 'backup-every': '6h', 'backup-keep': '7d' } };
  expect(await effectiveSettings(control as never, login, name)).toMatchObject([{ value, source }]);
});

test('the largest keys are found, and a backup is made and restored under one word', async () => {
  expect((await run('keys largest --top 1')).out).toMatch(/Largest keys\n.*\n +user:1 .*\n\nPrefixes\n.*\n +user:/);
  const file = join(makeFolder(), 'cache.dump');
  expect(await run(`backups create ${file}`)).toMatchObject({ code: 0, err: expect.stringContaining('3 keys') });
  expect(await run(`backups restore ${file}`)).toMatchObject({ code: 1, err: expect.stringContaining('--replace') });
  expect((await run(`backups restore ${file} --flush`)).out).toBe('restored 3 keys\n');
  expect((await run('backups')).err).toContain('--backup-destination');
});

test('each event is a sentence, and keeps its words in JSON', async () => {
  await run('groups switch 1');
  await run('shape --groups 1');
  const events = JSON.parse((await run('events 1000 --json')).out) as { text: string }[];
  expect(events.map(({ text }) => text).filter((text) => eventSentence(text) === text)).toEqual([]);
  expect((await run('events 1000')).out).toMatch(/UTC {2}127\.0\.0\.1:\d+ is the new master of group 1\. \(/);
  expect(JSON.stringify(events)).toContain('FAILOVER END 1');
});

test.each([
  ['GROUP MEMBER 1 a:7001 OUT-OF-SYNC FILES yes QUORUM 0', 'a:7001 of group 1 is not in sync.'],
  ['GROUP ADD 2 b 7002 ZONE z ROLE replica ENGINE slotcache', 'b:7002 was added to group 2 as its replica.'],
  [
    'GROUP JOIN 1 a:1 ROLE master, GROUP JOIN 1 b:1 ROLE replica',
    'a:1 joined group 1 as its master. b:1 joined group 1 as its replica.',
  ],
  [
    'FAILOVER BEGIN 3 automatic TO b:1 (a:1 is down (refused))',
    'Group 3 began to replace its master: a:1 is down (refused).',
  ],
  ['USER SET $1\u001b[2J', 'The user $1\\x1b[2J was created or changed.'],
  [`SET backup-every ${ENDLESS_MINUTES}`, 'Scheduled backups were turned off.'],
  [`SET backup-keep ${ENDLESS_MINUTES}`, 'Backups are now kept for ever.'],
  ['OF A NEWER VERSION', 'OF A NEWER VERSION'],
])('the event %s', (text, sentence) => expect(eventSentence(text)).toBe(sentence));

test('a verb that waits says for what', async () => {
  const silent = new FakeConfigServer(() => LATER);
  const port = freePort();
  await silent.start(port);
  const { code, err } = await run('groups list --timeout 3', port).finally(() => silent.stop());
  expect([code, err.split('\n')[0]]).toEqual([3, `waiting for 127.0.0.1:${port} to answer GROUP`]);
});

test('trace refuses a text without a place in the package', async () => {
  const file = join(makeFolder(), 'log');
  writeFileSync(file, 'Error\n    at main (/app/dist/index.js:1:1)\n');
  expect((await run(`trace ${file}`)).code).toBe(1);
});
