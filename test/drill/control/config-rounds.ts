/**
 * Rounds in which config servers are killed: the leader; the leader while a history of changes is recorded; all
 * at once. No group may change its master because of that. Data traffic may stop only if all of them are down and the
 * servers are stock ones, which cannot hold the lease of their group.
 */
import { askOf } from '../../harness/node';
import { insist, sleep } from '../../harness/until';
import { ConfigHistory } from './config-history';
import { longestGap } from './prober';
import { finishRound, type Round } from './round';
import { Traffic } from './round-traffic';

const LOOK_MS = 5;
/** The maximum time until the next successful change. */
const CHANGE_WITHIN_MS = 15_000;
/** How long a killed leader stays down. It is longer than a lease. */
const AWAY_MS = 1000;

/** The config leader is killed. Data traffic must not notice it. */
export const leader: Round = async (formation, random, number) => {
  const traffic = await Traffic.begin([formation.proxies[0]], `leader:${number}`, random);
  const epoch = await formation.epoch();
  const dead = await formation.leader();
  await dead.kill();
  const killedMs = performance.now();
  const alive = formation.configs.find((each) => each !== dead)!;
  let changedMs: number | null = null;
  while (changedMs === null && performance.now() < killedMs + CHANGE_WITHIN_MS) {
    const answer = await askOf(alive, ['SET', 'failover-interval-ms', '0']).catch(() => null);
    if (answer === null) await sleep(LOOK_MS);
    else changedMs = performance.now();
  }
  await dead.start();
  const written = await traffic.end(killedMs);
  const measured = {
    'time until the next change': (changedMs ?? Infinity) - killedMs,
    'longest silence': longestGap(written.all, killedMs).ms,
  };
  return finishRound(formation, written, epoch, 0, { measured });
};

/**
 * The config leader is killed while five clients write and read a setting, which must behave as a register (C1,
 * C2).
 */
export const leaders: Round = async (formation, random, number) => {
  const [traffic, history] = await Promise.all([
    Traffic.begin([formation.proxies[0]], `leaders:${number}`, random),
    ConfigHistory.begin(formation, `leaders:${number}`, random),
  ]);
  const epoch = await formation.epoch();
  const dead = await formation.leader();
  await dead.kill();
  const killedMs = performance.now();
  await sleep(AWAY_MS);
  await dead.start();
  const written = await traffic.end(killedMs);
  const problems = await history.end();
  const measured = {
    'longest time without a change': history.longestGap(killedMs),
    'longest silence': longestGap(written.all, killedMs).ms,
  };
  return finishRound(formation, written, epoch, 0, {
    measured,
    problems,
    aside: new Map([['changes and reads of a setting', history.length]]),
  });
};

/**
 * All config servers are killed at once, and restarted when all leases have lapsed.
 * The configuration must be the same, including the last acknowledged change (C4).
 */
export const allConfigs: Round = async (formation, random, number) => {
  const [traffic, history] = await Promise.all([
    Traffic.begin([formation.proxies[0]], `all-configs:${number}`, random),
    ConfigHistory.begin(formation, `all-configs:${number}`, random),
  ]);
  const epoch = await formation.epoch();
  const before = await formation.configuration();
  await Promise.all(formation.configs.map((config) => config.kill()));
  const killedMs = performance.now();
  await sleep(2 * AWAY_MS);
  const restartedMs = performance.now();
  await Promise.all(formation.configs.map((config) => config.start()));
  await insist('changes are committed again', async () => history.changedAfter(killedMs) !== null);
  const written = await traffic.end(killedMs);
  // The history includes reads of earlier acknowledged values. If such a value were lost, the history would not
  // be linearizable.
  const problems = await history.end();
  const after = await formation.configuration();
  if (after !== before) problems.push(`the configuration has changed:\n${before}\n${after}`);
  const { all } = written;
  const isStock = formation.engine === 'redis';
  if (!isStock && all.unknown > 0) problems.push(`${all.unknown} writes have an unknown outcome`);
  if (!isStock && !all.acknowledged.some(({ sentMs, ackedMs }) => sentMs > killedMs + AWAY_MS && ackedMs < restartedMs))
    problems.push('no write was acknowledged without config servers');
  return finishRound(formation, written, epoch, 0, {
    measured: {
      'time until the next change': history.changedAfter(killedMs)! - restartedMs,
      'longest silence': longestGap(all, killedMs).ms,
    },
    problems,
    ...(isStock && {
      aside: new Map([['unknown', all.unknown], ...all.errors]),
      served: { ...all, errors: new Map(), unknown: 0 },
    }),
  });
};
