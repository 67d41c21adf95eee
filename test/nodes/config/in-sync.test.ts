/** Which replicas the config servers take for in sync, by what any Redis reports. */
import { expect, test } from 'vitest';
import { LEVEL } from '../../../src/nodes/config/state/levels';
import { ConfigState } from '../../../src/nodes/config/state/state';
import { FakeHost } from './fake-host';

/** The master writes all the time, and its replica applies a tenth of that while it has a link. */
function cluster() {
  const host = new FakeHost();
  host.voters = [1];
  host.decide({ does: 'name-cluster', clusterId: 'c'.repeat(40) });
  host.decide({ does: 'raise-level', level: LEVEL });
  const [master, replica] = host.group(1, 'redis', 2);
  host.time.timers.every(100, () => (master.offset += 100));
  const stall = host.time.timers.every(100, () => replica.isLinkUp && (replica.offset += 10));
  host.start();
  host.time.run(1000);
  const isInSyncAfter = (ms: number): boolean => {
    host.time.run(ms);
    return host.state.members.get(replica.id)!.gap === undefined;
  };
  /** Returns whether the replica takes over under config servers that have only their state. */
  const survivesCrash = (linkDownSeconds = 0): boolean => {
    for (const part of host.parts.all) part.stop();
    host.state = ConfigState.parse(JSON.stringify(host.state));
    master.health = 'gone';
    Object.assign(replica, { isLinkUp: false, linkDownSeconds });
    host.start();
    host.time.run(5000);
    return host.state.view.group(1)!.master!.id === replica.id;
  };
  return { host, master, replica, stall, isInSyncAfter, survivesCrash };
}

test('a replica that lags ever more stays in', () => {
  const { isInSyncAfter, survivesCrash } = cluster();
  expect([isInSyncAfter(20_000), survivesCrash()]).toEqual([true, true]);
});

test('one that makes no progress leaves', () => {
  const { stall, isInSyncAfter, survivesCrash } = cluster();
  stall();
  expect([isInSyncAfter(2500), isInSyncAfter(2000), survivesCrash()]).toEqual([true, false, false]);
});

test('one that is frozen leaves, even if its master may hear another replica', () => {
  const { replica, isInSyncAfter } = cluster();
  replica.health = 'frozen';
  expect(isInSyncAfter(2500)).toBe(false);
});

test('one without a link leaves, and returns only when it has caught up', () => {
  const { master, replica, isInSyncAfter, survivesCrash } = cluster();
  Object.assign(replica, { isLinkUp: false, linkDownSeconds: 0 });
  expect(isInSyncAfter(1000)).toBe(false);
  replica.isLinkUp = true;
  expect(isInSyncAfter(1000)).toBe(false);
  replica.offset = master.offset;
  expect([isInSyncAfter(500), survivesCrash()]).toEqual([true, true]);
});

test('one that reaches its goal stays out while it still lacks a gigabyte', () => {
  const { host, master, replica, isInSyncAfter } = cluster();
  Object.assign(replica, { isLinkUp: false, linkDownSeconds: 0 });
  expect(isInSyncAfter(1000)).toBe(false);
  replica.isLinkUp = true;
  expect(isInSyncAfter(1000)).toBe(false);
  master.offset += 2 ** 31;
  host.time.run(500);
  replica.offset += 2 ** 30;
  expect(isInSyncAfter(1000)).toBe(false);
  expect(host.monitor.describe(replica.id)['progress']).toMatch(/^catching up: 1(\.0+)? GiB behind/);
  replica.offset = master.offset;
  expect(isInSyncAfter(4000)).toBe(true);
});

test('one that lost its link long before any config server missed the master is refused, as by Sentinel', () => {
  expect(cluster().survivesCrash(39)).toBe(false);
});
