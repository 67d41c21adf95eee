/**
 * Attested deaths: when a failover may skip the wait for the former master's lease, and when it must not.
 */
import { describe, expect, test } from 'vitest';
import { ConfigState } from '../../../src/nodes/config';
import { describeReports } from '../../../src/nodes/config/api/descriptions';
import { FakeHost, type FakeServer } from './fake-host';

const PROXY = 'a'.repeat(40);
/** Enough for a failover that does not wait for a lease, and far less than a lease. */
const SHORT_MS = 200;

/** A master and a proxy that have just renewed their leases, and a replica. */
function cluster(): { host: FakeHost; master: FakeServer; replica: FakeServer } {
  const host = new FakeHost();
  const [master, replica] = host.group(1, 'slotcache', 2);
  host.decide({ does: 'register-proxy', proxy: { runId: PROXY, address: '10.0.0.9:6380', zone: '' } });
  host.confirmMembers(1);
  host.start();
  host.time.run(1000);
  host.leases.renewServer(master.runId, 0);
  reportView(host);
  return { host, master, replica };
}

function reportView(host: FakeHost): void {
  host.leases.renewProxy(PROXY, host.state.view.version);
}

function kill(host: FakeHost, server: FakeServer): void {
  server.health = 'gone';
  host.othersReportDown(server.id, 'refused');
}

/** Lets time pass with a proxy that reports every view. Returns the phase of the failover, or else the master. */
function run(host: FakeHost, ms = SHORT_MS): string {
  const stop = host.time.timers.every(5, () => reportView(host));
  host.time.run(ms);
  stop();
  return host.driver.phase(1) || host.state.view.group(1)!.master!.id;
}

describe('the lease is not waited for', () => {
  test('after an attested death, and the report says so, also after a snapshot', () => {
    const { host, master, replica } = cluster();
    kill(host, master);
    host.monitor.attested(master.runId);
    expect(run(host, 30)).toBe(replica.id);
    const restored = ConfigState.parse(JSON.stringify(host.state));
    expect(describeReports(restored.reports)).toMatchObject([{ attested: 'yes' }]);
  });

  test('if the attestation comes after the failover has begun, and twice', () => {
    const { host, master, replica } = cluster();
    kill(host, master);
    expect(run(host)).toBe('fencing');
    host.monitor.attested(master.runId);
    host.time.run(0.5);
    host.monitor.attested(master.runId);
    expect(run(host, 30)).toBe(replica.id);
  });

  test('if the last renewal of the dead process arrives after the attestation', () => {
    const { host, master, replica } = cluster();
    master.health = 'gone';
    host.monitor.attested(master.runId);
    host.leases.renewServer(master.runId, 0);
    kill(host, master);
    expect(run(host)).toBe(replica.id);
  });

  test('if an empty process answers at the address already', () => {
    const { host, master, replica } = cluster();
    const { runId } = master;
    Object.assign(master, { runId: 'second run', stream: 'other', offset: 0, keys: 0, isPending: true });
    host.monitor.attested(runId);
    expect(run(host)).toBe(replica.id);
  });
});

describe('the lease is waited for', () => {
  test('if other run ids are attested', () => {
    const { host, master, replica } = cluster();
    kill(host, master);
    for (const runId of ['unknown', '', replica.runId]) host.monitor.attested(runId);
    expect(run(host)).toBe('fencing');
    expect(run(host, 700)).toBe(replica.id);
    expect(describeReports(host.state.reports)).toMatchObject([{ attested: 'no' }]);
  });

  test('while a proxy with a lease has not reported the view', () => {
    const { host, master, replica } = cluster();
    kill(host, master);
    host.monitor.attested(master.runId);
    host.time.run(SHORT_MS);
    expect(host.driver.phase(1)).toBe('fencing');
    expect(run(host, 30)).toBe(replica.id);
  });

  test.each([
    ['frozen', 'refused'],
    ['gone', 'silent'],
  ] as const)('if the master is %s for the leader, and %s for the others', (health, why) => {
    const { host, master } = cluster();
    master.health = health;
    host.othersReportDown(master.id, why);
    host.monitor.attested(master.runId);
    expect(run(host)).toBe('fencing');
  });

  test('if the process has answered after its attestation', () => {
    const { host, master } = cluster();
    host.monitor.attested(master.runId);
    host.time.run(10);
    kill(host, master);
    expect(run(host)).toBe('fencing');
  });

  test('if an earlier process at the address may still hold one', () => {
    const { host, master, replica } = cluster();
    run(host, 300);
    master.runId = 'second run';
    host.decide({ does: 'identify-member', group: 1, memberId: master.id, runId: master.runId });
    host.leases.renewServer(master.runId, 0);
    kill(host, master);
    host.monitor.attested(master.runId);
    expect(run(host, 500)).toBe('fencing');
    expect(run(host, 100)).toBe(replica.id);
  });

  test('by a new leader', () => {
    const { host, master, replica } = cluster();
    kill(host, master);
    host.monitor.attested(master.runId);
    host.lead(false);
    host.lead(true);
    expect(run(host, 800)).toBe('fencing');
    expect(run(host, 100)).toBe(replica.id);
  });
});

test('a wrong attestation about a healthy master changes nothing', () => {
  const { host, master } = cluster();
  host.proposed.length = 0;
  host.time.timers.every(20, () => host.monitor.attested(master.runId));
  expect(run(host, 3000)).toBe(master.id);
  expect(host.proposed).toEqual([]);
  expect(host.monitor.votes(master.id)).toEqual([]);
  expect(host.leases.renewServer(master.runId, 0)).toMatchObject({ values: expect.arrayContaining([800, 'serve']) });
});

test('a check is repeated at once if an earlier request was unanswered', () => {
  const { host, replica } = cluster();
  replica.infoDelayMs = 10;
  host.monitor.ask(replica.id);
  host.time.run(1);
  const checkedMs = host.time.nowMs;
  host.monitor.check(replica.id);
  host.time.run(20);
  expect(host.monitor.status(replica.id).askedMs).toBeGreaterThanOrEqual(checkedMs);
});
