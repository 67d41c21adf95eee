/**
 * cachectl: the commands that it sends to config servers (fakes, here), how often, what it shows, and its exit
 * codes. Only tests that need it start a process.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, writeFileSync } from 'node:fs';
import { CONTROL_WORDS, type ControlVerb } from '../../src/platform/api';
import { runProgram } from '../../src/programs/ctl/program';
import { readPasswords } from '../../src/programs/ctl/terminal';
import type { Usage } from '../../src/programs/ctl/verb';
import { VERBS } from '../../src/programs/ctl/verbs';
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { realWorld, silentLog } from '../../src/base';
import { ConfigNode, configSettings, ConfigState } from '../../src/public/config';
import { perform } from '../../src/nodes/config/api/commands';
import { encodeCommand } from '../../src/resp';
import { build, connectTo, Daemon, endAll, startServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { until } from '../harness/until';
import { StoredNode } from '../nodes/server/persistence/stored-node';
import { DROP, FakeConfigServer, LATER, type FakeConnection, type Script } from './fake-config-server';

const started: FakeConfigServer[] = [];
let ports: number[];

beforeAll(build);
beforeEach(async () => {
  ports = [freePort(), freePort()];
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((server) => server.stop()));
  await endAll();
});

async function serve(which: number, script: Script): Promise<FakeConfigServer> {
  const server = new FakeConfigServer(script);
  started.push(server);
  await server.start(ports[which]);
  return server;
}

function servers(): string[] {
  return ['--servers', ports.map((port) => `127.0.0.1:${port}`).join()];
}

/** Runs cachectl as a process. */
function cachectl(...args: string[]): Daemon {
  return new Daemon('dist/bin/cachectl.js', [...servers(), ...args]);
}

/** Runs cachectl to its end, in this process. */
async function run(...args: string[]): Promise<{ code: number; stdout: string; stderr: string }> {
  let stdout = '';
  let stderr = '';
  const code = await runProgram([...servers(), ...args], {
    out: (text) => (stdout += text),
    err: (text) => (stderr += text),
  });
  return { code, stdout, stderr };
}

test('dump --keep ends with code 5 at a sharp drop, and keeps the dump before it', async () => {
  const folder = makeFolder();
  await startServer(ports[0]);
  const client = await connectTo(ports[0]);
  const dump = async (): Promise<number> => {
    const words = ['backups', 'create', `${folder}/cache`, '--keep', '1', '--standalone', `127.0.0.1:${ports[0]}`];
    // Two dumps of one second would have the same name.
    const second = Math.floor(Date.now() / 1000);
    await until(() => Math.floor(Date.now() / 1000) > second);
    return (await run(...words)).code;
  };
  await client.command('SET', 'key', randomBytes(10_000));
  expect(await dump()).toBe(0);
  await client.command('FLUSHALL');
  await client.close();
  expect(await dump()).toBe(5);
  expect(readdirSync(folder).filter((name) => name.endsWith('.dump'))).toHaveLength(2);
});

test('a dump sets aside a much larger file of its name', async () => {
  const folder = makeFolder();
  await startServer(ports[0]);
  const client = await connectTo(ports[0]);
  const standalone = ['--standalone', `127.0.0.1:${ports[0]}`];
  await client.command('SET', 'key', randomBytes(10_000));
  for (const _ of [1, 2]) await run('backups', 'create', `${folder}/cache.dump`, ...standalone);
  await client.command('FLUSHALL');
  const { code, stderr } = await run('backups', 'create', `${folder}/cache.dump`, ...standalone);
  expect([code, readdirSync(folder).length]).toEqual([0, 2]);
  await run('backups', 'restore', /kept as (\S+)/.exec(stderr)![1], ...standalone);
  expect(await client.command('STRLEN', 'key')).toBe(10_000);
  await client.close();
});

