/**
 * The findings that the drill `health` cannot cause at will on one machine.
 */
import { expect, test } from 'vitest';
import type { ClusterStatus } from '../../../src/nodes/config/api/cluster-status';
import { readInfo } from '../../../src/nodes/config/failover/info-reader';
import { findingsOf } from '../../../src/nodes/config/health/findings';
import { FakeHost } from './fake-host';

/** The kinds of the findings of a master and a replica on one machine. */
function kindsWith(replicaHealth: string, isFresh: boolean): string[] {
  const host = new FakeHost();
  const [master] = host.group(1, 'redis', 2);
  host.decide({ does: 'spread-slots', groups: [1], force: false });
  const observation = (id: string) => ({
    health: id === master.id ? 'up' : replicaHealth,
    problem: '',
    info: id === master.id || isFresh ? readInfo(String(host.servers.get(id)!.answer(['INFO']))) : null,
    ageMs: 0,
    failure: 'no answer',
  });
  return findingsOf(host.state, { observation } as unknown as ClusterStatus).map(({ health }) => health);
}

test.each([
  ['up', true, ['one-machine']],
  ['busy', true, ['one-machine']],
  ['busy', false, ['busy', 'no-failover', 'one-machine']],
  ['up', false, ['down', 'no-failover', 'one-machine']],
])('a replica that is %s (with a fresh INFO: %s) gives %j', (health, isFresh, kinds) => {
  expect(kindsWith(health, isFresh)).toEqual(kinds);
});
