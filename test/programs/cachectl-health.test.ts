/**
 * What cachectl says about the health of a cluster, and how it fits a terminal. The config server is a fake.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { LEVEL } from '../../src/nodes/config/state/levels';
import { runProgram } from '../../src/programs/ctl/program';
import { freePort } from '../harness/ports';
import { FakeConfigServer, type Script } from './fake-config-server';

let server: FakeConfigServer | null = null;
afterEach(() => server?.stop());

const TERMINAL = { redraw: () => undefined };

async function run(script: Script, line: string, terminal = {}) {
  const port = freePort();
  await server?.stop();
  server = new FakeConfigServer(script);
  await server.start(port);
  let [stdout, stderr] = ['', ''];
  const code = await runProgram(['--servers', `127.0.0.1:${port}`, ...line.split(' ')], {
    out: (text) => (stdout += text),
    err: (text) => (stderr += text),
    ...terminal,
  });
  return { code, stdout, stderr };
}

/** A cluster without masters and machines. */
const withStatus =
  (status: object): Script =>
  ([name]) =>
    name === 'STATUS'
      ? { level: LEVEL, 'level-waits-for': [], problems: [], ...status }
      : name === 'DUALWRITE'
        ? { mode: 'off' }
        : [];
const widthOf = (text: string): number => Math.max(...text.split('\n').map(({ length }) => length));
const DOWN = {
  severity: 'critical',
  group: 1,
  id: 'a:1',
  role: 'master',
  health: 'down',
  problem: 'It is gone.',
  remedy: 'Start it.',
};

test.each([
  [LEVEL - 1, [], [expect.stringMatching(/^config server 2 has an older version/)]],
  [LEVEL - 1, ['config server 3 does not answer'], ['config server 3 does not answer']],
  [LEVEL, [], []],
])('at level %i with the obstacles %j, status says what the level waits for', async (level, obstacles, shown) => {
  const status = withStatus({ verdict: 'healthy', leader: 2, level, 'level-waits-for': obstacles });
  expect(JSON.parse((await run(status, '--json status')).stdout)['level-waits-for']).toEqual(shown);
});

test.each([
  ['healthy', 0],
  ['degraded', 5],
  ['failing', 6],
])('with the verdict %s, check ends with %i, and status with 0', async (verdict, code) => {
  const status = withStatus({ leader: 1, verdict, problems: [] });
  expect((await run(status, 'check')).code).toBe(code);
  expect(await run(status, 'status')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(`^verdict +${verdict}`),
  });
});

test('status has each problem with its remedy, and no control characters', async () => {
  const problems = [DOWN, { ...DOWN, group: null, problem: `\x1b[2J${'long words '.repeat(40)}` }];
  const { stdout } = await run(withStatus({ leader: 1, verdict: 'failing', problems }), 'status', TERMINAL);
  expect(
    stdout
      .replace(/^(memory|load|groups|backup|history) .*\n/gm, '')
      .split('\n')
      .slice(0, 6),
  ).toEqual([
    'verdict  failing',
    '',
    'problems',
    '  critical: master a:1 of group 1 (down)',
    '    It is gone.',
    '    Remedy: Start it.',
  ]);
  expect(widthOf(stdout)).toBeLessThanOrEqual(120);
  expect(stdout).not.toContain('\x1b');
});

test.each([
  [86_400, /^history +reaches back .*, to 1970-01-02 00:00:00 UTC$/m],
  [0, /^history +none: a group keeps no history/m],
  [null, /^history +unknown: a group does not answer$/m],
])('status says how far back the history reaches: %s', async (since, line) => {
  const { stdout } = await run(withStatus({ leader: 1, verdict: 'healthy', 'history-since': since }), 'status');
  expect(stdout).toMatch(line);
});

test('a table fits a terminal, and is whole with --wide and in a pipe', async () => {
  const rows = () => [{ id: 'a:1', 'run-id': 'f'.repeat(40), health: 'up', problem: 'word '.repeat(50).trim() }];
  const { stdout } = await run(rows, 'nodes', TERMINAL);
  expect(widthOf(stdout)).toBeLessThanOrEqual(120);
  expect(stdout).toMatch(/^ID +HEALTH +PROBLEM\n.*…\n\(--wide shows more\)\n$/);
  const whole = (await run(rows, 'nodes')).stdout;
  expect(whole).toContain(rows()[0]['run-id']);
  expect((await run(rows, 'nodes --wide', TERMINAL)).stdout).toBe(whole);
});

