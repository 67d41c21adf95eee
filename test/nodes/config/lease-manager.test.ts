/**
 * Which data nodes and proxies get leases, and which leases fencing waits for.
 */
import { expect, test, vi } from 'vitest';
import type { LeaseAnswer } from '../../../src/nodes/config/control-host';
import { FakeHost } from './fake-host';

const PROXY = 'a'.repeat(40);

function valuesOf(answer: LeaseAnswer): readonly (string | number)[] {
  return 'values' in answer ? answer.values : [answer.error];
}

function leading(engine: 'slotcache' | 'redis' = 'slotcache'): FakeHost {
  const host = new FakeHost();
  host.group(1, engine, 2);
  host.decide({ does: 'register-proxy', proxy: { runId: PROXY, address: '10.0.0.2:6379', zone: '' } });
  host.start();
  return host;
}

function beginFailover(host: FakeHost): number {
  const { epoch } = host.state.view.group(1)!;
  const what = { target: '', reason: 'test', votes: [], beganAtMs: 0, detectedAfterMs: 0 };
  host.decide({ does: 'begin-failover', group: 1, kind: 'automatic', epoch, ...what });
  host.leases.stateChanged();
  return host.state.view.version;
}

test('data nodes get the duty that the state gives them', () => {
  const host = leading();
  const duty = (runId: string): string | number => valuesOf(host.leases.renewServer(runId, 0))[2];
  expect(duty('run of 10.0.0.1:7010')).toBe('serve');
  expect(duty('run of 10.0.0.1:7011')).toBe('follow');
  expect(duty('another')).toBe('stranger');
  expect(duty('')).toBe('stranger');
  beginFailover(host);
  expect(duty('run of 10.0.0.1:7010')).toBe('wait');
  expect(duty('run of 10.0.0.1:7011')).toBe('wait');
});

test('the master gets no lease while a change of master is proposed', () => {
  const host = leading();
  host.leases.suspend(1);
  expect(valuesOf(host.leases.renewServer('run of 10.0.0.1:7010', 0)).slice(0, 3)).toEqual([
    0,
    host.state.view.version,
    'wait',
  ]);
  host.leases.resume(1);
  expect(valuesOf(host.leases.renewServer('run of 10.0.0.1:7010', 0))[0]).toBe(800);
});

test('a proxy must be registered, and only the leader grants leases', () => {
  const host = leading();
  expect(host.leases.renewProxy('b'.repeat(40), 0)).toMatchObject({ error: expect.stringMatching(/^UNREGISTERED /) });
  host.lead(false);
  expect(host.leases.renewProxy(PROXY, 0)).toMatchObject({ error: expect.stringMatching(/^NOQUORUM /) });
  expect(host.leases.renewServer('x', 0)).toMatchObject({ error: expect.stringMatching(/^NOQUORUM /) });
});

test('fencing waits for a proxy until it has the view, or its lease has expired', () => {
  const host = leading('redis');
  host.time.run(1000);
  const before = host.state.view.version;
  expect(valuesOf(host.leases.renewProxy(PROXY, before))).toEqual([800, before]);
  const version = beginFailover(host);
  expect(host.leases.proxiesBehind(version)).toBe(1);
  host.leases.renewProxy(PROXY, version);
  expect(host.leases.proxiesBehind(version)).toBe(0);
});

test('a proxy without a lease gets none after a change has begun, even in the turn in which it was decided', () => {
  const host = leading('redis');
  host.time.run(1000);
  const before = host.state.view.version;
  const told = vi.spyOn(host.leases, 'stateChanged').mockImplementation(() => undefined);
  const version = beginFailover(host);
  told.mockRestore();
  expect(host.leases.proxiesBehind(version)).toBe(0);
  expect(valuesOf(host.leases.renewProxy(PROXY, before))[0]).toBe(0);
  expect(host.leases.proxiesBehind(version)).toBe(0);
});

