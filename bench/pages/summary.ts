/** The headline figures, and the sentences that say with what, when and where they were measured. */
import { figure, renderTable, spanOf } from '../table';
import type { Measurements, Section } from './sections';

const LIST = new Intl.ListFormat('en-GB');

/** The benches from which README takes its figures. */
const README_BENCHES = ['memory', 'failover', 'snapshot', 'basket', 'production'];

/** The cells that README and the summary have in common. */
function cellsOf(measured: Measurements) {
  const of = measured.figures.bind(measured);
  const waits = (column: RegExp): string => spanOf(of('snapshot', /: during, ms/, column), 0, ' ms');
  const loaded = (column: RegExp): string =>
    spanOf(of('production', /^4,000 requests.s: %/, column), 0, ' % of a core');
  const otherWays = measured
    .columns('production', /^Valkey ./)
    .map((title) => `; ${loaded(new RegExp(`^${title}$`))} (${title.replace('Valkey', 'the same')})`);
  return {
    bytes: (column: RegExp) => figure(Math.min(...of('memory', /^RSS per key, 10 M/, column)), 0, ' bytes'),
    failover: (row: RegExp) => spanOf(of('failover', row, /^median$/), 0, ' ms'),
    loaded,
    loadedPeer: `${loaded(/^Valkey$/)} (Valkey with Sentinel)${otherWays.join('')}`,
    saving: [
      waits(/^cache-server/),
      `${waits(/^redis-server/)} (Redis ${measured.version('snapshot', 'redis-server')})`,
    ],
  };
}

export function headlines(measured: Measurements): string {
  const of = measured.figures.bind(measured);
  const { bytes, failover, loaded, loadedPeer, saving } = cellsOf(measured);
  const times = (name: string, row: RegExp, column: RegExp): string => spanOf(of(name, row, column), 2, ' ×');
  const idle = (column: RegExp): string =>
    `${spanOf(of('production', /^idle: %/, column), 1, ' % of a core')}; ${spanOf(of('production', /PSS/, column), 0, ' MB')}`;
  const latency = (column: RegExp): string =>
    [/^4,000.*median latency/, /^4,000.*p99\.9/]
      .map((row) => spanOf(of('production', row, column), 2, ' ms'))
      .join('; ');
  const rows = [
    [
      `CPU of one server in ${measured.workloads().length} application workloads`,
      `geometric mean ${times('basket', /^geometric/, /best peer/)}; worst ${times('basket', /^worst/, /best peer/)}`,
      'Redis or Valkey',
    ],
    ['CPU of three machines at 4,000 requests a second, without a proxy', loaded(/^slotcache$/), loadedPeer],
    ['the same through a proxy', loaded(/proxy$/), `${loaded(/HAProxy/)} (with HAProxy)`],
    ['their latency without a proxy: median; p99.9', latency(/^slotcache$/), latency(/^Valkey$/)],
    ['the same machines when idle', idle(/^slotcache$/), idle(/^Valkey$/)],
    [
      'CPU of a cluster per SET or GET at full speed, through the proxy',
      times('cluster', /pipeline(?!.*direct)/, /^ratio$/),
      'Valkey Cluster',
    ],
    ['the same with cluster clients', times('cluster', /direct cluster clients/, /^ratio$/), 'Valkey Cluster'],
    [
      'memory per small key',
      `${bytes(/^cache-server/)}; ${spanOf(of('memory', /s3fifo/, /^cache-server/), 0)} if full with S3-FIFO`,
      bytes(/^(Redis|Valkey)/),
    ],
    [
      'resident memory for JSON documents, with compression',
      times('compression', /^strings: resident memory of the process/, /^result$/),
      'Valkey',
    ],
    ['misses of a full cache with equal memory', `${times('misses', /with LRU/, /best peer/)} (S3-FIFO)`, 'LRU'],
    ['longest wait while 10 million keys or elements are saved', ...saving],
    [
      'failover of `slotcache node` after `kill -9` of a master, median',
      failover(/^`slotcache node`, master killed/),
      `${failover(/^Sentinel, master killed/)} (Sentinel)`,
    ],
    [
      'failover of separate daemons after a master freezes, median',
      failover(/^daemons, master frozen/),
      `${failover(/^Sentinel, master frozen/)} (Sentinel)`,
    ],
    [
      'calls of the loader when four workers share a cache',
      times('shared', /^calls of the loader ÷/, /^result$/),
      'an lru-cache in each worker',
    ],
  ];
  const peers = ['Redis', 'Valkey'].map((name) => `${name} ${measured.version('basket', name)}`);
  return `${renderTable({ columns: ['less is better', 'slotcache', 'peer'], rows }, 'left')}

Unless it is named, the peer is the better of ${LIST.format(peers)}.
${origin(measured)}`;
}

/** The few figures of README, each with its unit. */
export function highlights(measured: Measurements): string {
  const { bytes, failover, loaded, loadedPeer, saving } = cellsOf(measured);
  const rows = [
    ['Memory for a small key', bytes(/^cache-server/), `${bytes(/^(Redis|Valkey)/)} (the better of Redis and Valkey)`],
    [
      'Failover of `slotcache node` after `kill -9` of a master',
      failover(/^`slotcache node`, master killed/),
      `${failover(/^Sentinel, master killed/)} (Redis with Sentinel)`,
    ],
    ['Longest wait while 10 million keys or elements are saved', ...saving],
    [
      `CPU of one server, mean of ${measured.workloads().length} workloads`,
      spanOf(measured.figures('basket', /^geometric/, /best peer/), 2, ' times as much'),
      'the better of Redis and Valkey',
    ],
    ['CPU of three machines at 4,000 requests a second', loaded(/^slotcache$/), loadedPeer],
  ];
  return `${renderTable({ columns: ['Less is better', 'slotcache', 'Compared with'], rows }, 'left')}

The figures were measured with ${nodeAndMachine(README_BENCHES.map((name) => measured.section(name)))}, which all processes shared.`;
}

/** Says whether all figures are from one build, and when and where they were measured. */
export function origin({ sections }: Measurements): string {
  const [{ buildId }] = sections;
  const isOneBuild = buildId !== null && sections.every((each) => each.buildId === buildId);
  const dates = sections.map(({ date }) => date).sort();
  const period = [...new Set([dates[0], dates.at(-1)])].join(' to ');
  const builds = isOneBuild ? 'All figures are from one build' : 'The figures are from several builds';
  return `${builds} (${period}; ${nodeAndMachine(sections)}).`;
}

function nodeAndMachine(sections: readonly Section[]): string {
  const nodes = new Set(sections.map(({ node }) => node));
  const machines = new Set(sections.map(({ processors }) => processors.replace(' × ', ' cores of ')));
  return `Node ${LIST.format(nodes)} on ${LIST.format(machines)}`;
}
