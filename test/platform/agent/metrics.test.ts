/**
 * The gauge of a host, and the probe of a node.
 */
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir, totalmem } from 'node:os';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { NodeStatus } from '../../../src/platform/agent';
import { HostGauge, probeNode } from '../../../src/platform/agent/metrics';
import { residentBytesOf } from '../../../src/platform/agent/metrics/system';
import { Cgroup, realTimers, realWorld } from '../../../src/base';

describe.skipIf(process.platform !== 'linux')('HostGauge', () => {
  test('a real host has the memory of the machine', () => {
    const { memoryBytes, usedBytes } = new HostGauge(realWorld(), null, tmpdir(), new Cgroup(() => '')).usage([]);
    expect(memoryBytes).toBe(totalmem());
    expect(usedBytes).toBeGreaterThan(0);
  });

  test('a simulated host counts only the given processes', () => {
    let nowMs = 0;
    const clock = { wallMs: () => nowMs, monotonicMs: () => nowMs };
    const gauge = new HostGauge({ clock }, { memoryBytes: 2 ** 40, cores: 2 }, '/no/such/directory');
    const secondsIn = (mode: string) => [...gauge.samples()].find(([, , labels]) => labels?.['mode'] === mode)![1];
    nowMs += 10_000;
    expect(gauge.usage([])).toMatchObject({ memoryBytes: 2 ** 40, usedBytes: 0, cores: 2, cpuBusy: 0 });
    nowMs += 10_000;
    expect(gauge.usage([process.pid]).usedBytes).toBeGreaterThan(10e6);
    expect([secondsIn('user'), secondsIn('idle')]).toEqual([0, 20]);
    for (const before = process.cpuUsage(); process.cpuUsage(before).user < 30_000;);
    nowMs += 10_000;
    expect(gauge.usage([process.pid]).cpuBusy).toBeGreaterThan(0);
    expect(secondsIn('user')).toBeGreaterThan(0);
    expect(Number(secondsIn('user')) + Number(secondsIn('idle'))).toBeCloseTo(30);
  });

  test('a process that does not exist has no memory', () => expect(residentBytesOf(2 ** 30)).toBe(0));
});

describe('probeNode', () => {
  const status: NodeStatus = { id: 'a', state: 'running', pid: 1, ends: [], restarts: 2, residentBytes: 3 };

  /** @param isLate whether the time limit passes once the request has been handled */
  async function probe(listener: RequestListener, { pid = 1, isLate = false } = {}): Promise<string[]> {
    const server = createServer(listener);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => server.close().closeAllConnections());
    const after = (_: number, task: () => void): (() => void) => {
      if (isLate) server.on('request', task);
      return () => {};
    };
    const spec = { kind: 'server', metricsPort: (server.address() as AddressInfo).port } as const;
    const text = await probeNode({ timers: { ...realTimers, after } }, '127.0.0.1', spec, { ...status, pid });
    return text.split('\n').filter((line) => /^\w+_up /.test(line));
  }

  const answers: RequestListener = (_, response) => response.end('redis_up 1');
  const DOWN = ['slotcache_node_up 0', 'redis_up 0'];

  test('passes on the metrics of a node', async () => {
    expect(await probe(answers)).toEqual(['slotcache_node_up 1', 'redis_up 1']);
  });

  test('a node without a process is down, whoever has its port', async () => {
    expect(await probe(answers, { pid: 0 })).toEqual(DOWN);
  });

  test('a frozen node is down', async () => expect(await probe(() => {}, { isLate: true })).toEqual(DOWN));

  test.each<[string, RequestListener]>([
    ['fails', (_, response) => response.writeHead(500).end()],
    ['closes the connection', (request) => request.socket.destroy()],
    ['ends within its answer', (request, response) => response.write('redis_up', () => request.socket.destroy())],
    ['sends too much', (_, response) => response.end(Buffer.alloc(3 * 2 ** 20))],
  ])('a node that %s is down', async (_, listener) => expect(await probe(listener)).toEqual(DOWN));
});