test('a missing password is named', async () => {
  const { code, stderr } = await run(() => new Error('NOAUTH Authentication required.'), 'check');
  expect([code, stderr]).toEqual([1, expect.stringContaining('CACHECTL_PASSWORD')]);
});

describe('top', () => {
  const rates = { requests: 9, writes: 0, bytes: 90, writtenBytes: 0, samples: 9 };
  const keys = [{ name: 'hot\x1b', database: 0, user: 'u\x1b', client: 'c\x1b', ...rates }];
  const report = { requests: 9, users: [], clients: [], commands: [], prefixes: [], keys, senders: [] };
  const slow = [{ 'at-ms': 1, 'duration-us': 20_000, command: 'SORT big\x1b', address: 'b:2', name: 'job' }];
  const LOAD = [{ node: 'a:1', report: JSON.stringify(report), slow }];

  function cluster(runIdAt: (second: number) => string, load: ReturnType<Script> = LOAD): Script {
    let second = 0;
    return ([name]) => {
      if (name === 'STATUS') return { verdict: 'failing', problems: [DOWN] };
      if (name === 'LOAD') return load;
      second++;
      const counters = {
        'run-id': runIdAt(second),
        'at-us': 1e6 * second,
        requests: 500 * second,
        'command-us': 1000 * second,
        hits: 30 * second,
        misses: 10 * second,
        evictions: 0,
        keys: 7,
        'used-bytes': 1024,
        'max-bytes': 0,
        'lag-bytes': 0,
        'round-trip-us': 250,
      };
      return [{ group: 1, master: 'a:1', counters }];
    };
  }
  const steady = () => cluster(() => 'a');

  test('has the rates between two replies', async () => {
    const [group] = JSON.parse((await run(steady(), 'top --interval 0.1 --json')).stdout).groups;
    expect(group).toMatchObject({ 'requests-per-second': 500, 'hit-ratio': 0.75, 'command-ms': 0.002 });
  });

  test('has no rates across a change of master', async () => {
    const [group] = JSON.parse((await run(cluster(String), 'top --interval 0.1 --json')).stdout).groups;
    expect(group).toMatchObject({ 'requests-per-second': null, 'hit-ratio': null, keys: 7 });
  });

  test('shows findings, hot keys and slow commands as text', async () => {
    const { stdout } = await run(steady(), 'top --interval 0.1 --once', TERMINAL);
    expect(stdout).toMatch(/^verdict {2}failing\n[^]*It is gone[^]*a:1 +500 [^]*hot key +hot[^]*SORT big.* job /);
    expect(stdout).not.toContain('\x1b');
  });

  test('shows the groups of a cluster whose config servers do not know the load', async () => {
    const { stdout } = await run(
      cluster(() => 'a', new Error('ERR unknown command')),
      'top --interval 0.1',
    );
    expect(stdout).toMatch(/a:1 +500 [^]*until its config servers are upgraded/);
  });

  test('refuses an interval that is no number', async () => {
    expect((await run(steady(), 'top --interval soon')).code).toBe(2);
  });
});

test('the alert rules and the dashboard need no admin, and none of its labels', async () => {
  const rules = await run(() => null, 'alerts rules');
  const dashboard = await run(() => null, 'alerts dashboard');
  expect(rules.stdout).toContain('SlotcacheProblemCritical');
  expect(JSON.parse(dashboard.stdout).panels.length).toBeGreaterThan(10);
  for (const { stdout } of [rules, dashboard])
    expect(stdout).not.toMatch(/[({ ](business|pod|host|cluster)[,)=]|labels\.(pod|host|cluster)|haproxy_|_admin_/);
});

test.each(['rules', 'dashboard'])('a token does not change what alerts %s prints, and is refused', async (verb) => {
  const refusal = await run(() => null, `--token t alerts ${verb}`);
  expect(refusal).toEqual({ code: 2, stdout: '', stderr: expect.stringContaining('add --platform') });
});

test.each([
  [730_000, '73 % hits instead of 63 %'],
  [632_000, 'no more hits'],
])('status says what twice the memory would gain: %i', async (double, text) => {
  const counters = {
    'run-id': 'r',
    keys: 9,
    'used-bytes': 9,
    'max-bytes': 10,
    'hits-ppm': 630_000,
    'hits-at-double-ppm': double,
  };
  const script: Script = (words, ...rest) =>
    words[0] === 'TOP' ? [{ group: 1, master: 'a:1', counters }] : withStatus({ verdict: 'healthy' })(words, ...rest);
  expect((await run(script, 'status')).stdout.replaceAll('.0 %', ' %')).toContain(`twice as much would give ${text}`);
});