test('restore loads the folder of a data node, and lost writes', async () => {
  const [dir, other] = [makeFolder(), makeFolder()];
  const former = await StoredNode.start({ dir, appendonly: 'yes' });
  for (const line of ['SET gone 1', 'SAVE', 'DEL gone', 'SELECT 3', 'SET counter 5']) await former.say(line);
  await former.stop();
  await startServer(ports[0]);
  const client = await connectTo(ports[0]);
  const restore = (...words: string[]) => run('backups', 'restore', ...words, '--standalone', `127.0.0.1:${ports[0]}`);
  const replay = (lines: string[], ...words: string[]) => {
    writeFileSync(`${other}/lost-2.aof`, Buffer.concat(lines.map((line) => encodeCommand(line.split(' ')))));
    return restore(`${other}/lost-2.aof`, ...words);
  };
  expect((await restore(other)).stderr).toContain('has neither dump.rdb nor appendonlydir');
  expect((await restore(dir)).stdout).toBe('restored 1 keys\n');
  const empty = await StoredNode.start({ dir: makeFolder() });
  await empty.say('SAVE');
  expect((await restore('--flush', empty.node.persistence.savePath)).stderr).toContain('this backup has no keys');
  await empty.stop();
  expect((await restore('--flush', dir)).stdout).toBe('restored 1 keys\n');
  const writes = ['SELECT 3', ...Array<string>(2500).fill('INCR counter')];
  expect((await replay(writes)).stderr).toContain('--replace adds those that are missing');
  expect((await replay([...writes, 'FLUSHDB'], '--replace')).stderr).toContain('has a FLUSHDB');
  const keys = async (): Promise<string[]> => ((await client.command('KEYS', '*')) as string[]).sort();
  await client.command('SELECT', 3);
  // The counter has a write already, and the job may have been pushed again and taken.
  const repeated = ['INCR counter', 'SET counter 1', 'RPUSH jobs 1', 'HSET user a 1', 'HINCRBY user b 1'];
  const joined = ['MSET first 1 second 1', 'MULTI', 'SET second 2', 'DEL counter', 'EXEC'];
  const missing = ['SET new 1', 'MULTI', 'SADD set 1', 'SELECT 0', 'SET counter 7', 'EXEC', 'SET other 1'];
  const partly = await replay(['SELECT 3', ...repeated, ...joined, ...missing], '--replace');
  expect([partly.stdout, partly.stderr]).toEqual(['ran 4 commands\n', expect.stringContaining('8 more were left out')]);
  expect([await keys(), await client.command('GET', 'counter')]).toEqual([['counter', 'new', 'set'], '5']);
  const unacknowledged = ['PING unacknowledged', 'SELECT 3', 'SET deleted 1', 'INCR counter'];
  expect((await replay(unacknowledged, '--replace')).stderr).toContain('no client was told');
  expect(await keys()).not.toContain('deleted');
  expect((await replay(unacknowledged, '--replace', '--force')).stdout).toBe('ran 1 commands\n');
  await client.command('FLUSHALL');
  expect((await replay([...unacknowledged, ...writes, 'LPUSH counter x'])).stderr).toContain('first LPUSH: WRONGTYPE');
  expect(await client.command('GET', 'counter')).toBe('2501');
  await client.close();
});

test('mistakes on the command line get the right form, and no password is repeated', async () => {
  expect((await run('users', 'set', 'app', 'on', '-@admin')).stderr).toContain('rules come after --');
  const { code, stderr } = await run('--servers', 'redis://app:S3CRET@127.0.0.1', 'status');
  expect([code, stderr.includes('S3CRET'), stderr.includes('host:port')]).toEqual([2, false, true]);
});

describe('the output', () => {
  const groups = [
    {
      id: 1,
      state: 'serving',
      slots: 512,
      'changed-at-ms': 1_795_000_000_000,
      members: [{ id: 'a:1', role: 'master', zone: '' }],
    },
    { id: 22, state: 'switching', slots: 0, 'changed-at-ms': 0, members: [] },
  ];

  test('is a table for a list of maps', async () => {
    await serve(0, () => groups);
    expect(await run('groups', 'list')).toEqual({
      code: 0,
      stdout: [
        'ID  STATE      SLOTS  CHANGED-AT-MS             MEMBERS',
        '1   serving    512    2026-11-18T11:06:40.000Z  a:1 master',
        '22  switching  0      0                         -',
        '',
      ].join('\n'),
      stderr: '',
    });
  });

  test('is lines and sections for a map', async () => {
    await serve(0, () => ({ leader: 1, term: 7, reason: null, groups, empty: [] }));
    const { stdout } = await run('shape');
    expect(stdout.split('\n').slice(0, 7)).toEqual([
      'leader  1',
      'term    7',
      'reason  -',
      'empty   -',
      '',
      'groups',
      '  ID  STATE      SLOTS  CHANGED-AT-MS             MEMBERS',
    ]);
  });

  test('is JSON with --json, before or after the verb', async () => {
    await serve(0, () => groups);
    expect(JSON.parse((await run('--json', 'groups', 'list')).stdout)).toEqual(groups);
    expect((await run('groups', 'list', '--json')).stdout).toBe(`${JSON.stringify(groups)}\n`);
  });

  test('is the value alone for a single setting', async () => {
    await serve(0, () => ({ 'down-after-ms': 1000, 'lease-ms': 800 }));
    expect((await run('settings', 'get', 'lease-ms')).stdout).toBe('800\n');
  });
});

