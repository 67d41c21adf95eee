/**
 * The two products of the drill, each on three machines in zones: slotcache under one of its master names, and Redis with
 * Sentinel. An event concerns the machine that the name leads to, and returns what mends it.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { realTimers } from '../../../src/base';
import { addressOf } from '../../../src/net';
import { logIn } from '../../../src/operations';
import { Child, READY } from '../../harness/child';
import { makeFolder } from '../../harness/folder';
import type { Machine } from '../../harness/machines';
import { insist, within } from '../../harness/until';
import type { Zone } from '../../harness/zones';
import { variablesIn, type Variables } from './clients';

type Mend = () => unknown;

export interface Product {
  readonly variables: Variables;
  readonly zones: readonly Zone[];
  killMaster(zone: Zone): Promise<Mend>;
  killMachine(zone: Zone): Promise<Mend>;
  switchMaster(): Promise<unknown>;
  /** Only slotcache has it. */
  reshape?(groups: number): Promise<unknown>;
  untilHealthy(): Promise<unknown>;
}

async function ask({ variables }: Product, address: string, words: readonly string[]): Promise<any> {
  const client = await logIn(
    realTimers,
    { ...addressOf(address), password: variables['CACHE_PASSWORD'] },
    { protocol: 2 },
  );
  return within(client.command(...words), 10_000).finally(() => client.close());
}

export async function masterOf(product: Product, sentinel = product.variables['CACHE_SENTINELS'].split(',')[0]) {
  const words = ['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', product.variables['CACHE_MASTER_NAME']];
  return ((await ask(product, sentinel, words)) as string[]).join(':');
}

export async function askMaster(product: Product, ...words: string[]): Promise<any> {
  return ask(product, await masterOf(product), words);
}

export async function slotcacheOn(
  machines: readonly Machine[],
  zones: readonly Zone[],
  isDirect: boolean,
): Promise<Product> {
  const [first] = machines;
  const printed = (...flags: string[]) => first.cachectl('url', '--sentinel', ...flags).then(variablesIn);
  const direct = await printed('--direct');
  const dataMaster = (): Promise<string> => masterOf({ ...product, variables: direct });
  const product: Product = {
    variables: isDirect ? direct : await printed(),
    zones,
    async killMaster() {
      const { host } = addressOf(await dataMaster());
      const { pids } = machines.find((machine) => machine.host === host)!;
      process.kill(
        pids.find((pid) => readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes('cache-server'))!,
        'SIGKILL',
      );
      return () => undefined;
    },
    async killMachine(zone) {
      const machine = machines[zones.indexOf(zone)];
      machine.crash();
      return () => machine.start();
    },
    switchMaster: () => first.cachectl('groups', 'switch', '1'),
    async reshape(groups) {
      await first.cachectl('shape', '--groups', String(groups));
      // This waits until the direct port is open again.
      await printed('--direct');
    },
    untilHealthy: () => first.untilHealthy(),
  };
  return product;
}

export async function startRedis(zones: readonly Zone[]): Promise<Product> {
  const password = 'drill';
  const start = (zone: Zone, lines: readonly string[], ...flags: string[]) => {
    const directory = makeFolder();
    const file = join(directory, 'redis.conf');
    writeFileSync(file, [`dir ${directory}`, `bind ${zone.host}`, `requirepass ${password}`, ...lines, ''].join('\n'));
    const run = (): Child => new Child([...zone.enter, 'redis-server', file, ...flags]);
    const daemon = { child: run(), restart: (): unknown => (daemon.child = run()) };
    return daemon;
  };
  const [{ host }] = zones;
  const common = ['appendonly yes', `masterauth ${password}`, 'repl-diskless-sync-delay 0'];
  const servers = zones.map((zone) => start(zone, zone.host === host ? common : [...common, `replicaof ${host} 6379`]));
  await Promise.all(servers.map(({ child }) => child.says(READY)));
  const rules = [
    `monitor m ${host} 6379 2`,
    `auth-pass m ${password}`,
    'down-after-milliseconds m 1000',
    'failover-timeout m 5000',
  ];
  const sentinels = zones.map((zone) =>
    start(
      zone,
      rules.map((rule) => `sentinel ${rule}`),
      '--sentinel',
    ),
  );
  const addresses = zones.map((zone) => `${zone.host}:26379`);
  const kill = async (...daemons: typeof servers): Promise<Mend> => {
    await Promise.all(daemons.map(({ child }) => child.end()));
    return () => daemons.forEach(({ restart }) => restart());
  };
  const isHealthy = async (): Promise<boolean> => {
    const master = await masterOf(product);
    for (const address of addresses) {
      const others = await Promise.all(
        ['REPLICAS', 'SENTINELS'].map((kind) => ask(product, address, ['SENTINEL', kind, 'm'])),
      );
      const flags = others.flat().map((fields: string[]) => fields[fields.indexOf('flags') + 1]);
      if (String(flags) !== 'slave,slave,sentinel,sentinel' || (await masterOf(product, address)) !== master)
        return false;
    }
    return String(await ask(product, master, ['INFO', 'replication'])).split('state=online').length === 3;
  };
  const product: Product = {
    variables: { CACHE_SENTINELS: addresses.join(), CACHE_MASTER_NAME: 'm', CACHE_PASSWORD: password },
    zones,
    killMaster: (zone) => kill(servers[zones.indexOf(zone)]),
    killMachine: (zone) => kill(servers[zones.indexOf(zone)], sentinels[zones.indexOf(zone)]),
    switchMaster: () => insist('a failover begins', () => ask(product, addresses[0], ['SENTINEL', 'FAILOVER', 'm'])),
    untilHealthy: () => insist('Redis is healthy', isHealthy),
  };
  return product;
}
