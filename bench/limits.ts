/**
 * Does a process stay within its memory, and what does a heavy client cost the others? A table of the drill `limits`.
 */
import { delimiter, dirname } from 'node:path';
import { MEMORY_SCENARIOS } from '../test/drill/limits/memory';
import { NEIGHBOUR_SCENARIOS } from '../test/drill/limits/neighbours';
import { passedDrill } from './faults';
import { newestPeers } from './peers';
import { CACHE_SERVER } from './programs';
import { circumstances, figure, type Options, type Report } from './table';

/** A plain Redis lacks the features of the first two, and has no limit for the third. */
const WITHOUT_PEER = ['filter', 'mirror', 'greedy'];

export async function benchLimits(options: Options): Promise<Report> {
  const [redis] = newestPeers();
  const sizes = options.quick ? ['--mib', '320', '--seconds', '1'] : ['--seconds', '5'];
  const { PATH } = process.env;
  process.env.PATH = `${dirname(redis.command)}${delimiter}${PATH}`;
  const rows = [];
  try {
    for (const [name, { does }] of Object.entries({ ...MEMORY_SCENARIOS, ...NEIGHBOUR_SCENARIOS })) {
      const valuesOf = async (...flags: string[]) =>
        (await passedDrill('limits', name, ...sizes, ...flags))[name].values!;
      const ours = await valuesOf();
      const peer = WITHOUT_PEER.includes(name) ? {} : await valuesOf('--peer');
      const cells = [
        ours['serverMiB'],
        ours['mirrorMiB'] ?? ours['proxyMiB'],
        peer['serverMiB'],
        ours['p99Ms'],
        peer['p99Ms'],
      ];
      const remark = Number(peer['errors']) > 0 ? ' (Redis fails)' : '';
      rows.push([
        does + remark,
        ...cells.map((value) => (value === undefined ? '' : figure(Math.ceil(Number(value))))),
      ]);
    }
  } finally {
    process.env.PATH = PATH;
  }
  return {
    name: 'limits',
    title: 'Peak resident memory, and the GET of another client',
    method: [
      'Each daemon has a `memory-limit` of 1 GiB and `maxmemory auto`; Redis has the same `maxmemory`. One run each.',
      'The other client asks every 2 ms, through the proxy or directly at Redis. A wait counts for each request that was due in it.',
      ...(await circumstances([CACHE_SERVER, redis], options)),
    ],
    columns: ['work', 'data node, MiB', 'proxy or mirror, MiB', 'Redis, MiB', 'p99, ms', 'Redis, ms'],
    rows,
  };
}
