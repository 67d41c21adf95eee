/**
 * The drill `health`: a cluster names what is wrong with it, and stays quiet while it is only busy or far apart.
 */
import { sum } from '../../../src/base';
import type { StatusReply } from '../../../src/nodes/config';
import { Child } from '../../harness/child';
import { upTo } from '../../harness/cluster';
import { Folder } from '../../harness/folder';
import type { Node } from '../../harness/node';
import { milliseconds, type Report } from '../../harness/report';
import { insist, sleep } from '../../harness/until';
import { MISTAKES, type Mistake } from './mistakes';
import { PASSWORD, SecureCluster } from './secure-cluster';

export interface HealthOptions {
  /** The number of mistakes, of which the seed chooses the first. */
  readonly rounds: number;
  readonly seed: number;
  readonly seconds: number | undefined;
  readonly checksTimes: boolean;
}

interface Variant {
  readonly does: string;
  readonly groups?: number;
  readonly delayMs?: number;
  /** Resolves with the figures. */
  play(cluster: SecureCluster, options: HealthOptions, failures: string[]): Promise<string>;
}

const NAMED_MS_MAX = 10_000;

export const HEALTH_VARIANTS: Readonly<Record<string, Variant>> = {
  mistakes: { does: 'each usual mistake is named with its cause, until it is mended', play: playMistakes },
  'full-load': {
    does: 'redis-benchmark at both proxies, and a rebalance, cause no finding',
    groups: 2,
    play: playLoad,
  },
  'slow-links': { does: '60 ms in each direction between all daemons cause no pause', delayMs: 60, play: playWrites },
  'busy-loops': {
    does: 'nor do 16 busy loops',
    async play(...args) {
      // A loop also ends if this process is killed.
      const loops = upTo(16).map(() => new Child(['sh', '-c', `while kill -0 ${process.pid}; do :; done`]));
      return playWrites(...args).finally(() => Promise.all(loops.map((loop) => loop.end())));
    },
  },
};

export async function drillHealth(programs: string, name: string, options: HealthOptions): Promise<Report> {
  const variant = HEALTH_VARIANTS[name];
  const folder = new Folder();
  const cluster = new SecureCluster(programs, folder.path, variant.delayMs);
  const failures: string[] = [];
  let figures = 'not completed';
  try {
    await cluster.start(variant.groups);
    figures = await variant.play(cluster, options, failures);
  } catch (error) {
    failures.push((error as Error).stack!);
  }
  await cluster.stop();
  if (failures.length === 0) folder.dispose();
  return { figures, failures: failures.length === 0 ? [] : [`see ${folder.path}`, ...failures] };
}

function textsOf({ notes = [], problems, verdict }: StatusReply): string[] {
  return [
    ...problems!.map((each) => `${each.severity} ${each.role} ${each.health}: ${each.problem} ${each.remedy}`),
    ...notes.filter((note) => note.includes('keeps refusing')).map((note) => `${verdict} ${note}`),
  ];
}

async function playMistakes(cluster: SecureCluster, options: HealthOptions, failures: string[]): Promise<string> {
  const all = Object.entries(MISTAKES);
  const played = upTo(options.rounds).map((i) => all[((options.seed - 1) * options.rounds + i - 1) % all.length]);
  const lines: string[] = [];
  for (const [name, mistake] of played) {
    const [namedMs, goneMs] = await playMistake(cluster, name, mistake);
    lines.push(`\n    ${name}: named after ${milliseconds(namedMs)}, gone after ${milliseconds(goneMs)}`);
    if (options.checksTimes && Math.max(namedMs, goneMs) > NAMED_MS_MAX) failures.push(`${name}: too slow`);
  }
  return `${played.length} mistakes${lines.join('')}`;
}

