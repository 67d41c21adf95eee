/**
 * How one config server watches the data nodes, and which opinions it sends to the others.
 */
import { expect, test, vi } from 'vitest';
import { readInfo } from '../../../src/nodes/config/failover/info-reader';
import { FakeHost } from './fake-host';

const MASTER = '10.0.0.1:7010';

function watching(): FakeHost {
  const host = new FakeHost();
  host.group(1, 'redis', 2);
  host.start();
  return host;
}

function lastTold(host: FakeHost): unknown {
  const message = host.sent.at(-1);
  return message?.kind === 'opinions' ? message.opinions : null;
}

test('knows the reports of all members soon after the start', () => {
  const host = watching();
  expect(host.monitor.status(MASTER)).toMatchObject({ isReachable: true, report: { role: 'master', offset: 100 } });
  expect(host.monitor.describe('10.0.0.1:7011')).toMatchObject({
    health: 'up',
    link: 'up',
    'reported-role': 'replica',
  });
  expect(host.monitor.describe('nobody:1')).toMatchObject({ offset: -1 });
});

test('asks for the short INFO only where the present connection has offered it', () => {
  const host = watching();
  const server = host.servers.get(MASTER)!;
  const answer = vi.spyOn(server, 'answer');
  const askedIn = (durationMs: number): string[] => {
    answer.mockClear();
    host.time.run(durationMs);
    return [...new Set(answer.mock.calls.map(([words]) => words.join(' ')).filter((text) => text.startsWith('INFO')))];
  };
  server.fields = { capabilities: 'member-info', version: '0.7.0' };
  expect(askedIn(1000)).toEqual(['INFO', 'INFO member']);
  // The short INFO has no version, so that of the first one is kept.
  server.fields = { capabilities: 'member-info' };
  expect(askedIn(1000)).toEqual(['INFO member']);
  expect(host.monitor.describe(MASTER).release).toBe('0.7.0');
  server.health = 'gone';
  host.time.run(200);
  Object.assign(server, { health: 'well', fields: {} });
  expect(askedIn(1000)).toEqual(['INFO']);
});

test('a large cluster is asked less often, and its silent master is replaced all the same', () => {
  const host = new FakeHost();
  host.voters = [1];
  const [[master, replica], [other]] = Array.from({ length: 50 }, (_, i) => host.group(i + 1, 'redis', 2));
  host.start();
  host.time.run(1000);
  const answer = vi.spyOn(other, 'answer');
  master.health = 'frozen';
  host.time.run(3000);
  expect(host.state.view.group(1)!.master!.id).toBe(replica.id);
  expect(host.state.reports).toHaveLength(1);
  expect(answer.mock.calls.length).toBeLessThan(16);
});

/** A group of cache-servers, `phaseMs` after some calm seconds. Its master renews until it is frozen. */
function calm(isLeader: boolean, phaseMs = 0) {
  const host = new FakeHost();
  const [master, replica] = host.group(1, 'slotcache', 2);
  master.fields = replica.fields = { capabilities: 'member-info' };
  host.start();
  host.lead(isLeader);
  host.time.run(30);
  host.time.timers.every(100, () => master.health === 'well' && host.leases.renewServer(master.runId, 0));
  host.time.run(2000 + phaseMs);
  return { host, master, replica };
}
const PHASES_MS = Array.from({ length: 25 }, (_, i) => 20 * i + 5);

test.each([true, false])('a calm group gets only INFO, and pings again after any trouble (leader: %s)', (isLeader) => {
  const { host, master, replica } = calm(isLeader);
  const answer = vi.spyOn(master, 'answer');
  host.time.run(1000);
  expect(answer.mock.calls.map(([words]) => words[0])).toEqual(['INFO', 'INFO', 'INFO', 'INFO']);
  replica.isLinkUp = false;
  host.time.run(700);
  expect(answer).toHaveBeenCalledWith(['PING']);
});

test.each([
  [true, 3000, 8],
  [false, 1000, 8],
  [false, 3000, 4],
])('questions to a calm replica in two seconds (leader: %s, down-after-ms: %d)', (isLeader, value, count) => {
  const { host, replica } = calm(isLeader);
  host.decide({ does: 'set', name: 'down-after-ms', value });
  host.time.run(1000);
  const answer = vi.spyOn(replica, 'answer');
  host.time.run(2000);
  expect(answer).toHaveBeenCalledTimes(count);
  replica.health = 'frozen';
  host.time.run(value + 550);
  expect(host.monitor.status(replica.id).isDown).toBe(true);
});

