/**
 * How many reads leave the zone of an application that uses `slotcache url --sentinel --zone` and `read-from nearest`.
 *
 * The data nodes count the reads that they have served, so the figure does not rest on the metric of the proxies.
 */
import { parseEnv } from 'node:util';
import { Redis } from 'ioredis';
import { sum } from '../../../src/base';
import { addressOf } from '../../../src/net';
import type { NodeListRow } from '../../../src/nodes/config';
import type { Machine } from '../../harness/machines';
import type { Report } from '../../harness/report';
import { sleep } from '../../harness/until';

const KEYS = 300;
const READS = 30_000;
const SHARE_MAX = 0.01;
const PROXY_PORT = 6380;
const METRICS_PORT_DISTANCE = 12_000;

export async function readsLeavingZone(machine: Machine, zone: string): Promise<Pick<Report, 'failures' | 'figures'>> {
  await machine.cachectl('settings', 'set', '--proxy', 'read-from', 'nearest');
  const printed = parseEnv(await machine.cachectl('url', '--sentinel', '--zone', zone)) as Record<string, string>;
  const password = printed['CACHE_PASSWORD'];
  const sentinels = printed['CACHE_SENTINELS'].split(',').map((address) => addressOf(address));
  const client = new Redis({ sentinels, name: printed['CACHE_MASTER_NAME'], password, sentinelPassword: password });
  const readAll = () => Promise.all(Array.from({ length: KEYS }, (_, i) => client.get(`near-${i}`)));
  try {
    for (let i = 0; i < KEYS; i++) await client.set(`near-${i}`, i);
    await readAll();
    await sleep(2000);
    const countLocal = () =>
      metricOf({ host: client.stream.remoteAddress!, port: PROXY_PORT }, /read_route_total.*"local_/);
    const [before, localBefore] = [await hitsOf(machine), await countLocal()];
    for (let count = 0; count < READS; count += KEYS) await readAll();
    await sleep(2000);
    const after = await hitsOf(machine);
    const proxy = after.find(({ id }) => addressOf(id).host === client.stream.remoteAddress);
    const inZone = sum(after, (row) =>
      row.zone === zone ? row.hits - before.find(({ id }) => id === row.id)!.hits : 0,
    );
    const left = proxy?.zone === zone ? READS - inZone : READS;
    const counted = (await countLocal()) - localBefore;
    const figures = `${left} of ${READS} reads have left zone ${zone}; the metric counts ${counted} as local`;
    return { figures, failures: left > SHARE_MAX * READS || counted !== READS - left ? [figures] : [] };
  } finally {
    client.disconnect();
  }
}

async function metricOf({ host, port }: { host: string; port: number }, name: RegExp): Promise<number> {
  const lines = (await (await fetch(`http://${host}:${port + METRICS_PORT_DISTANCE}/metrics`)).text()).split('\n');
  return sum(lines, (line) => (name.test(line) && !line.startsWith('#') ? Number(line.split(' ').at(-1)) : 0));
}

async function hitsOf(machine: Machine) {
  const rows = JSON.parse(await machine.cachectl('nodes', '--json')) as NodeListRow[];
  const hits = async ({ id, zone }: NodeListRow) => ({
    id,
    zone,
    hits: await metricOf(addressOf(id), /keyspace_hits_total/),
  });
  return Promise.all(rows.map(hits));
}
