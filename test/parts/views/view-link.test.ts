/**
 * Tests the link to the config servers: it registers, renews, acknowledges, and switches servers in time.
 */
import { expect, test } from 'vitest';
import type { Reply } from '../../../src/resp';
import { VERSION } from '../../../src/base';
import type { ClusterView } from '../../../src/slots';
import { Lease, ViewLink, type ViewFollower, type Words } from '../../../src/parts/views';
import { fakeConfigServers, VirtualTime, type FakeServer } from './virtual';

const LEASE_MS = 800;
const CAPA = `CAPA version=${VERSION}`;

class FakeFollower implements ViewFollower {
  readonly kind = 'PROXY';
  readonly runId = 'run';
  readonly views: number[] = [];
  readonly lease = new Lease();
  readonly answers: (readonly Reply[])[] = [];
  secret = '';
  isAtRest = (): boolean => false;

  knownVersion(): number {
    return this.views.at(-1) ?? -1;
  }

  password(): string {
    return this.secret;
  }

  introduction(localAddress: string): Words {
    return ['PROXY', 'REGISTER', 'run', localAddress];
  }

  view({ version }: ClusterView): void {
    this.views.push(version);
  }

  renewed(sentMs: number, arrivedMs: number, answer: readonly Reply[]): void {
    this.answers.push(answer);
    this.lease.renewed(sentMs, Number(answer[0]), arrivedMs);
  }
}

class TestSetup {
  readonly time = new VirtualTime();
  readonly follower = new FakeFollower();
  readonly servers: FakeServer[];
  readonly link: ViewLink;

  constructor() {
    const { connect, servers } = fakeConfigServers(this.time);
    const addresses = servers.map(({ address }) => address);
    this.servers = servers;
    this.link = new ViewLink(this.time.world, addresses, this.follower, connect);
  }

  /** Returns the server that the link is connected to. */
  get linked(): FakeServer {
    return this.servers.find(({ address }) => `${address.host}:${address.port}` === this.link.connectedTo)!;
  }

  /** Number of open connections to all config servers. */
  get openSessions(): number {
    return this.servers.flatMap(({ sessions }) => sessions.filter(({ isOpen }) => isOpen)).length;
  }

  start(): this {
    this.link.start();
    this.time.pass(20);
    return this;
  }

  calmDown(leaseMs = LEASE_MS): this {
    this.linked.sessions[0].push(1, { cluster: 'a'.repeat(40), settings: { 'lease-ms': leaseMs } });
    this.time.pass(300);
    expect(this.link.isCalm).toBe(leaseMs >= LEASE_MS);
    return this;
  }

  /** Lets `ms` pass and returns the longest time without a lease. */
  gapMs(ms: number): number {
    let longest = 0;
    let gap = 0;
    for (let i = 0; i < ms; i++) {
      this.time.pass(1);
      gap = this.follower.lease.isHeld(this.time.nowMs) ? 0 : gap + 1;
      longest = Math.max(longest, gap);
    }
    return longest;
  }
}

test('it sends all its first commands at once', () => {
  const setup = new TestSetup();
  setup.follower.secret = 'secret';
  setup.start();
  expect(setup.linked.heard).toEqual([
    'HELLO 3 AUTH default secret',
    'VIEW SUBSCRIBE -1',
    'PROXY REGISTER run 10.0.0.9:50000',
    `LEASE RENEW PROXY run -1 ${CAPA}`,
    `LEASE RENEW PROXY run -1 ${CAPA}`,
  ]);
  expect(setup.follower.lease.isHeld(setup.time.nowMs)).toBe(true);
});

test('it renews ten times a second, and at once when a view is in force', () => {
  const setup = new TestSetup().start();
  const { heard, sessions } = setup.linked;
  heard.length = 0;
  setup.time.pass(1000);
  expect(heard.filter((line) => line.startsWith('LEASE RENEW')).length).toBe(10);
  setup.time.pass(30);
  heard.length = 0;
  sessions[0].push(7);
  setup.time.pass(5);
  expect(setup.follower.views).toEqual([7]);
  expect(heard).toEqual([]);
  setup.link.viewInForce(7);
  setup.time.pass(5);
  expect(heard).toEqual(['VIEW ACK 7', `LEASE RENEW PROXY run 7 ${CAPA}`]);
  setup.link.viewInForce(6);
  expect(setup.link.versionInForce).toBe(7);
});

