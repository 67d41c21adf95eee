/** Scenarios in which the cluster loses all its pods, volumes, DNS or the API server, and must recover without an operator. */
import assert from 'node:assert/strict';
import { realTimers, within } from '../../../../src/base';
import { insist } from '../../../harness/until';
import type { Pod, Scenario } from '../kubernetes';
import { PATIENCE_MS, Release } from './release';
import { type Allowed, underWrites } from '../../writer';

/** A crash may take the last writes with it, because replicas and files get them a little later. */
const LOSS_MS_MAX = 1000;
const WITHOUT_DNS_MS_MAX = 30_000;

export const lostPods: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  return underWrites(release, async (writer) => {
    await writer.step('all pods deleted', () => deleteAll(release), { errors: true });
    const crash = new Crash();
    await writer.step('all containers killed', async () => kill(release, await release.pods(), crash), crash);
  });
};

/** A node without a volume returns empty, and must not empty the other member of its group. */
export const lostMemory: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install({ persistence: { enabled: false } });
  const crash = new Crash();
  const loseZone = async (): Promise<void> => {
    const pods = [await release.masterOf(1), await release.masterOf(2), await configLeaderOf(release)];
    await crash.during(() => Promise.all(pods.map((pod) => kubernetes.crash(pod))));
    await release.settled();
  };
  return underWrites(release, async (writer) => {
    await writer.step(
      "a master's container killed",
      async () => kill(release, [await release.masterOf(1)], crash),
      crash,
    );
    await writer.step('both masters and the config leader lost', loseZone, crash);
    await writer.step('all pods deleted', () => deleteAll(release), { errors: true, loss: () => true });
  });
};

export const lostVolumes: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  const configs = await release.pods('config');
  return underWrites(release, async (writer) => {
    // One of the three is the leader when its turn comes, and the last needs the votes of two that have joined again.
    for (const pod of configs) await writer.step(`volume of ${pod.name} lost`, () => loseVolumes(release, [pod]));
    await writer.step('all config volumes lost', () => loseVolumes(release, configs), { errors: true });

    const master = await release.masterOf(1);
    const crash = new Crash();
    await writer.step("a master's volume lost", () => loseVolumes(release, [master], crash), crash);

    const servers = await release.pods('server');
    const total = new Crash(Infinity);
    await writer.step('all data volumes lost', () => loseVolumes(release, servers, total), total);
    assert.equal(await release.call(['EXISTS', 'written:0']), 0, 'the volumes were not lost');
  });
};

export const lostApiServer: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  const master = await release.masterOf(1);
  const crash = new Crash();
  const failOver = async (): Promise<void> => {
    await crash.during(() => kubernetes.unplug(master));
    await insist(
      'the replica is the master',
      async () => (await release.view()).group(1)!.master!.host !== master.name,
    );
  };
  return underWrites(release, async (writer) => {
    await kubernetes.withoutApiServer(() => writer.step('master cut off, without an API server', failOver, crash));
    await writer.step('its pod replaced', () => kubernetes.crash(master).then(() => release.settled()));
  });
};

/** The machine that is lost with a master may also have had the DNS server. */
export const lostDns: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  const pods = [await release.masterOf(1), await configLeaderOf(release)];
  const crash = new Crash();
  return underWrites(release, async (writer) => {
    const failOver = async (): Promise<void> => {
      await crash.during(() => Promise.all(pods.map((pod) => kubernetes.unplug(pod))));
      await within(realTimers, WITHOUT_DNS_MS_MAX, { message: 'writes do not resume without DNS' }, writer.progress());
    };
    await writer.step('master and config leader cut off, without DNS', () => kubernetes.withoutDns(failOver), crash);
    const replace = () => Promise.all(pods.map((pod) => kubernetes.crash(pod))).then(() => release.settled());
    await writer.step('their pods replaced', replace);
  });
};

/** Allows errors, and the loss of the writes that were acknowledged during a fault or shortly before it. */
class Crash implements Allowed {
  readonly errors = true;
  private fromMs = 0;
  private toMs = 0;

  constructor(private readonly lossMsMax = LOSS_MS_MAX) {}

  async during(fault: () => unknown): Promise<void> {
    this.fromMs = performance.now() - this.lossMsMax;
    await fault();
    // An acknowledgement may still be on its way through a proxy.
    this.toMs = performance.now() + LOSS_MS_MAX;
  }

  loss(atMs: number): boolean {
    return atMs >= this.fromMs && atMs <= this.toMs;
  }
}

/** Kubernetes deletes a claim when its pod has gone, and the StatefulSet then makes a new one. */
async function loseVolumes(release: Release, pods: readonly Pod[], crash = new Crash()): Promise<void> {
  const { kubernetes } = release;
  await kubernetes.kubectl(['delete', 'pvc', '--wait=false', ...pods.map(({ name }) => `data-${name}`)]);
  await crash.during(() => Promise.all(pods.map((pod) => kubernetes.crash(pod))));
  await release.settled();
}

async function deleteAll(release: Release): Promise<void> {
  await release.kubernetes.kubectl(['delete', 'pods', '--all', '--wait=false']);
  await release.settled();
}

async function kill(release: Release, pods: readonly Pod[], crash: Crash): Promise<void> {
  await crash.during(() => pods.forEach((pod) => release.kubernetes.kill(pod)));
  const restarted = async (): Promise<Pod[]> => (await release.pods()).filter(({ restarts }) => restarts > 0);
  await insist('the containers have restarted', async () => (await restarted()).length >= pods.length, PATIENCE_MS);
  await release.settled();
}

/** The founders have the numbers 1 to 3, in the order of their pods. */
async function configLeaderOf(release: Release): Promise<Pod> {
  const pods = await release.pods('config');
  const status = (await release.ask(pods[0].name, 'STATUS')) as unknown[];
  return pods[Number(status[status.indexOf('leader') + 1]) - 1];
}
