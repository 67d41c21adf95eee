/** The headline figures, and the sentences that say with what, when and where they were measured. */
import { figure, renderTable, spanOf } from '../table';
import type { Measurements, Section } from './sections';

const LIST = new Intl.ListFormat('en-GB');

/** The benches from which the headline figures are taken. */
export const HEADLINE_BENCHES =
  'production cluster basket server proxy memory compression misses snapshot platform sentinel failover'.split(' ');

export function headlines(measured: Measurements): string {
  const of = measured.figures.bind(measured);
  const each = (ratios: number[]): string => ratios.map((ratio) => figure(ratio, 2, ' ×')).join(', ');
  const basket = (row: RegExp): string => each(of('basket', row, /best peer/));
  const bytes = (column: RegExp): string =>
    figure(Math.min(...of('memory', /^RSS per key, 10 M/, column)), 0, ' bytes');
  const [waits, peerWaits] = [/^cache-server/, /^redis-server/].map((column) => of('snapshot', /: during, ms/, column));
  const longer = waits.filter((ms, i) => ms > peerWaits[i]).length;
  const killed = (name: string): string => spanOf(of(name, /^master killed/, /median|result/), 0, ' ms');
  const idle = (column: RegExp): string =>
    `${spanOf(of('production', /^idle: %/, column), 1, ' % of a core')}; ${spanOf(of('production', /PSS/, column), 0, ' MB')}`;
  const loaded = (column: RegExp): string =>
    spanOf(of('production', /^4,000 requests.s: %/, column), 0, ' % of a core');
  const rows = [
    [
      'CPU of three machines at 4,000 requests a second',
      loaded(/^slotcache$/),
      `${loaded(/^Valkey/)} (Valkey with Sentinel)`,
    ],
    ['the same machines when idle', idle(/^slotcache$/), idle(/^Valkey/)],
    [
      'CPU of a whole cluster per SET or GET at full speed',
      spanOf(of('cluster', /pipeline(?!.*direct)/, /^ratio$/), 2, ' ×'),
      'Valkey Cluster',
    ],
    [
      'the same with cluster clients',
      spanOf(of('cluster', /direct cluster clients/, /^ratio$/), 2, ' ×'),
      'Valkey Cluster',
    ],
    [
      `server CPU in ${measured.section('basket').tables[1].rows.length} application workloads`,
      `geometric mean ${basket(/^geometric/)}; worst ${basket(/^worst/)}`,
      'Redis or Valkey',
    ],
    [
      'server CPU per small SET or GET, pipelines of 1, 16 and 64',
      each(of('server', /÷ (Redis|Valkey)/, /^mean$/)),
      'Redis or Valkey',
    ],
    ['proxy CPU for the same commands', each(of('proxy', /÷/, /^mean$/)), 'twemproxy'],
    [
      'memory per small key',
      `${bytes(/^cache-server/)}; ${spanOf(of('memory', /s3fifo/, /^cache-server/), 0)} if full with S3-FIFO`,
      bytes(/^(Redis|Valkey)/),
    ],
    [
      'resident memory for JSON documents, with compression',
      spanOf(of('compression', /^strings: resident memory of the process/, /^result$/), 2, ' ×'),
      'Valkey',
    ],
    ['misses of a full cache with equal memory', `${each(of('misses', /with LRU/, /result/))} (S3-FIFO)`, 'LRU'],
    [
      'longest wait while 10 million keys or elements are saved',
      spanOf(waits, 0, ' ms') + (longer > 0 ? `; worse in ${longer} of ${waits.length} cases` : ''),
      `${spanOf(peerWaits, 0, ' ms')} (Redis ${measured.version('snapshot', 'redis-server')})`,
    ],
    [
      'from `kill -9` of a master to the next write, median',
      `${killed('failover')}; ${killed('platform')} on the platform`,
      `${killed('sentinel')} (Sentinel)`,
    ],
  ];
  const peers = ['Redis', 'Valkey'].map((name) => `${name} ${measured.version('basket', name)}`);
  const together = spanOf(of('basket', /P=/, /^ratio$/), 2);
  return `${renderTable({ columns: ['less is better', 'slotcache', 'peer'], rows }, 'left')}

Unless it is named, the peer is the better of ${LIST.format(peers)}. Proxy and server together need ${together} times the CPU of Valkey alone.
${origin({ sections: HEADLINE_BENCHES.map((name) => measured.section(name)) })}`;
}

/** The few figures of README, each with its unit. */
export function highlights(measured: Measurements): string {
  const of = measured.figures.bind(measured);
  const bytes = (column: RegExp): string =>
    figure(Math.min(...of('memory', /^RSS per key, 10 M/, column)), 0, ' bytes');
  const waits = (column: RegExp): string => spanOf(of('snapshot', /: during, ms/, column), 0, ' ms');
  const killed = (name: string): string => spanOf(of(name, /^master killed/, /median|result/), 0, ' ms');
  const loaded = (column: RegExp): string =>
    spanOf(of('production', /^4,000 requests.s: %/, column), 0, ' % of a core');
  const workloads = measured.section('basket').tables[1].rows.length;
  const rows = [
    ['Memory for a small key', bytes(/^cache-server/), `${bytes(/^(Redis|Valkey)/)} (the better of Redis and Valkey)`],
    ['From `kill -9` of a master to the next write', killed('failover'), `${killed('sentinel')} (Redis with Sentinel)`],
    [
      'Longest wait while 10 million keys or elements are saved',
      waits(/^cache-server/),
      `${waits(/^redis-server/)} (Redis ${measured.version('snapshot', 'redis-server')})`,
    ],
    [
      `CPU of one server, mean of ${workloads} workloads`,
      spanOf(of('basket', /^geometric/, /best peer/), 2, ' times as much'),
      'the better of Redis and Valkey',
    ],
    [
      'CPU of three machines at 4,000 requests a second',
      loaded(/^slotcache$/),
      `${loaded(/^Valkey/)} (Valkey with Sentinel)`,
    ],
  ];
  return `${renderTable({ columns: ['Less is better', 'slotcache', 'Compared with'], rows }, 'left')}\n`;
}

/** Says whether all figures are from one build, and when and where they were measured. */
export function origin({ sections }: Pick<Measurements, 'sections'>): string {
  const [{ buildId }] = sections;
  const isOneBuild = buildId !== null && sections.every((each) => each.buildId === buildId);
  return `${isOneBuild ? 'All figures are from one build' : 'The figures are from several builds'} ${whenAndWhere(sections)}.`;
}

function whenAndWhere(sections: readonly Section[]): string {
  const dates = sections.map(({ date }) => date).sort();
  const period = [...new Set([dates[0], dates.at(-1)])].join(' to ');
  const machines = new Set(sections.map(({ processors }) => processors.replace(' × ', ' cores of ')));
  return `(${period}; ${LIST.format(machines)})`;
}
