/**
 * Tests that lost config servers, busy masters, pauses and refusals cause no error, and that no write runs twice or late.
 */
import { expect, test } from 'vitest';
import { proxyMetrics } from '../../../src/nodes/proxy';
import { slotOf } from '../../../src/slots';
import { FakeCluster, LOWER, UPPER, withFailpoint } from './fake-cluster';

const WRITE = `INCR ${LOWER}\r\n`;
const GET = `GET ${LOWER}\r\n`;
const POP = `BLPOP ${LOWER} 0\r\n`;
const READ_ONLY = "-READONLY You can't write against a read only replica.";
const FIRST = { epoch: 1, master: 'a', hasIds: true };

function start(settings: ConstructorParameters<typeof FakeCluster>[0] = {}, hasIds = true) {
  const cluster = new FakeCluster(settings);
  cluster.push({ ...FIRST, hasIds });
  const client = cluster.client();
  cluster.ask(client, GET);
  const switchToB = (): void => {
    cluster.push({ epoch: 2, master: 'a', state: 'switching', hasIds });
    cluster.push({ epoch: 2, master: 'b', hasIds });
    cluster.pass(100);
  };
  const replies = (): string => client.text.slice(4).replaceAll('\r\n', ' ').trim();
  return { a: cluster.a, client, cluster, replies, switchToB };
}

test('without a lease, only servers with an id are used', () => {
  const serves = ({ cluster } = start()): unknown[] => {
    cluster.config.die();
    cluster.pass(7000);
    return [cluster.ask(cluster.client(), `INCR ${UPPER}\r\n${POP}`, 50), proxyMetrics(cluster.proxy).isReady()];
  };
  expect(serves()).toEqual(['+c\r\n+a\r\n', true]);
  expect(serves(start({}, false))).toEqual(['', false]);
  withFailpoint('proxy-stops-without-lease', () => expect(serves()).toEqual(['', false]));
});

test.each([
  ['group', 'group', true],
  ['config', 'config', true],
  ['group', 'silent', true],
  ['config', 'silent', false],
  ['none', 'silent', false],
])('without a lease, and with masters whose leases are %s and %s, the proxy is ready: %s', (first, second, isReady) => {
  const { a, cluster } = start();
  const infoOf = (source: string): string | null => {
    const text = `role:master\r\nslotcache_lease_source:${source}\r\n`;
    return source === 'silent' ? null : `$${text.length}\r\n${text}`;
  };
  a.replies['INFO'] = infoOf(first);
  cluster.c.replies['INFO'] = infoOf(second);
  cluster.config.die();
  const metrics = proxyMetrics(cluster.proxy);
  cluster.time.timers.every(500, () => void metrics.isReady());
  cluster.pass(3200);
  expect(metrics.isReady()).toBe(isReady);
  a.replies['INCR'] = '-CLUSTERDOWN Slot 1 belongs to another group';
  cluster.ask(cluster.client(), WRITE, 8000);
  expect(metrics.isReady(), 'after it has missed a move').toBe(isReady && first !== 'config');
});

test('config servers of another cluster are shown and ignored', () => {
  const { client, cluster } = start();
  cluster.grant('', 'theirs');
  cluster.pass(1500);
  expect(cluster.ask(client, `${WRITE}INFO slotcache\r\n`)).toMatch(/^\+a.*slotcache_foreign_cluster:theirs/s);
});

test.each(['reported as busy', 'silent with the config servers', 'paused with the proxy'])(
  'clients wait for a master that is %s',
  (cause) => {
    // After a longer pause than this test makes, the proxy would close its clients.
    const { a, client, cluster, replies } = start({ 'hold-timeout': 2000, 'server-timeout': 2000 });
    const other = cluster.client();
    a.isHeld = true;
    cluster.ask(client, WRITE, 600);
    cluster.ask(other, WRITE);
    if (cause.startsWith('reported')) cluster.grant('a:6379');
    if (cause.startsWith('silent')) cluster.config.state = 'silent';
    if (cause.startsWith('paused')) cluster.time.freeze(2500);
    else cluster.pass(10_000);
    cluster.grant();
    expect(cluster.ask(cluster.client(), `GET ${UPPER}\r\n`, 600)).toBe('+c\r\n');
    a.release();
    cluster.pass(60);
    expect([replies(), other.text]).toEqual(['+a', '+a\r\n']);
  },
);