describe('the command sent', () => {
  test.each([
    ['groups add 1 [::1]:7001 --zone a --force', 'GROUP ADD 1 ::1 7001 ZONE a FORCE'],
    ['groups add 1 host:7001 --no-check --role replica', 'GROUP ADD 1 host 7001 ROLE replica NOCHECK'],
    ['groups add 1 127.0.0.1 7001', 'GROUP ADD 1 127.0.0.1 7001'],
    ['groups add 1 ::1 7001 --zone a', 'GROUP ADD 1 ::1 7001 ZONE a'],
    ['groups remove 1 host 7001', 'GROUP REMOVE 1 host:7001'],
    ['groups switch --to host 7001 1', 'GROUP SWITCH 1 TO host:7001'],
    ['configs add 4 d 16390 [::1] 6390', 'CONFIG ADD 4 d:16390 [::1]:6390'],
    ['slots spread 1 2 3', 'SLOTS SPREAD 1 2 3'],
    ['slots assign 0-511 1 --force', 'SLOTS ASSIGN 0-511 1 FORCE'],
    ['failover pause', 'FAILOVER PAUSE'],
    ['failover resume 3', 'FAILOVER RESUME 3'],
    ['settings set lease-ms 500', 'SET lease-ms 500'],
    ['configs remove 3', 'CONFIG REMOVE 3'],
  ])('by %s is a change with a request id', async (line, words) => {
    const server = await serve(0, () => 17);
    expect(await run(...line.split(' '))).toEqual({ code: 0, stdout: 'done: version 17\n', stderr: '' });
    expect(server.asked).toEqual([['ONCE', expect.stringMatching(/^[0-9a-f-]{36}$/), ...words.split(' ')]]);
  });

  const sending: Usage[] = VERBS.filter(
    ({ name }) => name in CONTROL_WORDS && !['clients', 'console', 'tenants', 'raw'].includes(name),
  );

  test.each(sending)('by $name is one that config servers know', ({ syntax: takes = '', name: verb }) => {
    const address = 'host:7001';
    const samples: Readonly<Record<string, string>> = {
      address,
      'peer-address': address,
      nodes: address,
      range: '0-511',
      name: 'lease-ms',
    };
    const args = Array.from(takes.matchAll(/[<[]([a-z-]+)/g), ([, name]) => samples[name] ?? '1');
    const options = { zone: 'a', role: 'replica', engine: 'redis', force: true, check: false, to: address };
    for (const given of [{}, options]) {
      const reply = perform(ConfigState.empty, CONTROL_WORDS[verb as ControlVerb](args, given));
      if (reply.kind === 'error') expect(reply.text).not.toMatch(/unknown command|syntax error/);
    }
  });

  test.each([
    ['groups', 'GROUP LIST'],
    ['slots', 'SLOTS LIST'],
    ['nodes', 'NODE LIST'],
    ['nodes list', 'NODE LIST'],
    ['proxies', 'PROXY LIST'],
    ['failover', 'FAILOVER LIST'],
    ['configs', 'CONFIG LIST'],
  ])('by %s asks for a list', async (line, words) => {
    const server = await serve(0, () => []);
    expect(await run(...line.split(' '), '--json')).toEqual({ code: 0, stdout: '[]\n', stderr: '' });
    expect(server.asked).toEqual([words.split(' ')]);
  });

  test('by settings get asks for them, and leaves out those that are gone', async () => {
    const server = await serve(0, () => ({ 'lease-ms': 800, 'strict-slots': 0 }));
    expect(JSON.parse((await run('settings', 'get', '--json')).stdout)).toEqual({ 'lease-ms': 800 });
    expect(server.asked).toEqual([['SETTINGS']]);
  });

  test('by raw is unchanged', async () => {
    const server = await serve(0, () => [1, null, 'x']);
    expect((await run('raw', '--', 'some', '--words', '')).stdout).toBe('1\n-\nx\n');
    expect(server.asked).toEqual([['some', '--words', '']]);
  });
});

describe('if a config server', () => {
  test('is down, the next one is tried', async () => {
    await serve(1, () => 'fine');
    expect(await run('view')).toEqual({ code: 0, stdout: 'fine\n', stderr: '' });
  });

  test('is lost or cannot decide, a change is sent again with the same request id', async () => {
    const first = await serve(0, () => DROP);
    let isFirst = true;
    const second = await serve(1, () => {
      if (!isFirst) return 5;
      isFirst = false;
      return new Error('NOQUORUM there is no leader');
    });
    expect(await run('groups', 'create', '1')).toEqual({ code: 0, stdout: 'done: version 5\n', stderr: '' });
    const names = new Set([...first.asked, ...second.asked].map((words) => words.slice(0, 2).join(' ')));
    expect([names.size, second.asked.length]).toEqual([1, 2]);
  });

  test('knows no leader, and the other is down, status says so of each and names the ways on', async () => {
    await serve(0, () => new Error('NOQUORUM no leader is known; nothing was done'));
    const { code, stderr } = await run('--timeout', '1', 'status');
    expect(code).toBe(3);
    expect(stderr).toMatch(/no leader is known.*ECONNREFUSED.*Start them.*empty directories/s);
  });

  test('is lost, a command without a request id is not sent again', async () => {
    await serve(0, () => DROP);
    const second = await serve(1, () => 'fine');
    const { code, stderr } = await run('raw', 'GROUP', 'CREATE', '1');
    expect([code, second.asked]).toEqual([1, []]);
    expect(stderr).toContain('the outcome is unknown');
  });

  test('never replies, the outcome of a change is reported as unknown', async () => {
    await serve(0, () => LATER);
    const { code, stderr } = await run('groups', 'create', '1', '--timeout', '0.2');
    expect([code, stderr.split('\n')[0]]).toEqual([1, 'slotcache: the outcome is unknown:']);
  });

  test('refuses, its error is shown', async () => {
    await serve(0, () => new Error('EXISTS group 1 exists'));
    expect(await run('groups', 'create', '1')).toEqual({
      code: 1,
      stdout: '',
      stderr: 'slotcache: EXISTS group 1 exists\n',
    });
  });

  test('cannot be reached, and no other can, the error names each of them', async () => {
    const { code, stderr } = await run('status', '--timeout', '1');
    expect(code).toBe(3);
    for (const port of ports) expect(stderr).toContain(`127.0.0.1:${port}: connect ECONNREFUSED`);
  });
});

test('an object has the operation help', async () => {
  expect(await run('groups', 'help', 'add')).toMatchObject({ code: 0, stdout: expect.stringContaining('--zone') });
});

test.each([
  [[]],
  [['group', 'list']],
  [['groups', 'lst']],
  [['groups', 'add', '1']],
  [['groups', 'add', '1', 'a:1', 'b:2']],
  [['configs', 'add', '4', 'd', '16390']],
  [['status', '--servers', 'a b']],
  [['status', '--tls']],
  [['dump']],
  [['restore', 'file']],
  [['server']],
])('wrong usage ends with exit code 2: %s', async (args) => {
  const { code, stdout, stderr } = await run(...args);
  expect([code, stdout]).toEqual([2, '']);
  expect(stderr).not.toBe('');
});

test('addresses and a password may come from files of Windows', async () => {
  const server = await serve(1, () => 17);
  const list = `\uFEFF127.0.0.1:${ports[0]}\r\n127.0.0.1:${ports[1]}\r\n`;
  const { code, stderr } = await run('--servers', list, '--password', '\uFEFFsecret\r', 'slots', 'spread', '1');
  expect([code, stderr]).toEqual([0, '']);
  expect(server.asked.at(-1)).toEqual(['ONCE', expect.any(String), 'SLOTS', 'SPREAD', '1']);
});

test.each(['>secret\r', '>\uFEFFsecret', '>\uFFFD\uFFFDsecret'])(
  'the argument %j is refused with its cause',
  async (rule) => {
    const server = await serve(0, () => 17);
    const { code, stderr } = await run('users', 'set', 'app', '--', rule);
    expect([code, stderr, server.asked]).toEqual([
      2,
      expect.stringContaining('byte-order mark or a carriage return'),
      [],
    ]);
  },
);

describe('a file of passwords', () => {
  function read(bytes: Buffer): string[] {
    const path = `${makeFolder()}/passwords`;
    writeFileSync(path, bytes);
    return readPasswords(path);
  }

  test.each(['utf8', 'utf16le'] as const)('has one in each line, in %s', (encoding) =>
    expect(read(Buffer.from('\uFEFFgrün 上\r\n two \nthree', encoding))).toEqual(['grün 上', ' two ', 'three']),
  );

  test('is refused in an unknown code page', () => expect(() => read(Buffer.from('grün', 'latin1'))).toThrow('UTF-8'));
});

describe('a verb for the backups of the platform without the word clusters', () => {
  afterEach(() => void vi.unstubAllEnvs());

  test.each([
    '',
    'list',
    'create orders',
    'create orders --yes',
    'restore 7 copy',
    'restore 7 copy --groups 1',
    'delete 7',
    'status',
    'export 7',
  ])('is refused with the right form, and asks nobody: backups %s', async (line) => {
    const server = await serve(0, () => 17);
    vi.stubEnv('CACHECTL_SERVERS', servers()[1]);
    vi.stubEnv('CACHECTL_TOKEN', 't');
    let printed = '';
    const print = (text: string) => void (printed += text);
    const code = await runProgram(`backups ${line}`.trim().split(' '), { out: print, err: print });
    expect([code, printed, server.asked]).toEqual([2, expect.stringContaining('slotcache clusters backups'), []]);
  });

  test('is that of the cluster if --servers names one, whatever the variables name', async () => {
    const server = await serve(0, () => 17);
    vi.stubEnv('CACHECTL_TOKEN', 't');
    vi.stubEnv('CACHECTL_CLUSTER', 'other');
    expect((await run('backups', 'list')).stderr).toContain('--backup-destination');
    expect([(await run('groups', 'create', '1')).code, server.asked.length]).toEqual([0, 1]);
  });
});

test('--follow continues after the loss of a config server, and shows each event once', async () => {
  const event = (version: number) => ({ version, 'at-ms': 1, by: 'a', text: `change ${version}` });
  let subscriber: FakeConnection | null = null;
  const script =
    (answer: ReturnType<Script>, ...history: number[]): Script =>
    (words, connection) => {
      if (words[0] === 'PING') return 'PONG';
      if (words[1] !== 'SUBSCRIBE') return history.map(event);
      subscriber = connection;
      return answer;
    };
  // A server may reply to a subscription (the first one here) or only push events (the second).
  let first = script('OK', 2, 1);
  await serve(0, (words, connection) => first(words, connection));
  const second = await serve(1, script(LATER, 5, 4, 3, 2, 1));
  const daemon = cachectl('events', '--follow', '--json');
  await daemon.says(/change 2/);
  subscriber!.push(['event', event(3)]);
  await daemon.says(/change 3/);
  // A server that is going down may still accept a connection.
  first = () => DROP;
  subscriber!.connection.destroy();
  await daemon.says(/change 5/);
  subscriber!.push(['event', event(5)]);
  subscriber!.push(['event', event(6)]);
  await daemon.says(/change 6/);
  expect(daemon.stdout.match(/\d(?=\})|(?<=change )\d/g)).toEqual(['1', '2', '3', '4', '5', '6']);
  expect(second.asked.filter((words) => words[1] === 'SUBSCRIBE')).toHaveLength(1);
  await daemon.kill('SIGTERM');
});