test('onCaughtUp is called once for each proxy that reports a newer view', () => {
  const host = leading('redis');
  host.time.run(1000);
  const before = host.state.view.version;
  const behind: number[] = [];
  host.leases.onCaughtUp = () => behind.push(host.leases.proxiesBehind(before + 1));
  host.leases.renewProxy(PROXY, before);
  host.leases.renewProxy(PROXY, before);
  const version = beginFailover(host);
  host.leases.renewProxy(PROXY, before);
  expect(behind).toEqual([0]);
  expect(host.leases.proxiesBehind(version)).toBe(1);
  host.leases.renewProxy(PROXY, version);
  host.leases.renewProxy(PROXY, version);
  expect(behind).toEqual([0, 0]);
});

test('a proxy with an old view can renew its lease for a while; one without a lease gets none', () => {
  const host = leading('redis');
  host.time.run(1000);
  const before = host.state.view.version;
  host.leases.renewProxy(PROXY, before);
  const version = beginFailover(host);
  host.time.run(500);
  expect(valuesOf(host.leases.renewProxy(PROXY, before))[0]).toBe(800);
  host.time.run(400);
  expect(valuesOf(host.leases.renewProxy(PROXY, before))[0]).toBe(0);
  expect(host.leases.proxiesBehind(version)).toBe(1);
  host.time.run(500);
  expect(host.leases.proxiesBehind(version)).toBe(0);
  const { epoch } = host.state.view.group(1)!;
  host.decide({ does: 'abandon-failover', group: 1, epoch, reason: 'test', runId: 'run of 10.0.0.1:7010' });
  host.leases.stateChanged();
  expect(valuesOf(host.leases.renewProxy(PROXY, before))[0]).toBe(0);
  expect(valuesOf(host.leases.renewProxy(PROXY, version))[0]).toBe(800);
});

test('fencing also waits for deregistered proxies, and for those that only a former leader knew', () => {
  const host = leading('redis');
  const { version } = host.state.view;
  host.lead(true);
  expect(host.leases.proxiesBehind(version)).toBe(1);
  host.time.run(900);
  expect(host.leases.proxiesBehind(version + 1)).toBe(0);
  host.leases.renewProxy(PROXY, version);
  host.decide({ does: 'deregister-proxy', address: '10.0.0.2:6379' });
  host.leases.stateChanged();
  expect(host.leases.proxiesBehind(version + 1)).toBe(1);
  host.time.run(900);
  expect(host.leases.proxiesBehind(version + 1)).toBe(0);
});

test('a proxy without a lease gets none for a view from before a hold', () => {
  const host = leading();
  host.time.run(1000);
  host.group(2, 'slotcache', 1);
  host.decide({ does: 'spread-slots', groups: [1], force: false });
  const moves = [{ slots: '0', source: 1, target: 2, bytes: 0 }];
  host.decide({ does: 'queue-moves', basis: '', via: '', clears: false, drained: null, moves });
  host.decide({ does: 'begin-move', id: 1, exporter: 'run of 10.0.0.1:7010', importer: 'run of 10.0.0.1:7020' });
  host.decide({ does: 'hold-slots', attempt: host.state.view.version });
  const [{ hold }] = host.state.view.moves;
  const refusal = `the view ${hold} is not in force at this proxy`;
  expect(valuesOf(host.leases.renewProxy(PROXY, hold - 1))).toContain(refusal);
  expect(valuesOf(host.leases.renewProxy(PROXY, hold))).not.toContain(refusal);
});

test.each(['slotcache', 'redis'] as const)('with %s, no renewal that a fence waits for is routine', (engine) => {
  const host = leading(engine);
  const { version } = host.state.view;
  const holders = ['run of 10.0.0.1:7010', 'run of 10.0.0.1:7011', PROXY];
  const routine = () => holders.map((runId) => host.leases.isRoutine(runId, version));
  expect(routine()).toEqual([false, false, false]);
  for (const runId of holders.slice(0, 2)) host.leases.renewServer(runId, version);
  host.leases.renewProxy(PROXY, version);
  expect(routine()).toEqual([false, false, engine === 'slotcache']);
  host.time.run(500);
  expect(routine()).toEqual([false, false, false]);
  host.leases.renewProxy(PROXY, version);
  beginFailover(host);
  expect(routine()).toEqual([false, false, false]);
});