test('without config servers, a silent master is given up at the busy limit', () => {
  const { a, client, cluster } = start();
  cluster.config.die();
  a.isHeld = true;
  expect(cluster.ask(client, WRITE, 31_000)).toMatch(/^-UNKNOWNOUTCOME/);
});

test('the time of a held command begins again with the failover', () => {
  const { a, client, cluster, replies } = start();
  a.die();
  cluster.pass(10);
  cluster.ask(client, WRITE, 4000);
  cluster.push({ ...FIRST, epoch: 2, state: 'failing-over' });
  cluster.pass(4000);
  cluster.push({ ...FIRST, epoch: 2, master: 'b' });
  expect(replies()).toBe('+b');
});

test.each([0, 600])('hold-bytes applies to a master that has been silent for %d ms', (silentMs) => {
  const { a, client, cluster } = start({ 'hold-bytes': 100, 'in-flight-max': 1 });
  a.isHeld = true;
  cluster.ask(client, WRITE, 5 + silentMs);
  expect(cluster.ask(cluster.client(), `SET ${LOWER} ${'x'.repeat(200)}\r\n`, 600)).toMatch(/too many bytes/);
});

test.each([
  ['a pipeline', `${GET}${WRITE}${GET}GET ${UPPER}\r\n${WRITE}`, '+a +b +b +c +b'],
  ['a transaction', `${WRITE}MULTI\r\n${WRITE}EXEC\r\n${WRITE}`, '+b +OK +QUEUED +b +b'],
  ['a split command', `MSET ${LOWER} 1 ${UPPER} 2\r\n`, '+b'],
  ['a script', `EVAL x 1 ${LOWER}\r\n`, '+b'],
  ['a blocking command', POP, '+b'],
  ['no write that a later one has overtaken', `${WRITE}DECR ${LOWER}\r\n`, `${READ_ONLY} +a`],
])('after a refusal, the proxy repeats %s', (_what, commands, expected) => {
  const { a, client, cluster, replies, switchToB } = start();
  cluster.ask(cluster.client(), `GET ${UPPER}\r\n`);
  for (const name of ['INCR', 'MSET', 'EVAL', 'BLPOP']) a.replies[name] = READ_ONLY;
  a.replies['EXEC'] = '-EXECABORT Transaction discarded because of previous errors.';
  cluster.ask(client, commands, 100);
  switchToB();
  expect(replies()).toBe(expected);
});

test('later commands wait behind a refused one, until hold-timeout', () => {
  const { a, client, cluster, replies } = start({ 'hold-timeout': 200 });
  a.replies['INCR'] = READ_ONLY;
  cluster.ask(client, WRITE);
  cluster.ask(client, `DECR ${LOWER}\r\n`, 300);
  expect([replies(), a.commands.at(-1)]).toEqual([`${READ_ONLY} +a`, `DECR ${LOWER}`]);
});

test('a refused command is divided again if some of its keys have moved', () => {
  const { a, client, cluster, replies } = start();
  const staying = Array.from({ length: 999 }, (_, i) => `k${i}`).find((key) => slotOf(key) < slotOf(LOWER))!;
  a.replies = { [`MGET ${LOWER}`]: '-CLUSTERDOWN Slot 1 belongs to another group', MGET: '*1\r\n+a' };
  cluster.c.replies['MGET'] = '*1\r\n+c';
  cluster.ask(client, `MGET ${LOWER} ${staying}\r\n`);
  cluster.push({ ...FIRST, lastSlot: slotOf(staying) });
  cluster.pass(100);
  expect(replies()).toBe('*2 +c +a');
});