test('a long change shows its progress on standard error', async () => {
  let phase = 'waiting for offsets';
  let asking: FakeConnection | null = null;
  await serve(0, (words, connection) => {
    if (words[0] === 'FAILOVER') return [{ group: 1, phase }];
    asking = connection;
    return LATER;
  });
  const daemon = cachectl('groups', 'switch', '1');
  await daemon.says(/waiting for offsets/);
  phase = 'promoting';
  await daemon.says(/promoting/);
  asking!.say({ 'new-master': 'b:2' });
  expect(await daemon.ended).toMatchObject({ code: 0 });
  expect(daemon.stdout).toBe('new-master  b:2\n');
  expect(daemon.stderr).toMatch(/^GROUP {2}PHASE\n1 {6}waiting for offsets\nGROUP {2}PHASE\n1 {6}promoting\n$/);
});

test('the process writes all of its output before it ends with the exit code', async () => {
  const text = 'x'.repeat(200_000);
  await serve(0, ([word]) => (word === 'VIEW' ? text : new Error('NOGROUP there is no group 1')));
  const [view, refused] = [cachectl('view'), cachectl('groups', 'delete', '1')];
  expect([(await view.ended).code, view.stdout.length]).toEqual([0, text.length + 1]);
  expect([(await refused.ended).code, refused.stderr]).toEqual([1, 'cachectl: NOGROUP there is no group 1\n']);
});

