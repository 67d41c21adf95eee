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
  server.fields = { capabilities: 'member-info' };
  expect(askedIn(1000)).toEqual(['INFO', 'INFO member']);
  server.health = 'gone';
  host.time.run(200);
  Object.assign(server, { health: 'well', fields: {} });
  expect(askedIn(1000)).toEqual(['INFO']);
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
