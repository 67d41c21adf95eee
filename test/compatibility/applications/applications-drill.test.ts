/**
 * Real frameworks through the proxy of a real cluster, with their default key names. Each queue has a database of its own.
 * The tests of a cluster are the steps of one story, so they run in their order.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { connect, keyPrefix, startGateway } from 'slotcache';
import { Cluster } from '../../harness/cluster';
import { build, endAll, ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { infoOf } from '../../harness/node';
import { insist, PATIENCE_MS, until } from '../../harness/until';
import { environmentFor, LIBRARIES, missingFrameworks, QUEUES, type Command } from './frameworks';
import { RunningQueue } from './running-queue';

/** The database of the libraries that need each mode. */
const DATABASES = { spread: 0, split: 1, whole: 2 };
const FIRST_QUEUE_DATABASE = 3;
const JOB_INTERVAL_MS = 100;
/** No more jobs are sent while this many wait, so that a slow machine gets less work. */
const WAITING_JOBS_MAX = 20;
/** Replication is asynchronous, so a failover may cost the jobs that were under way. */
const FAILOVER_LOSS_MAX = 5;

const missing = missingFrameworks();

let cluster: Cluster;
let queues: RunningQueue[] = [];

async function start(groups: number[]): Promise<void> {
  build();
  cluster = new Cluster(join(ROOT, 'dist/bin'), makeFolder(), { configs: 1, groups: groups.map(() => 2), proxies: 1 });
  await cluster.start();
}

function startProducers(): void {
  queues = QUEUES.map((framework, i) => {
    const database = FIRST_QUEUE_DATABASE + i;
    return new RunningQueue(framework, database, url(database));
  });
}

async function stop(): Promise<void> {
  for (const queue of queues.splice(0)) await queue.stop();
  await cluster.stop();
  await endAll();
}

async function runLibrary([program, ...args]: Command, database: number, address = url(database)): Promise<void> {
  const client = await connect(address);
  await client.command('FLUSHDB').finally(() => client.close());
  await promisify(execFile)(program, args, { env: environmentFor(address), timeout: PATIENCE_MS });
}

const url = (database: number) => `redis://${cluster.proxies[0].address}/${database}`;
const cachectl = (line: string) => cluster.cachectl(...line.split(' '));

async function addGroup(group: number): Promise<void> {
  await cluster.addMember(group);
  const replica = await cluster.addMember(group);
  await until(async () => (await infoOf(replica))?.master_link_status === 'up');
}

/** Resolves when the replica has become the master, and has a new replica. */
async function killMaster(group: number): Promise<void> {
  const master = await cluster.masterOf(group);
  await master.kill();
  await until(async () => (await cluster.masterOf(group)) !== master);
  await cachectl(`groups remove ${group} ${master.address}`);
  await cluster.addMember(group);
}

/** The groups whose masters have keys of this database. */
async function groupsWith(database: number): Promise<number[]> {
  const infos = await Promise.all(cluster.groups.map(async (group) => infoOf(await cluster.masterOf(group))));
  return cluster.groups.filter((_, i) => `db${database}` in infos[i]!);
}

/** Waits until the check passes for each queue. No process may have ended. */
async function eachQueue(check: (queue: RunningQueue, index: number) => void): Promise<void> {
  for (const [index, queue] of queues.entries()) {
    await insist('the check passes', () => queue.hasEnded || (check(queue, index) ?? true));
    expect(queue.hasEnded, queue.log).toBe(false);
  }
}

/** Sends jobs before, during and after an action. */
async function withJobs(action: () => Promise<unknown>): Promise<void> {
  const timer = setInterval(() => {
    for (const queue of queues) if (queue.sent - queue.done.length < WAITING_JOBS_MAX) queue.send(1);
  }, JOB_INTERVAL_MS);
  try {
    await untilNewJobsRun();
    await action();
    await untilNewJobsRun();
  } finally {
    clearInterval(timer);
  }
}

function untilNewJobsRun(): Promise<void> {
  const firsts = queues.map(({ sent }) => sent);
  return eachQueue((queue, i) => expect(queue.done.at(-1) ?? 0, queue.log).toBeGreaterThan(firsts[i] + 2));
}

/** Each job that is sent during the action must be accepted, and must run exactly once. */
async function expectEachJobOnce(action: () => unknown): Promise<void> {
  const firsts = queues.map(({ sent }) => sent);
  await action();
  await eachQueue((queue, i) => {
    const isNew = (job: number) => job >= firsts[i];
    const jobs = [...Array(queue.sent).keys()].filter(isNew);
    expect(queue.accepted.filter(isNew), queue.log).toEqual(jobs);
    expect(queue.done.filter(isNew), queue.log).toEqual(jobs);
  });
}

