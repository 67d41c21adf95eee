/** One node near the largest size that it supports, through a save, a restart and eviction. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { GIB } from '../../src/base';
import { askOf, connectResp3, type Node } from '../../test/harness/node';
import { load, NUMBERS_MAX, Template } from '../loader';
import { gauged, newCluster } from '../managed-groups';
import { BenchError } from '../processes';
import { CACHE_SERVER } from '../programs';
import { circumstances, figure, type Options, type Report } from '../table';
import { addProbe, takeTurns } from '../turns';
import { numberOf, untilField } from './fields';
import { below, noise, writeDuring } from './writer';

/** The loader counts only to ten million, so each of its commands sets a key for each of these prefixes. */
const PREFIXES = 'a b c d e f g h i j k'.split(' ');
const VALUE = `#######${noise(123)}`;
const WRITES_PER_SECOND = 1000;
const CHECKED_KEYS = 10_000;

export async function benchHuge(options: Options): Promise<Report> {
  const numbers = options.quick ? NUMBERS_MAX / 100 : NUMBERS_MAX;
  const flags = [
    '--save',
    '',
    '--maxmemory-policy',
    'allkeys-lru',
    '--memory-limit',
    '21gb',
    '--value-compression',
    'no',
  ];
  const node = newCluster({ groups: [] }).newNode('server', 'huge', flags);
  addProbe(node);
  await node.start();
  const fill = (prefixes: string[]) =>
    load(
      node.port,
      new Template('MSET', ...prefixes.flatMap((each) => [`${each}:#######`, VALUE])),
      0,
      numbers,
      numbers,
      4,
    );
  const rows = [await measure('fill', node, () => fill(PREFIXES))];
  const dataBytes = await numberOf(node, 'used_memory_dataset');
  rows.push(await measure('save', node, () => saveUnderWrites(node, numbers)));
  await node.kill();
  await node.start();
  rows.push(await measure('load', node, () => untilField(node, 'loading', '0')));
  await expectKeys(node, numbers);
  await askOf(node, ['CONFIG', 'SET', 'maxmemory', await numberOf(node, 'used_memory_dataset')]);
  rows.push(await measure(`${figure(numbers)} more keys`, node, () => fill(['z'])));
  await node.kill();
  return {
    name: 'huge',
    title: 'One large node',
    method: [
      `${figure(numbers * PREFIXES.length)} keys take ${figure(dataBytes / GIB, 1)} GiB, and their file ${figure(statSync(join(node.dir, 'dump.rdb')).size / GIB, 1)} GiB. ${figure(WRITES_PER_SECOND)} writes a second go on during the save. For the last row, the node is full under allkeys-lru.`,
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['job', 's', 'CPU, s', 'turns, p99.9, ms of CPU', 'longest', 'peak memory, GiB', 'evicted keys'],
    rows,
  };
}

async function measure(job: string, node: Node, work: () => Promise<unknown>): Promise<string[]> {
  const server = gauged(node);
  await takeTurns(server);
  const startMs = performance.now();
  const microsBefore = server.cpuMicros();
  await work();
  const cells = [
    job,
    figure((performance.now() - startMs) / 1000),
    figure((server.cpuMicros() - microsBefore) / 1e6),
    ...(await takeTurns(server)).slice(-2).map((ms) => figure(ms, 1)),
    figure(node.process.peakBytes / GIB, 2),
    figure(await numberOf(node, 'evicted_keys')),
  ];
  console.error(cells.join(' | '));
  return cells;
}

function anyPair(numbers: number): [key: string, value: string] {
  const digits = String(below(numbers)).padStart(7, '0');
  return [`${PREFIXES[below(PREFIXES.length)]}:${digits}`, VALUE.replace(/#+/, digits)];
}

/** The writes put other values there, which the file must not have. */
async function saveUnderWrites(node: Node, numbers: number): Promise<void> {
  const client = await connectResp3(node);
  await client.command('BGSAVE');
  const next = () => ['SET', anyPair(numbers)[0], VALUE];
  await writeDuring(client, WRITES_PER_SECOND, next, () => untilField(node, 'rdb_bgsave_in_progress', '0'));
  await client.close();
}

async function expectKeys(node: Node, numbers: number): Promise<void> {
  const pairs = Array.from({ length: CHECKED_KEYS }, () => anyPair(numbers));
  const values = (await askOf(node, ['MGET', ...pairs.map(([key]) => key)])) as string[];
  const isWhole = (await askOf(node, ['DBSIZE'])) === numbers * PREFIXES.length;
  if (!isWhole || pairs.some(([, value], i) => value !== values[i]))
    throw new BenchError('the restart has changed keys');
}