test('a blocked write is not sent again after a lost connection', () => {
  const outcome = (): string => {
    const { a, client, cluster, replies } = start();
    a.replies['BLPOP'] = null;
    cluster.ask(client, POP);
    a.replies = {};
    a.sessions[1].close();
    cluster.pass(100);
    return replies();
  };
  expect(outcome()).toMatch(/^-UNKNOWNOUTCOME/);
  withFailpoint('blocked-write-repeated', () => expect(outcome()).toBe('+a'));
});

test.each([
  ['+job', '+job'],
  ['*-1', '+b'],
])('a blocked client loses nothing if %s comes long after a planned switch', (reply, expected) => {
  const { a, client, cluster, replies, switchToB } = start();
  a.replies['BLPOP'] = null;
  cluster.ask(client, POP, 6000);
  switchToB();
  cluster.pass(2000);
  a.sessions[1].send(`${reply}\r\n`);
  cluster.pass(100);
  expect(replies()).toBe(expected);
});

test.each(['a', 'b'])('replies on their way pass if the proxy has missed a change of master to %s', (master) => {
  const { a, client, cluster, replies } = start();
  const popper = cluster.client();
  a.replies = { BLPOP: null, INCR: null };
  cluster.ask(client, WRITE);
  cluster.ask(popper, POP);
  a.sessions[0].send(':1\r\n', 50);
  a.sessions[1].send('+job\r\n', 50);
  cluster.push({ ...FIRST, epoch: 2, master });
  cluster.pass(100);
  expect([replies(), popper.text]).toEqual([':1', '+job\r\n']);
});

test.each([WRITE, POP])('a reply that waits for a lease outlasts a switch that is abandoned: %j', (command) => {
  const { a, client, cluster, replies } = start({}, false);
  a.replies = { BLPOP: null, INCR: null };
  cluster.ask(client, command);
  cluster.config.renewal = '*3\r\n:0\r\n:1\r\n+not yet\r\n';
  cluster.pass(1100);
  a.sessions[command === POP ? 1 : 0].send('+done\r\n');
  cluster.push({ epoch: 2, master: 'a', state: 'switching' });
  cluster.pass(1500);
  expect([cluster.push({ epoch: 2, master: 'a' }), replies()]).toEqual([cluster.inForce, '']);
  cluster.grant();
  cluster.pass(200);
  expect(replies()).toBe('+done');
});

test('a script that may have written before it was refused is not repeated', () => {
  const { a, client, cluster } = start();
  a.replies['EVAL'] = `-CLUSTERDOWN Slot ${slotOf(LOWER)} is moving to another group script: 1f, on @user_script:2.`;
  expect(cluster.ask(client, `EVAL x 1 ${LOWER}\r\n`)).toMatch(/^-CLUSTERDOWN/);
});

test.each(['failover', 'restart'])('WAIT confirms no write from before a %s', (loss) => {
  const outcome = (): string => {
    const { a, client, cluster } = start();
    a.replies['WAIT'] = cluster.b.replies['WAIT'] = ':1';
    cluster.ask(client, WRITE);
    if (loss === 'restart') a.sessions[0].close();
    else cluster.push({ ...FIRST, epoch: 2, master: 'b' });
    return cluster.ask(client, 'WAIT 1 9\r\nWAIT 1 9\r\n', 100) + (client.isClosed ? 'closed' : '');
  };
  expect(outcome()).toMatch(/^-UNKNOWNOUTCOME .*\r\nclosed$/);
  withFailpoint('wait-confirms-lost-write', () => expect(outcome()).toContain(':1'));
});

