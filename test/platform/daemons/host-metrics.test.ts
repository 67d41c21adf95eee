/**
 * The agent's metrics of a real host, compared with those of node_exporter and checked by promtool.
 */
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import { expect, test } from 'vitest';
import { readExposition } from '../../../src/platform/admin/alerts/exposition';
import { keyOf } from '../../../src/platform/admin/alerts/series';
import { agentMetrics, HostGauge } from '../../../src/platform/agent/metrics';
import { realWorld } from '../../../src/base';
import { hasProgram } from '../../harness/daemon';
import { serve } from './prometheus-programs';

const COLLECTORS = 'cpu loadavg meminfo vmstat netdev netclass netstat diskstats filesystem'.split(' ');

function ownText(): string {
  return agentMetrics(new HostGauge(realWorld(), null, tmpdir()), {
    identity: { name: 'a', zone: 'b', business: 'c' },
    nodes: [],
    operations: [{ does: 'ensure', result: 'ok', count: 1 }],
    heartbeatAgeMs: 1,
  });
}

function valuesOf(text: string): Map<string, number> {
  const readings = readExposition(text, {}, (name) => name.startsWith('node_'))!;
  return new Map(readings.map(({ name, labels, value }) => [name + keyOf({ ...labels, device_error: '' }), value]));
}

test.skipIf(!hasProgram('promtool'))('promtool objects only to names of node_exporter', () => {
  const { stdout, stderr } = spawnSync('promtool', ['check', 'metrics'], { input: ownText(), encoding: 'utf8' });
  const objections = (stdout + stderr).split('\n').filter((line) => line !== '');
  expect(objections.filter((line) => !/^node_(memory|netstat)_\w+ .*'camelCase'$/.test(line))).toEqual([]);
});

test.skipIf(!hasProgram('prometheus-node-exporter'))('node_exporter has the same series and values', async () => {
  const url = await serve('prometheus-node-exporter', '/metrics', [
    '--collector.disable-defaults',
    '--collector.filesystem.mount-points-exclude=^/(dev|proc|sys)($|/)',
    ...COLLECTORS.map((name) => `--collector.${name}`),
  ]);
  const genuine = async () => valuesOf(await (await fetch(`${url}/metrics`)).text());
  const [before, own, after] = [await genuine(), valuesOf(ownText()), await genuine()];
  expect(own.size).toBeGreaterThan(20);
  const differing = [...own].filter(([key, value]) => {
    // node_exporter shows an unknown speed as a negative one, or not at all.
    if (key.startsWith('node_network_speed_bytes') && value === 0) return (before.get(key) ?? 0) > 0;
    // A counter lies between the two readings. A gauge moves in both directions, so only its unit is checked.
    const factor = /^node_(load|memory|filesystem)/.test(key) ? 3 : 1 + 1e-9;
    const ends = [before.get(key) ?? NaN, after.get(key) ?? NaN];
    return !(value >= Math.min(...ends) / factor && value <= Math.max(...ends) * factor);
  });
  expect(differing).toEqual([]);
});
