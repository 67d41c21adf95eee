/** `cachectl console` in the pod of a proxy, reached as its guide says. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { insist } from '../../../harness/until';
import type { Scenario } from '../kubernetes';
import { PATIENCE_MS, Release } from './release';

const CLUSTER = '/clusters/cluster';

export const ownConsole: Scenario = async (kubernetes) => {
  const release = new Release(kubernetes);
  await release.install();
  await checkConsole(release);
  return { figures: 'the console has shown all nodes and a key, and has switched a master', failures: [] };
};

export async function checkConsole(release: Release): Promise<void> {
  const [{ name: pod }] = await release.pods('proxy');
  let printed = '';
  const running = [
    ['exec', pod, '--', 'cachectl', 'console'],
    ['port-forward', pod, '6398'],
  ].map((args) => spawn('kubectl', ['--namespace', release.kubernetes.namespace, ...args]));
  for (const { stderr, stdout } of running)
    for (const output of [stdout, stderr]) output.on('data', (data) => (printed += data));
  try {
    await insist(
      'both have started',
      async () => /#token=\w+\n/.test(printed) && /Forwarding/.test(printed),
      PATIENCE_MS,
    );
    const [, origin, token] = /(http:\S+)\/#token=(\w+)/.exec(printed)!;
    assert.match(await (await fetch(origin)).text(), /<script/);
    await lookAndSwitch(release, async (path, body) => {
      const request = body && { method: 'POST', body: JSON.stringify(body) };
      const answer = await fetch(`${origin}/api/v1${path}`, {
        headers: { authorization: `Bearer ${token}` },
        ...request,
      });
      return answer.ok ? answer.json() : assert.fail(await answer.text());
    });
  } catch (error) {
    throw new Error(`${(error as Error).message}\n${printed}`, { cause: error });
  } finally {
    for (const child of running) child.kill();
  }
}

async function lookAndSwitch(release: Release, call: (path: string, body?: object) => Promise<any>): Promise<void> {
  const { length: count } = await release.pods();
  await release.call(['SET', 'greeting', 'hello']);
  await insist('the figures are there', async () => (await call(`${CLUSTER}/health`)).now.keys > 0, PATIENCE_MS);
  await insist('the cluster is healthy', async () => (await call(CLUSTER)).verdict === 'healthy', PATIENCE_MS);
  const { nodes, problems, runningCount } = await call(CLUSTER);
  assert.deepEqual([problems, runningCount], [[], count]);
  assert.match(JSON.stringify(await call(`${CLUSTER}/keys/show`, { key: 'greeting' })), /hello/);
  // A proxy reports its load only after somebody has asked for it.
  for (const path of ['hot-keys', 'slow-commands'])
    await insist(`all nodes are in ${path}`, async () => (await call(`${CLUSTER}/${path}`)).missing.length === 0);

  const masterIn = (all: any[]): string => all.find(({ group, role }) => group === 1 && role === 'master')?.id;
  await call('/changes', { verb: 'groups switch', args: ['1'], options: {}, dryRun: false });
  await insist('the new master shows', async () => masterIn((await call(CLUSTER)).nodes) !== masterIn(nodes));
}
