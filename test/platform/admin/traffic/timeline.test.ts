import { expect, onTestFinished, test } from 'vitest';
import { ALERTS, type AlertRecord } from '../../../../src/platform/admin/alerts/records';
import type { Agents } from '../../../../src/platform/admin/hosts/agents';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import { timelineOf } from '../../../../src/platform/admin/traffic/timeline';
import { Fleet } from '../health/fleet';

test('the timeline has what concerns this cluster, newest first, also without its config servers', () => {
  const fleet = new Fleet();
  onTestFinished(() => fleet.close());
  const shop = { ...fleet.create('shop'), createdAtMs: 100 };
  const { host, id: node } = shop.nodes.find(({ kind }) => kind === 'server')!;
  const alert = (id: string, firedAtMs: number, labels: object, more = {}) => {
    const usual = { summary: id, business: shop.spec.business, resolvedAtMs: 0, isAnnounced: true };
    return ALERTS.put(id, { id, firedAtMs, labels, ...usual, ...more } as AlertRecord);
  };
  fleet.store.commit(
    alert('of the node', 400, { cluster: 'shop', host, pod: node }),
    alert('of its host', 500, { host }, { resolvedAtMs: 600, isAnnounced: false }),
    alert('of a neighbour', 400, { cluster: 'other', host }),
    alert('of another host', 400, { host: 'elsewhere' }),
    alert('of a deleted namesake', 10, { cluster: 'shop' }, { resolvedAtMs: 20 }),
    alert('of another business', 10, { cluster: 'shop' }, { business: 'payments' }),
    PLANS.put('t', { kind: 'restart', spec: shop.spec, steps: [{ text: `restart ${node}0` }] } as never),
    TASKS.put('t', {
      id: 't',
      cluster: 'shop',
      state: 'failed',
      createdBy: 'ann',
      createdAtMs: 200,
      endedAtMs: 0,
    } as never),
  );
  const ends = [{ atMs: 300, cause: 'crash', signal: null, exitCode: 134 }];
  const agents = { statusOf: ({ id }: { id: string }) => (id === node ? { ends } : {}), stateOf: () => 'running' };
  const sources = { store: fleet.store, agents: agents as unknown as Agents };

  const { events, missing } = timelineOf(sources, shop, null, { count: 20 });
  expect(events.map(({ durationMs, state, text }) => [text, state, durationMs])).toEqual([
    ['of its host', 'muted', 100],
    ['of the node', 'firing', null],
    [`${node} ended unexpectedly, with exit code 134`, 'crash', null],
    ['ann started the task restart', 'failed', null],
  ]);
  expect(missing).toEqual(['shop-config-1', 'shop-config-2', 'shop-config-3']);
  expect(timelineOf(sources, shop, [], { count: 20, node })).toEqual({ events: events.slice(0, 3), missing: [] });
  expect(() => timelineOf(sources, shop, [], { count: 1, node: 'x' })).toThrow("there is no node 'x'");
});