test.each([
  [LEASE_MS, 10],
  [300, 30],
])('with leases of %i ms, a follower at rest renews %i times in 3 s, and leaves a silent server', (leaseMs, count) => {
  const setup = new TestSetup().start().calmDown(leaseMs);
  const former = setup.linked;
  setup.follower.isAtRest = () => true;
  former.heard.length = 0;
  setup.time.pass(3000);
  expect(former.heard).toHaveLength(count);
  former.state = 'silent';
  setup.time.pass(550);
  expect(setup.linked.state).not.toBe('silent');
});

test('a view in force that is not urgent is reported with the next renewal', () => {
  const setup = new TestSetup().start();
  const { heard } = setup.linked;
  setup.time.pass(1000);
  heard.length = 0;
  setup.link.viewInForce(7, false);
  setup.time.pass(5);
  expect(heard).toEqual(['VIEW ACK 7']);
  setup.time.pass(100);
  expect(heard).toContain(`LEASE RENEW PROXY run 7 ${CAPA}`);
});

test.each([
  ['dies', (server: FakeServer) => server.die()],
  ['falls silent', (server: FakeServer) => void (server.state = 'silent')],
  ['has no leader', (server: FakeServer) => void (server.renewal = '-NOQUORUM no leader\r\n')],
])('the lease outlives a config server that %s', (_, fail) => {
  for (let round = 0; round < 20; round++) {
    const setup = new TestSetup();
    for (let i = 0; i < round; i++) setup.time.world.random.fraction();
    setup.start();
    const former = setup.linked;
    if (round % 2 === 1) setup.calmDown();
    setup.time.pass(round * 7);
    fail(former);
    expect(setup.gapMs(1500)).toBe(0);
    expect(setup.linked).not.toBe(former);
  }
});

test('two servers that refuse connections are skipped before the lease ends', () => {
  const setup = new TestSetup().start();
  const [first, second] = [setup.linked, setup.servers[(setup.servers.indexOf(setup.linked) + 1) % 3]];
  second.state = 'refusing';
  first.die();
  expect(setup.gapMs(1500)).toBe(0);
});

test('while no server answers it keeps trying, with growing pauses and one warning', () => {
  const setup = new TestSetup();
  for (const server of setup.servers) server.state = 'refusing';
  setup.link.start();
  setup.time.pass(10_000);
  const warnings = setup.time.log.filter(([level]) => level === 'warning');
  expect(warnings).toHaveLength(1);
  const attempts = setup.time.log.filter(([, message]) => message.includes('refused')).length;
  expect(attempts).toBeGreaterThan(40);
  expect(attempts).toBeLessThan(160);
  expect(setup.time.log.filter(([level]) => level === 'notice')).toHaveLength(2);
  expect(setup.link.outageNote.match(/config server config\d:6390: [^;]*refused/g)).toHaveLength(3);
  setup.servers[1].state = 'up';
  setup.time.pass(800);
  expect(setup.link.connectedTo).toBe('config2:6390');
  expect(setup.link.outageNote).toBe('');
});

test('a server that does not answer a connection attempt is given up', () => {
  const setup = new TestSetup();
  const others = setup.servers.slice(1);
  for (const server of others) server.state = 'gone';
  setup.link.start();
  setup.time.pass(1500);
  expect(setup.link.connectedTo).toBe('config1:6390');
});

test('it registers again only if the server does not know it', () => {
  const setup = new TestSetup().start();
  const { linked } = setup;
  const registrations = (): number => linked.heard.filter((line) => line.startsWith('PROXY REGISTER')).length;
  setup.time.pass(500);
  expect(registrations()).toBe(1);
  linked.renewal = '-UNREGISTERED who are you\r\n';
  setup.time.pass(250);
  linked.renewal = `*2\r\n:${LEASE_MS}\r\n:1\r\n`;
  const known = registrations();
  expect(known).toBeGreaterThan(1);
  setup.time.pass(500);
  expect(registrations()).toBeLessThanOrEqual(known + 1);
});

test('the lease is held while every config server takes half a second to answer', () => {
  for (let round = 0; round < 20; round++) {
    const setup = new TestSetup();
    for (let i = 0; i < round; i++) setup.time.world.random.fraction();
    setup.start();
    setup.time.pass(round * 7);
    for (const server of setup.servers) server.replyDelayMs = 500;
    expect(setup.gapMs(3000)).toBe(0);
  }
});

test.each([
  ['from the start', 0],
  ['later', 1000],
])('a link that is slow %s is kept', (_, quickMs) => {
  const setup = new TestSetup();
  const connections = (): number => setup.servers.flatMap(({ sessions }) => sessions).length;
  setup.link.start();
  setup.time.pass(quickMs);
  for (const server of setup.servers) server.delayMs = 260;
  // The connection has to be opened again, which now takes longer than the least limit.
  for (const { sessions } of setup.servers) for (const session of sessions) session.close();
  setup.time.pass(4000);
  const before = connections();
  expect(setup.gapMs(20_000)).toBe(0);
  expect(connections()).toBe(before);
});

