/**
 * The drill `upgrade`: a cluster of an older version is upgraded node by node under traffic, and no client gets an error.
 *
 * An old node is stopped as its version documents: a master is switched first, and a proxy is drained. While the versions
 * are mixed, masters are switched, and slots with writers and blocked consumers move.
 */
import { basename, join } from 'node:path';
import type { Random } from '../../../src/base';
import { LEVEL } from '../../../src/nodes/config/state/levels';
import { slotOf } from '../../../src/slots';
import { askOf, infoOf, type Node } from '../../harness/node';
import { insist } from '../../harness/until';
import type { RoundOptions } from '../kill';
import { shuffled } from '../load';
import type { Report } from '../../harness/report';
import { startAll, upTo, type Cluster } from '../../harness/cluster';
import { Trial } from './trial';
import { loseConfigs, terminate } from './unnoticed';
import type { Workload } from '../../harness/workload';

type Order = (cluster: Cluster, random: Random) => readonly Node[];

const ORDERS: Readonly<Record<string, Order>> = {
  'configs-first': ({ configs, servers, proxies }) => [...configs, ...servers, ...proxies],
  'servers-first': ({ configs, servers, proxies }) => [...servers, ...proxies, ...configs],
  'proxies-first': ({ configs, servers, proxies }) => [...proxies, ...configs, ...servers],
  random: ({ all }, random) => shuffled(all, random),
};
export const ORDER_NAMES = Object.keys(ORDERS);

/** This is longer than a proxy holds a command, so a cluster that needs its config servers would give errors. */
const WITHOUT_CONFIGS_SECONDS = 7;
/** A drain always takes its whole time, which is 10 s by default. */
const DRAIN_MS = 2000;

/** The random order runs once for each round, with the next seed. The others run once. */
export async function drillUpgrade(
  oldPrograms: string,
  newPrograms: string,
  order: string,
  options: RoundOptions,
): Promise<Report> {
  const reports: Report[] = [];
  const seeds = upTo(order === 'random' ? options.rounds : 1).map((round) => options.seed + round - 1);
  const play = (trial: Trial) => upgrade(trial, newPrograms, ORDERS[order]);
  for (const seed of seeds) reports.push(await Trial.run(oldPrograms, { seed, checksTimes: true }, play));
  const names = Object.keys(reports[0].values ?? {});
  return {
    figures: reports.map(({ figures }, i) => `seed ${seeds[i]} ${figures}`).join('\n'),
    values: Object.fromEntries(names.map((name) => [name, reports.flatMap(({ values }) => values?.[name] ?? [])])),
    failures: reports.flatMap(({ failures }, i) => failures.map((each) => `seed ${seeds[i]}: ${each}`)),
  };
}

async function upgrade(trial: Trial, programs: string, order: Order): Promise<void> {
  const { cluster, workload } = await trial.startWithTraffic();
  // Old config servers never lengthen this limit, so their moves do not end on a loaded machine.
  await cluster.ask('SET', 'move-hold-ms', 1000);
  const settings = await cluster.settings();
  const nodes = order(cluster, trial.random);
  const startMs = performance.now();
  trial.figures.push(nodes.map(({ name }) => name).join(', '));
  for (const node of nodes) {
    await stopOld(trial, cluster, node);
    const [runtime, script, ...flags] = node.command;
    node.command = [runtime, join(programs, basename(script)), ...flags];
    await node.start();
    await cluster.untilHealthy();
    cluster.leaving.delete(node);
    await trial.settle();
    await switchAndMove(trial, cluster, workload);
  }
  trial.time('longest wait of a writer', workload.longestGapMs(startMs));
  await untilIdentified(cluster);
  const upgraded = await cluster.settings();
  for (const [name, value] of settings) trial.expect(upgraded.get(name) === value, `${String(name)} has changed`);
  await loseConfigs(trial, cluster, workload, WITHOUT_CONFIGS_SECONDS);
  await startAll(cluster.configs);
}

async function stopOld(trial: Trial, cluster: Cluster, node: Node): Promise<void> {
  if (cluster.proxies.includes(node)) {
    const fromMs = performance.now();
    await askOf(node, ['CONFIG', 'SET', 'drain-timeout', DRAIN_MS]);
    cluster.leaving.add(node);
    await terminate(trial, node, 'an old proxy', 'SIGQUIT');
    // An old proxy closes a blocked consumer even if a job is on its way there.
    trial.ledger.allowances.push({
      groups: cluster.groups,
      fromMs,
      toMs: performance.now(),
      allows: ({ kind }) => kind === 'lost jobs',
    });
    return;
  }
  for (const group of cluster.groups)
    if ((await cluster.masterOf(group)) === node) await switchMaster(trial, cluster, group);
  await terminate(trial, node, 'an old node');
}

async function switchMaster(trial: Trial, cluster: Cluster, group: number): Promise<void> {
  trial.note(`switch of group ${group}`);
  await cluster.ask('GROUP', 'SWITCH', group);
  await trial.settle({ switches: 1 });
}

async function switchAndMove(trial: Trial, cluster: Cluster, workload: Workload): Promise<void> {
  const groups = shuffled(cluster.groups, trial.random);
  await switchMaster(trial, cluster, groups[0]);
  const slot = slotOf(workload.tagOf(groups[1]));
  const source = (await cluster.view()).ownerOf(slot)!.id;
  const target = groups.find((group) => group !== source)!;
  trial.note(`move of slot ${slot} from group ${source} to group ${target}`);
  await cluster.move(String(slot), target);
  trial.expect((await cluster.view()).ownerOf(slot)!.id === target, `slot ${slot} has not moved`);
  await trial.settle();
}

async function untilIdentified(cluster: Cluster): Promise<void> {
  await insist('the cluster has the newest level', async () => (await cluster.view()).level === LEVEL);
  for (const group of cluster.groups) {
    for (const server of cluster.membersOf(group)) {
      await insist(`${server.name} has an identity`, async () => {
        const view = await cluster.view();
        const { node } = view.group(group)!.members.find(({ id }) => id === server.address)!;
        const info = await infoOf(server);
        return (
          info?.slotcache_cluster === view.cluster &&
          info.slotcache_data_group === String(group) &&
          info.slotcache_node === node
        );
      });
    }
  }
}