function expectKeysIn(group: number): Promise<true> {
  return insist(`only group ${group} has keys`, async () => {
    // A queue without waiting jobs may have no keys.
    const groups = await Promise.all(queues.map(({ database }) => groupsWith(database)));
    return String([...new Set(groups.flat())]) === String(group);
  });
}

async function moveQueuesTo(group: number): Promise<void> {
  for (const { database } of queues) await cachectl(`databases move ${database} ${group}`);
  await expectKeysIn(group);
}

test('the frameworks are installed', ({ skip }) => {
  if (missing !== null) skip(missing);
  expect(missing).toBeNull();
});

describe.skipIf(missing !== null)('a cluster of two groups', () => {
  beforeAll(async () => {
    await start([1, 2]);
    for (const mode of ['split', 'whole'] as const) await cachectl(`databases set ${DATABASES[mode]} ${mode}`);
    // Symfony's script uses keys that it does not declare, which stops plans. It copes if they are in another group.
    await cachectl(`databases divide ${DATABASES.split}`);
  });
  afterAll(stop);

  test.each(LIBRARIES)('$name works in a $mode database', ({ command, mode }) => runLibrary(command, DATABASES[mode]));

  test('jobs that wait in whole databases run after a move', async () => {
    for (const i of QUEUES.keys()) await cachectl(`databases set ${FIRST_QUEUE_DATABASE + i} whole --group 2`);
    startProducers();
    await expectEachJobOnce(async () => {
      for (const queue of queues) queue.send(50);
      await eachQueue((queue) => expect(queue.accepted, queue.log).toHaveLength(50));
      await expectKeysIn(2);
      await moveQueuesTo(1);
      for (const queue of queues) queue.startWorker();
    });
  });

  test('no worker ends when the master of its jobs is killed', async () => {
    await withJobs(() => killMaster(1));
    await eachQueue(({ sent, done, log }) =>
      expect(sent - new Set(done).size, log).toBeLessThanOrEqual(FAILOVER_LOSS_MAX),
    );
  });

  test('no job is lost while the cluster grows, and the databases move on', async () => {
    await addGroup(3);
    await expectEachJobOnce(() =>
      withJobs(async () => {
        await cachectl('rebalance --yes');
        await moveQueuesTo(3);
      }),
    );
  });

  test.each(LIBRARIES)('$name still works', ({ command, mode }) => runLibrary(command, DATABASES[mode]));
});

describe.skipIf(missing !== null)('a cluster of one group', () => {
  beforeAll(() => start([1]));
  afterAll(stop);

  test.each(LIBRARIES)('$name works without a mode', ({ command }) => runLibrary(command, 0));

  test('jobs run without a mode', async () => {
    startProducers();
    for (const queue of queues) queue.startWorker();
    await expectEachJobOnce(() => queues.forEach((queue) => queue.send(20)));
  });

  test('a plan stops, and loses no job once the databases that it names are whole', async () => {
    await addGroup(2);
    await expectEachJobOnce(() =>
      withJobs(async () => {
        // Huey alone uses one key at a time.
        const named = queues.filter(({ framework }) => framework.name !== 'Huey').map(({ database }) => database);
        for (const database of [0, ...named]) {
          const remedy = `databases set ${database} whole`;
          await expect(cachectl('rebalance --yes')).rejects.toThrow(remedy);
          await cachectl(remedy);
        }
        await cachectl('rebalance --yes');
        await cachectl('groups drain 1');
        await expectKeysIn(2);
      }),
    );
  });
});

describe.skipIf(missing !== null).each([
  ['$:', 'whole'],
  ['{$}:', 'spread'],
])('two tenants with the prefix %s in one %s database', (form, mode) => {
  let gateways: Awaited<ReturnType<typeof startGateway>>[] = [];

  beforeAll(async () => {
    await start([1, 2]);
    if (mode === 'whole') await cachectl('databases set 1 whole');
    const configServers = cluster.configs.map(({ address }) => address);
    const gatewayOf = (name: string) =>
      startGateway({ configServers, use: [keyPrefix(() => form.replace('$', name), { transparent: true })] });
    gateways = await Promise.all(['ada', 'bob'].map(gatewayOf));
  });
  afterAll(() => Promise.all(gateways.map((each) => each.stop())).then(stop));

  test.each(LIBRARIES)('$name works for both at once', async ({ command }) => {
    await Promise.all(gateways.map((each) => runLibrary(command, 1, `${each.url}/1`)));
  });

  test.each(QUEUES)('each worker of $name runs only the jobs of its tenant', async (framework) => {
    queues = gateways.map((each) => new RunningQueue(framework, 1, `${each.url}/1`));
    onTestFinished(() => Promise.all(queues.splice(0).map((queue) => queue.stop())).then(() => undefined));
    for (const queue of queues) queue.startWorker();
    await expectEachJobOnce(() => queues.forEach((queue, i) => queue.send(10 + 10 * i)));
  });
});