test('a server that stalls again and again gets more time', () => {
  const setup = new TestSetup().start();
  for (let i = 0; i < 20; i++) {
    for (const server of setup.servers) server.replyDelayMs = 280;
    expect(setup.gapMs(300)).toBe(0);
    for (const server of setup.servers) server.replyDelayMs = 0;
    expect(setup.gapMs(700)).toBe(0);
  }
  expect(setup.servers.flatMap(({ sessions }) => sessions).length).toBeLessThanOrEqual(2);
});

test('a late answer counts from the sending of its renewal; a silent connection is closed when a newer one answers', () => {
  const setup = new TestSetup().start();
  const { linked, time, follower } = setup;
  time.pass(100);
  for (const server of setup.servers) server.replyDelayMs = 400;
  const heldUntilMs = follower.lease.untilMs;
  time.pass(390);
  expect(setup.linked).not.toBe(linked);
  expect(follower.lease.untilMs).toBeLessThanOrEqual(heldUntilMs + 100);
  time.pass(110);
  // The renewal was sent within the 100 ms after the delay began.
  expect(follower.lease.untilMs).toBeGreaterThan(heldUntilMs);
  expect(follower.lease.untilMs).toBeLessThanOrEqual(time.nowMs - 400 + LEASE_MS);
  expect(linked.sessions[0].isOpen).toBe(true);
  for (const server of setup.servers) server.replyDelayMs = 0;
  time.pass(1000);
  expect(setup.openSessions).toBe(1);
});

test('at most one silent connection is kept for each config server, and none after the end', () => {
  const setup = new TestSetup().start();
  for (const server of setup.servers) server.state = 'silent';
  for (let i = 0; i < 100; i++) {
    setup.time.pass(50);
    expect(setup.openSessions).toBeLessThanOrEqual(4);
  }
  setup.link.stop(null, () => undefined);
  setup.time.pass(10);
  expect(setup.openSessions).toBe(0);
});

test('an invalid view is ignored; a config server that breaks the protocol is given up', () => {
  const setup = new TestSetup().start();
  setup.linked.sessions[0].send('>3\r\n$4\r\nview\r\n:9\r\n$2\r\n{}\r\n');
  setup.time.pass(10);
  expect(setup.follower.views).toEqual([]);
  expect(setup.time.log.some(([, message]) => message.includes('an invalid view'))).toBe(true);
  const former = setup.linked;
  setup.linked.sessions[0].send('nonsense\r\n');
  setup.time.pass(200);
  expect(setup.linked).not.toBe(former);
});

test('it sends a last command when it stops, and does not wait long for the answer', () => {
  const setup = new TestSetup().start();
  const { linked } = setup;
  let ends = 0;
  linked.delayMs = 1000;
  setup.link.stop(['PROXY', 'DEREGISTER', 'here'], () => ends++);
  setup.time.pass(150);
  expect(ends).toBe(0);
  setup.time.pass(100);
  expect(ends).toBe(1);
  setup.time.pass(5000);
  expect(setup.link.connectedTo).toBe(null);
  expect(ends).toBe(1);
  const other = new TestSetup().start();
  const server = other.linked;
  other.link.stop(['PROXY', 'DEREGISTER', 'here'], () => ends++);
  other.time.pass(5);
  expect([ends, server.heard.at(-1)]).toEqual([2, 'PROXY DEREGISTER here']);
});

test('it leaves a config server whose views stay behind those of the leader', () => {
  const setup = new TestSetup().start().calmDown();
  const first = setup.linked;
  setup.time.pass(5000);
  expect(setup.linked).toBe(first);
  first.renewal = '*2\r\n:800\r\n:2\r\n';
  expect(setup.gapMs(3000)).toBe(0);
  expect(setup.linked).not.toBe(first);
});

test('config servers that are older than 0.6.0 give it no lease, and it says why', () => {
  const setup = new TestSetup();
  for (const server of setup.servers) server.version = '0.5.0';
  setup.start();
  setup.time.pass(500);
  expect(setup.follower.answers).toEqual([]);
  expect(setup.link.lastFailure).toContain('older than 0.6.0: upgrade the cluster to 0.6.0 first');
});

test('it follows a config server of 0.6.0 whose cluster still has the level 4', () => {
  const setup = new TestSetup().start();
  setup.linked.sessions[0].push(1, { level: 4, groups: [{ id: 1, epoch: 1, members: [] }] });
  setup.time.pass(2);
  expect([setup.follower.views.length, setup.link.lastFailure]).toEqual([1, '']);
});