/** Resolves with the time until it is named, and with the time from its remedy until the cluster is healthy. */
async function playMistake(cluster: SecureCluster, name: string, mistake: Mistake): Promise<[number, number]> {
  const [master, ...replicas] = await cluster.members();
  const [proxy, otherProxy] = cluster.proxies;
  const follower = cluster.configs[(await cluster.status()).leader % cluster.configs.length];
  const isReady = (node: Node): Promise<boolean> =>
    cluster.fetch(node, '/ready').then(
      ({ ok }) => ok,
      () => false,
    );
  const mend = await mistake.make({ cluster, master, replicas, proxy, follower });
  const madeMs = performance.now();
  await insist(`${name}: it is named`, async () => {
    const texts = textsOf(await cluster.status());
    if (!texts.some((text) => mistake.finding.test(text))) throw new Error(texts.join(' | '));
    return true;
  });
  const namedMs = performance.now() - madeMs;
  const expected = String([mistake.takesProxyOut !== true, true]);
  await insist(`${name}: the proxies are ready: ${expected}`, async () => {
    return String([await isReady(proxy), await isReady(otherProxy)]) === expected;
  });
  await mend();
  const mendedMs = performance.now();
  await cluster.untilHealthy();
  return [namedMs, performance.now() - mendedMs];
}

async function playLoad(cluster: SecureCluster, { seconds = 600 }: HealthOptions, failures: string[]): Promise<string> {
  const { authority, control, identity, proxies } = cluster;
  const login = ['--tls', '--cacert', authority.cert, '--cert', identity.cert, '--key', identity.key, '-a', PASSWORD];
  const work = '-t set,get -r 1000000 -n 200000 -d 100 -P 16 -c 25 -l -q'.split(' ');
  const loads = proxies.map(({ port }) => new Child(['redis-benchmark', '-p', String(port), ...login, ...work]));
  const rebalanced = sleep(100 * seconds).then(async () => {
    const plan = await control.read('SHAPE PLAN', 2, 'MAXMEMORY', 0);
    await control.change('REBALANCE START', plan.basis, plan.plan);
  });
  rebalanced.catch(() => undefined);
  const findings = new Set<string>();
  let [views, bad] = [0, 0];
  for (const endMs = performance.now() + 1000 * seconds; performance.now() < endMs; views++) {
    const texts = textsOf(await cluster.status());
    for (const text of texts) findings.add(text);
    bad += Number(texts.length > 0);
    await sleep(200);
  }
  await rebalanced;
  const moves = await control.read('MOVE LIST');
  const requests = sum(await control.read('TOP'), ({ counters }) => counters?.requests ?? 0);
  failures.push(
    ...findings,
    ...loads.filter(({ isAlive }) => !isAlive).map(({ stderr }) => `a load has ended: ${stderr}`),
  );
  if (moves.done === 0 || moves.left + moves.failed > 0)
    failures.push(`the rebalance has not ended: ${JSON.stringify(moves)}`);
  await Promise.all(loads.map((load) => load.end()));
  return `${bad} of ${views} verdicts had a finding; ${moves.done} moves; ${Math.round(requests / seconds)} requests per second`;
}

async function playWrites(cluster: SecureCluster, options: HealthOptions, failures: string[]): Promise<string> {
  const { checksTimes, seconds = 180 } = options;
  const logged = cluster.all.map(({ log }) => log.length);
  const endMs = performance.now() + 1000 * seconds;
  let [writes, longestMs] = [0, 0];
  const write = async (proxy: Node): Promise<void> => {
    const client = await cluster.connect(proxy);
    for (let count = 1; performance.now() < endMs; count++, writes++) {
      const sentMs = performance.now();
      const reply = await client.command('INCR', proxy.name).catch(String);
      if (reply !== count) return void failures.push(`write ${count} at ${proxy.name} gets ${String(reply)}`);
      longestMs = Math.max(longestMs, performance.now() - sentMs);
      await sleep(20);
    }
  };
  await Promise.all(cluster.proxies.map(write));
  const log = cluster.all.map((node, i) => node.log.slice(logged[i])).join('');
  const [pauses, links, elections] = [
    /writes are paused/g,
    /Following config server/g,
    /This config server leads/g,
  ].map((line) => log.match(line)?.length ?? 0);
  if (checksTimes && pauses > 0) failures.push(`writes were paused ${pauses} times`);
  return `${writes} writes, the longest ${milliseconds(longestMs)}; ${pauses} pauses, ${links} new links, ${elections} elections`;
}
