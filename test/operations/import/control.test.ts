/**
 * The leader's part in a dual write with a URL or a Redis Cluster, on virtual time.
 */
import { expect, test } from 'vitest';
import { perform } from '../../../src/nodes/config/api/commands';
import { planDualWrite, type DualWriteRequest } from '../../../src/nodes/config/dual-write/commands';
import { levelOf } from '../../../src/nodes/config/state/levels';
import { openAccess } from '../../../src/parts/external';
import { NO_VERIFICATION } from '../../../src/nodes/mirror/comparison';
import { FakeHost } from '../../nodes/config/fake-host';

const COUNTS = { drained: -1, lagMs: 0, queued: 0, spooledBytes: 0, scanned: 0, copied: 0, failed: 0, dropped: 0 };

function makeLeader() {
  const host = new FakeHost();
  host.group(1, 'redis', 1);
  host.decide({ does: 'spread-slots', groups: [1], force: false });
  host.decide({ does: 'register-proxy', proxy: { runId: 'p', address: 'proxy:1', zone: '' } });
  host.start();
  const driver = host.parts.dualWrite!;
  const present = () => host.state.view.dualWrite!;

  /** Returns the refusal, or the level that the change needs. */
  function request(line: string): string | number {
    const { state, world } = host;
    const { operation } = perform(state, `DUALWRITE ${line}`.split(' ')) as {
      operation: { request: DualWriteRequest };
    };
    const context = { state, obstacles: driver, configPassword: 'key', random: world.random };
    const after = planDualWrite(operation.request, context);
    if (typeof after === 'string') return after;
    const command = {
      does: 'set-dual-write',
      before: present()?.version ?? 0,
      viewVersion: null,
      after,
      text: '',
    } as const;
    host.decide(command);
    driver.stateChanged();
    return levelOf(command);
  }

  /** Lets a mirror and the proxy report for some time. */
  function run(forMs: number, ofProxy: string, topology = {}): void {
    for (let ms = 0; ms < forMs; ms += 200) {
      const report = {
        ...COUNTS,
        version: present()?.version,
        state: 'checked',
        problem: '',
        feed: '',
        topology,
        verification: NO_VERIFICATION,
      };
      driver.renewProxy('p', host.state.view.version, ofProxy);
      driver.renewMirror('m', host.state.view.version, JSON.stringify(report));
      host.time.run(200);
    }
  }
  run(1200, '');
  return { host, present, request, run };
}

test('a dual write with a Redis Cluster runs when the proxies reach its masters', () => {
  const { present, request, run } = makeLeader();
  request('START FROM a:1');
  run(1000, 'reachable', { kind: 'cluster', seeds: ['c:1', 'b:1', 'no address'] });
  expect(present()).toMatchObject({ phase: 'starting', kind: 'cluster', seeds: ['b:1', 'c:1'], checksName: true });
  run(6000, 'reachable cluster', { kind: 'cluster', seeds: ['d:1'] });
  expect(present()).toMatchObject({ phase: 'running', seeds: ['d:1'] });
});

test('an update replaces the whole access, and only for the same address', () => {
  const { present, request, run } = makeLeader();
  request('START FROM rediss://app:first@a:1');
  run(1000, 'reachable single');
  const { access, epoch } = present();
  expect(request('UPDATE b:1')).toMatch(/^REFUSED .* with a:1/);
  request('UPDATE rediss://app:first@a:1');
  request('UPDATE a:1 SKIPUNKNOWNKEYS');
  expect(present()).toMatchObject({ access, epoch: epoch + 1, skipsUnknownKeys: true });
  request('UPDATE rediss://a:1 ACCESS {"serverName":"other"}');
  expect(openAccess(present().access!, 'key')).toMatchObject({ password: '', serverName: 'other' });
});