test('completion scripts contain the tree of commands', async () => {
  const { stdout } = await run('completion', 'bash');
  expect(stdout).toContain("'groups add') words='--zone --role --engine --force --no-check --servers");
  expect((await run('completion', 'zsh')).stdout).toContain('#compdef slotcache');
  expect((await run('completion', 'fish')).stdout).toContain(
    'complete -c slotcache -n \'__slotcache_at "groups"\' -a switch',
  );
});

test('works with a real config server, from the first group to the last event', async () => {
  const folder = makeFolder();
  const settings = configSettings();
  settings.assign({ port: ports[0], bind: ['127.0.0.1'], dir: folder });
  const node = new ConfigNode(realWorld({ log: silentLog }), settings);
  await node.start();
  try {
    expect(await run('groups', 'create', '1')).toMatchObject({ code: 0, stderr: '' });
    expect(await run('groups', 'add', '1', '127.0.0.1:7001', '--zone', 'a', '--no-check')).toMatchObject({ code: 0 });
    expect(await run('slots', 'spread', '1')).toMatchObject({ code: 0 });
    expect(await run('settings', 'set', 'down-after-ms', '5000')).toMatchObject({ code: 0 });
    expect((await run('settings', 'get', 'down-after-ms')).stdout.trim()).toBe('5000');
    expect(JSON.parse((await run('slots', 'list', '--json')).stdout)).toEqual([{ from: 0, to: 1023, group: 1 }]);
    const [group] = JSON.parse((await run('groups', 'list', '--json')).stdout) as unknown[];
    expect(group).toMatchObject({ id: 1, slots: 1024, members: [{ id: '127.0.0.1:7001', role: 'master', zone: 'a' }] });
    const status = JSON.parse((await run('status', '--json')).stdout) as unknown;
    expect(status).toMatchObject({ leader: 1, voters: [1], groups: 1, members: 1, slots: 1024 });
    expect(await run('groups', 'delete', '1')).toMatchObject({ code: 1, stderr: expect.stringContaining('slots') });
    expect((await run('events', '--json')).stdout).toContain('SLOTS SPREAD 1');
  } finally {
    await node.stop();
  }
});

describe('databases', () => {
  test('are listed with the examples of their uses', async () => {
    const uses = [{ use: 'command', example: 'RENAME a b' }];
    await serve(0, () => [{ database: 0, mode: 'spread', group: null, keys: 1200, uses, 'may-divide': 'no' }]);
    expect((await run('databases')).stdout).toMatch(/0 +spread +- +1,200 +command\ndatabase 0, command: RENAME a b\n$/);
  });

  test('move to the named group after they have become whole elsewhere, and a refusal lists its choices', async () => {
    const refusal = new Error('REFUSED no. Choose: (1) this; (2) that');
    await serve(0, (words) =>
      words.join(' ').endsWith('DATABASES MOVE 1 2') ? refusal : { database: 1, mode: 'whole', group: 1 },
    );
    expect(await run('databases', 'set', '1', 'whole', '--group', '2')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/whole, in group 1; moving.*no\.\nChoose:\n {2}\(1\) this\n {2}\(2\) that\n$/s),
    });
  });
});
