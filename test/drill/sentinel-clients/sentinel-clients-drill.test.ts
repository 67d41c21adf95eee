/**
 * What real clients in Sentinel mode do when something fails or changes: under both master names of `slotcache node`, and at
 * a Redis with Sentinel. It prints its figures. Each event gets new clients, so that one that hangs spoils no other event.
 */
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { sum } from '../../../src/base';
import { addressOf } from '../../../src/net';
import { killChildren } from '../../harness/child';
import { build, hasProgram } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';
import { sleep, until } from '../../harness/until';
import { Zones, type Zone } from '../../harness/zones';
import { compileLibraries, hasLibraries, SEED_VALUE, SEEDS, SentinelClient, WAYS } from './clients';
import { askMaster, masterOf, slotcacheOn, startRedis, type Product } from './products';

interface Event {
  /** Resolves with a function if something must be mended afterwards. */
  readonly begin: (product: Product, zone: Zone) => Promise<unknown>;
  readonly isPlanned?: true;
  readonly reshapes?: true;
  /** Most clients wait for ever if the first of their Sentinels is silent, so here it comes last. */
  readonly isSilent?: true;
}

const EVENTS: Readonly<Record<string, Event>> = {
  "the master's process is killed": { begin: (product, zone) => product.killMaster(zone) },
  'a switch': { begin: (product) => product.switchMaster(), isPlanned: true },
  'growth to two groups': { begin: (product) => product.reshape!(2), isPlanned: true, reshapes: true },
  'back to one group': { begin: (product) => product.reshape!(1), isPlanned: true, reshapes: true },
  'a machine is killed': { begin: (product, zone) => product.killMachine(zone) },
  'a machine is cut off': { begin: async (_, zone) => (zone.cut(), () => zone.mend()), isSilent: true },
};
/** A client that does not work after so long has failed. */
const RECOVERY_MS = 20_000;
/** Sentinel closes the clients of a former master only ten seconds after a switch. */
const AFTERMATH_MS = { ours: 2000, redis: 14_000 };

let libraries: ReturnType<typeof compileLibraries>;

async function play(product: Product, event: Event) {
  await product.untilHealthy();
  const { host } = addressOf(await masterOf(product));
  const zone = product.zones.find((each) => each.host === host)!;
  const rank = (address: string): number => Number(address.startsWith(`${host}:`) === (event.isSilent === true));
  const sentinels = product.variables['CACHE_SENTINELS'].split(',').sort((a, b) => rank(a) - rank(b));
  const variables = { ...product.variables, CACHE_SENTINELS: sentinels.join() };
  const clients = Object.entries(libraries).flatMap(([name, command]) =>
    WAYS.map((way) => new SentinelClient(name, command, way, variables)),
  );
  for (const client of clients) await until(`${client.name} works`, () => client.worksSince(0));
  await sleep(1000);
  const startMs = performance.now();
  const mend = await event.begin(product, zone);
  // After a failure too, because lines from before it may still be in the pipes, and would count as a recovery.
  await sleep(event.isPlanned && !product.reshape ? AFTERMATH_MS.redis : AFTERMATH_MS.ours);
  const endMs = performance.now();
  await until('all work', () => clients.every((each) => each.worksSince(endMs)), RECOVERY_MS).catch(() => undefined);
  await Promise.all(clients.map(({ child }) => child.kill()));
  if (typeof mend === 'function') mend();
  await product.untilHealthy();
  const results = [];
  for (const client of clients) {
    const elements = await askMaster(product, 'LRANGE', client.list, '0', '-1');
    results.push({ name: client.name, works: client.worksSince(endMs), ...client.outcome(elements, startMs) });
  }
  return results;
}

type Results = Awaited<ReturnType<typeof play>>;

async function playAll(title: string, product: Product): Promise<Map<string, Results>> {
  const all = new Map<string, Results>();
  await product.untilHealthy();
  await askMaster(product, 'MSET', ...SEEDS.flatMap((key) => [key, SEED_VALUE]));
  for (const [name, event] of Object.entries(EVENTS)) {
    if (event.reshapes && !product.reshape) continue;
    const results = await play(product, event);
    all.set(name, results);
    const lines = results.map(
      ({ errors, lost, name: client, pauseMs, twice, works }) =>
        `${client}: ${works ? `pause ${pauseMs} ms` : 'FAILS'}, ${lost} lost, ${twice} twice, ${errors.length} errors ${errors.at(-1)?.slice(0, 90) ?? ''}`,
    );
    console.log([`${title}, ${name}: ${sum(results, ({ writes }) => writes)} writes`, ...lines].join('\n  '));
  }
  return all;
}

beforeAll(build);
afterEach(killChildren);

const canRun = hasLibraries && hasProgram('redis-server') && Zones.reasonAgainst() === null;

test.skipIf(!canRun)('each client that works with Sentinel works here', { timeout: 1_500_000 }, async () => {
  libraries = compileLibraries();
  const zones = Zones.make(3);
  onTestFinished(() => zones.dispose());
  const theirs = await playAll('Redis', await startRedis(zones.all));
  killChildren();
  for (const isDirect of [true, false]) {
    const title = isDirect ? 'direct name' : 'usual name';
    const ours = await withMachines(
      makeFolder(),
      async (machines) => playAll(title, await slotcacheOn(machines, zones.all, isDirect)),
      [],
      zones.all,
    );
    for (const [name, results] of ours) {
      for (const [i, { lost, misses, name: client, twice, works }] of results.entries()) {
        const where = `${title}, ${name}, ${client}`;
        expect.soft(misses, `${where}: keys that were missing`).toBe(0);
        if (theirs.get(name)?.[i].works !== false) expect.soft(works, `${where}: works`).toBe(true);
        if (EVENTS[name].isPlanned) expect.soft({ lost, twice }, where).toEqual({ lost: 0, twice: 0 });
      }
    }
  }
});
