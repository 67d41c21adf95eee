/** The stamp by which a scan notices a failover of an external server. */
import { expect, test } from 'vitest';
import { realWorld } from '../../../../src/base';
import { ExternalRoute } from '../../../../src/nodes/proxy/external/external-route';
import { Topology } from '../../../../src/parts/external';

/** Returns the stamp of a proxy that has seen masters at these ports, one after the other. */
function stampAfter(...ports: number[]): number {
  const node = { world: { ...realWorld(), log() {} }, external: { backends: [], noteLostWrites() {} } };
  const route = new ExternalRoute(node as any, { target: { kind: 'sentinel' } } as any, () => undefined);
  for (const port of ports) route['follow'](new Topology('sentinel', [[0, 16383, { host: '10.0.0.1', port }]]));
  return route.stamp;
}

test('a failover changes the stamp, also if both masters have the same by chance', () => {
  const ports = Array.from({ length: 2000 }, (_, i) => 6380 + i);
  const former = stampAfter(6379);
  const alike = ports.filter((port) => stampAfter(port) === former);
  expect(alike).not.toEqual([]);
  expect(ports.filter((port) => stampAfter(6379, port) === former)).toEqual([]);
  expect(ports.filter((port) => stampAfter(6379, port) !== stampAfter(port))).toEqual(alike);
});