test.each([
  ['the leader', true, false, 1050],
  ['a follower that hears the same from another', false, true, 1050],
  ['a follower by itself', false, false, 1250],
])('%s misses a master of a calm group in time', (_, isLeader, isSeconded, withinMs) => {
  for (const phaseMs of PHASES_MS) {
    const { host, master } = calm(isLeader, phaseMs);
    master.health = 'frozen';
    host.time.run(895);
    expect(host.monitor.status(MASTER).isDown).toBe(false);
    host.time.run(withinMs - 895);
    if (isSeconded) host.othersReportDown(MASTER, 'silent');
    expect(lastTold(host)).toMatchObject({ down: [{ memberId: MASTER, why: 'silent' }] });
  }
});

test('a master that renews, but does not answer, is missed too', () => {
  const { host, master } = calm(true);
  master.health = 'frozen';
  host.time.timers.every(100, () => host.leases.renewServer(master.runId, 0));
  host.time.run(1350);
  expect(host.monitor.status(MASTER).isDown).toBe(true);
});

test('a stopped process is considered down within two pings, and reported at once', () => {
  const host = watching();
  host.servers.get(MASTER)!.health = 'gone';
  host.time.run(200);
  expect(lastTold(host)).toMatchObject({ isWithdrawn: false, down: [{ memberId: MASTER, why: 'refused' }] });
  const count = host.sent.length;
  host.time.run(1000);
  expect(host.sent.length - count).toBeGreaterThanOrEqual(9);
  host.servers.get(MASTER)!.health = 'well';
  host.time.run(300);
  expect(lastTold(host)).toEqual({ isWithdrawn: false, down: [] });
  expect(host.monitor.status(MASTER).isReachable).toBe(true);
});

test('a frozen process is considered down after down-after-ms, and up when it continues', () => {
  const host = watching();
  host.servers.get(MASTER)!.health = 'frozen';
  host.time.run(900);
  expect(host.monitor.status(MASTER).isDown).toBe(false);
  host.time.run(250);
  expect(lastTold(host)).toMatchObject({ down: [{ memberId: MASTER, why: 'silent' }] });
  host.time.run(5000);
  host.servers.get(MASTER)!.health = 'well';
  host.time.run(2000);
  expect(host.monitor.status(MASTER)).toMatchObject({ isDown: false, isReachable: true });
});

test('after a stall of its own it considers no node down, and withdraws its opinion', () => {
  const host = watching();
  host.time.freeze(3000);
  host.time.run(100);
  expect(lastTold(host)).toEqual({ isWithdrawn: true, down: [] });
  expect(host.monitor.votes(MASTER)).toEqual([]);
  host.time.run(1200);
  expect(lastTold(host)).toEqual({ isWithdrawn: false, down: [] });
});

test('remembers the last position of a master whose process was replaced', () => {
  const host = watching();
  const server = host.servers.get(MASTER)!;
  Object.assign(server, { runId: 'another', stream: 'new', offset: 0 });
  host.time.run(1100);
  expect(host.monitor.lastSeenAsMaster(MASTER, `run of ${MASTER}`, [])).toMatchObject({
    stream: 'stream-1',
    offset: 100,
  });
  expect(host.monitor.lastSeenAsMaster(MASTER, 'another', [])).toMatchObject({ stream: 'new', offset: 0 });
});

test('INFO without a role is no report; missing fields get the value that promises least', () => {
  expect(readInfo('# Server\r\nrun_id:abc\r\n')).toBeNull();
  expect(readInfo('role:master\r\n')?.report).toMatchObject({ offset: -1, formerStream: '', formerOffset: -1 });
});

test('unprintable or long names in INFO are dropped', () => {
  const text = `role:master\r\nrun_id:a\nb\u001b[2J\r\nmaster_replid:${'x'.repeat(300)}\r\n`;
  expect(readInfo(text)?.report).toMatchObject({ role: 'master', runId: '', stream: '' });
});

test('a replica that returns together with its master is no evidence against it', () => {
  const host = watching();
  for (const server of host.servers.values()) server.health = 'frozen';
  host.time.run(2000);
  for (const server of host.servers.values()) server.health = 'well';
  host.time.until(() => [...host.servers.keys()].every((id) => host.monitor.status(id).isReachable));
  expect(host.monitor.answersWithout('10.0.0.1:7011', MASTER)).toBe(false);
  host.time.run(1000);
  expect(host.monitor.answersWithout('10.0.0.1:7011', MASTER)).toBe(true);
});