test.each([
  [true, WRITE, POP, 'SLOTCACHE ABANDON 1 proxy:1'],
  [false, WRITE, WRITE, 'CLIENT KILL ID 1 ADDR proxy:1'],
  [false, `WATCH ${LOWER}\r\nMULTI\r\nEXEC\r\n`, WRITE, 'CLIENT KILL ID 2 ADDR proxy:1'],
])('a connection that was given up is closed at the server before the next write: %#', (hasIds, first, next, kill) => {
  const heard = (): string[] => {
    const { a, client, cluster } = start({ 'server-timeout': 300 }, hasIds);
    a.replies = { INCR: null, EXEC: null };
    expect(cluster.ask(client, first, 900)).toContain('UNKNOWNOUTCOME');
    cluster.ask(client, next);
    return a.heard.filter((line) => !line.includes('EXPECT')).slice(-2);
  };
  expect(heard()).toEqual([kill, next.trim()]);
  withFailpoint('late-write-runs', () => expect(heard()).not.toContain(kill));
});

test('an open connection is checked when its server gets an id, and is told each view', () => {
  const { a, client, cluster } = start({}, false);
  const version = cluster.push(FIRST);
  expect(cluster.ask(client, WRITE)).toBe('+a\r\n');
  expect(a.heard.slice(-3, -1)).toEqual(['SLOTCACHE EXPECT ours 1 a', `SLOTCACHE ROUTED ${version}`]);
});

test('a wrong node gets no command over any connection, and clients learn why', () => {
  const { client, cluster } = start({ 'hold-timeout': 200 });
  cluster.c.replies['SLOTCACHE EXPECT'] = '-WRONGNODE it is in group 7';
  // The proxy has connected already, to check the masters.
  for (const session of cluster.c.sessions) session.close();
  cluster.pass(10);
  for (const command of [`GET ${UPPER}\r\n`, `BLPOP ${UPPER} 0\r\n`])
    expect(cluster.ask(client, command, 300)).toMatch(/^-CLUSTERDOWN .* group 2 .*WRONGNODE it is in group 7/);
  cluster.ask(client, 'SUBSCRIBE news\r\n');
  expect(cluster.c.commands).toEqual([]);
});

test.each([
  ['+job', '+job'],
  ['*-1', ''],
])('a proxy that stops waits for the reply %s to a blocked client, and for no idle one', (reply, expected) => {
  const { a, client, cluster, replies } = start();
  const idle = cluster.client();
  let isOver = false;
  cluster.proxy.once('shutdown', () => (isOver = true));
  a.replies['BLPOP'] = null;
  cluster.ask(client, POP);
  cluster.proxy.prepareToStop();
  cluster.pass(200);
  expect([idle.isClosed, isOver]).toEqual([true, false]);
  a.sessions[1].send(`${reply}\r\n`);
  cluster.pass(100);
  expect([replies(), client.isClosed, isOver]).toEqual([expected, true, true]);
});

test.each([
  ['a write', `${WRITE}PING\r\n`, ''],
  ['a write behind a slow reply', `GET ${UPPER}\r\n${GET}${WRITE}GET ${UPPER}\r\n`, '+c +a'],
  ['a transaction', `MULTI\r\n${WRITE}EXEC\r\nPING\r\n`, '+OK +QUEUED'],
  ['a divided command', `PING\r\nMSET ${LOWER} 1 ${UPPER} 2\r\nPING\r\n`, '+PONG'],
  ['a blocked write', `${POP}PING\r\n`, ''],
])('with unknown-outcome close, the connection ends in place of the reply to %s', (_what, commands, expected) => {
  const { a, client, cluster, replies } = start({ 'unknown-outcome': 'close', 'hold-timeout': 100 });
  a.replies = { BLPOP: null, EXEC: null, INCR: null, MSET: null };
  cluster.c.isHeld = true;
  cluster.ask(cluster.client(), `GET ${UPPER}\r\n`);
  cluster.ask(client, commands);
  a.die();
  cluster.pass(20);
  cluster.c.release();
  const held = cluster.client();
  expect([cluster.ask(held, `PING\r\n${GET}PING\r\n`, 200), held.isClosed]).toEqual(['+PONG\r\n', true]);
  expect([replies(), client.isClosed]).toEqual([expected, true]);
});
