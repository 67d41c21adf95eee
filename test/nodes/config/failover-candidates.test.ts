/**
 * The report on a change of master says why each member was chosen or not.
 */
import { expect, test } from 'vitest';
import { ConfigState } from '../../../src/nodes/config';
import { FakeHost, type FakeServer } from './fake-host';

function cluster(...replicas: Partial<FakeServer>[]): { host: FakeHost; servers: FakeServer[] } {
  const host = new FakeHost();
  const servers = host.group(1, 'slotcache', 1 + replicas.length);
  host.confirmMembers(1);
  host.start();
  host.time.run(1000);
  for (const [i, changes] of replicas.entries()) Object.assign(servers[i + 1], changes);
  return { host, servers };
}

function failOver(...replicas: Partial<FakeServer>[]): FakeHost {
  const { host, servers } = cluster(...replicas);
  servers[0].health = 'gone';
  host.othersReportDown(servers[0].id, 'refused');
  host.time.run(3000);
  return host;
}

test.each<[string, Partial<FakeServer>]>([
  ['offset', { offset: 150 }],
  ['priority', { offset: 300, priority: 101 }],
  ['priority-zero', { offset: 300, priority: 0 }],
  ['other-stream', { offset: 300, stream: 'other' }],
  ['silent', { health: 'frozen' }],
  ['tie', { offset: 200 }],
])('a replica loses by %s', (verdict, changes) => {
  const [winner, loser] = failOver({ offset: 200 }, changes).state.reports[0].candidates!;
  expect(winner).toMatchObject({ offset: 200, priority: 100, verdict: 'chosen' });
  expect(loser).toMatchObject({ offset: changes.offset ?? -1, verdict });
});

test('a planned switch compares nobody', () => {
  const { host, servers } = cluster({}, {});
  host.driver.request('planned', 1, servers[2].id, 'test', () => undefined);
  host.time.run(1000);
  expect(host.state.reports[0].candidates).toMatchObject([
    { member: servers[1].id, offset: -1, verdict: 'not-requested' },
    { member: servers[2].id, priority: 100, verdict: 'chosen' },
  ]);
});

test('a snapshot keeps the candidates, and one without them can be read', () => {
  const { state } = failOver({ offset: 200 }, { offset: 150 });
  expect(ConfigState.parse(JSON.stringify(state)).reports).toEqual(state.reports);
  const older = JSON.stringify(state, (name, value: unknown) => (name === 'candidates' ? undefined : value));
  expect(ConfigState.parse(older).reports[0]).not.toHaveProperty('candidates');
});
