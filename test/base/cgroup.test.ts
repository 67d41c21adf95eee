import { expect, test, vi } from 'vitest';
import { HostGauge } from '../../src/platform/agent/metrics';
import { Cgroup, memoryLimitBytes, realWorld } from '../../src/base';

function cgroup(own: string, files: Record<string, string | number>): Cgroup {
  const all = new Map(Object.entries(files).map(([name, text]) => [`/sys/fs/cgroup/${name}`, `${text}\n`]));
  return new Cgroup((path) => (path === '/proc/self/cgroup' ? own : (all.get(path) ?? '')));
}

const LIMITED = {
  'version 2, with the lower limits at the parent': cgroup('0::/pod/node\n', {
    'pod/node/memory.max': 9000,
    'pod/node/cpu.max': 'max 100000',
    'pod/memory.max': 4096,
    'pod/memory.high': 'max',
    'pod/memory.current': 1300,
    'pod/memory.stat': 'inactive_file 200\nactive_file 100',
    'pod/cpu.max': '50000 100000',
    'pod/cpu.stat': 'usage_usec 3000000',
  }),
  'version 1, mounted at the group of the container': cgroup('4:memory:/docker/a\n2:cpu,cpuacct:/docker/a\n0::/\n', {
    'memory/memory.limit_in_bytes': 4096,
    'memory/memory.usage_in_bytes': 1300,
    'memory/memory.stat': 'inactive_file 1\ntotal_inactive_file 300',
    'cpu/cpu.cfs_quota_us': 50_000,
    'cpu/cpu.cfs_period_us': 100_000,
    'cpuacct/cpuacct.usage': 3e9,
  }),
};

test.each(Object.entries(LIMITED))('the agent reports the limits of %s', (_, group) => {
  expect(group.cpu(2)).toEqual({ cores: 0.5, usedSeconds: 3 });
  const usage = new HostGauge(realWorld(), null, '.', group).usage([]);
  expect(usage).toMatchObject({ memoryBytes: 4096, usedBytes: 1000, cores: 0.5 });
});

test('finds the limit of an ancestor that a task cannot see', () => {
  const group = cgroup('4:memory:/ecs/task\n', { 'memory/memory.stat': 'hierarchical_memory_limit 4096' });
  expect(group.memory()).toMatchObject({ limitBytes: 4096 });
});

test('finds no limit where none is below the machine', () => {
  const groups = [
    cgroup('', {}),
    cgroup('0::/\n', { 'memory.max': 'max', 'cpu.max': '800000 100000' }),
    cgroup('4:memory:/\n1:cpu:/\n', {
      'memory/memory.limit_in_bytes': '9223372036854771712',
      'cpu/cpu.cfs_quota_us': -1,
      'cpu/cpu.cfs_period_us': 100_000,
    }),
  ];
  for (const group of groups) expect([group.memory(), group.cpu(2)]).toEqual([null, null]);
});

test('only version 2 counts sockets, and not at the root of a machine', () => {
  const stat = 'anon 1\nsock 8192';
  expect(cgroup('0::/a/b\n', { 'a/memory.stat': stat, 'a/memory.max': 'max' }).socketBytes()).toBe(8192);
  expect(cgroup('0::/\n', { 'memory.stat': stat }).socketBytes()).toBeNull();
  expect(cgroup('4:memory:/\n', { 'memory/memory.stat': 'rss 1' }).socketBytes()).toBeNull();
});

test.runIf(process.platform === 'linux')('a reservation, which Node reports as a constraint, is no limit', () => {
  using _ = vi.spyOn(process, 'constrainedMemory').mockReturnValue(4096);
  expect(memoryLimitBytes()).not.toBe(4096);
});
