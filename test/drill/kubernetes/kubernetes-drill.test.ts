/** The walls of the sandbox, and a part of `npm run drill -- kubernetes` without limits on times. */
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { ROOT } from '../../harness/daemon';
import { POD_RANGE, SERVICE_RANGE } from './sandbox/layout';
import { Namespaces, whyNoNamespaces } from './sandbox/namespaces';
import { Sandbox, whyNoSandbox } from './sandbox/sandbox';

test('the sandbox has unprivileged users and no route out, and its processes end with it', async ({
  skip,
  onTestFinished,
}) => {
  const obstacle = whyNoNamespaces();
  if (obstacle !== null) skip(obstacle);
  const namespaces = await Namespaces.create();
  onTestFinished(namespaces.close);
  const waiting = namespaces.run(['sleep', 'infinity']).catch(() => 'ended');

  expect(readFileSync(`/proc/${namespaces.pid}/status`, 'utf8')).toMatch(/^Uid:(\s+\d{10}){4}$/m);
  const routes: { dst: string }[] = JSON.parse(await namespaces.run(['ip', '-json', 'route']));
  expect(routes.map(({ dst }) => dst)).toEqual([SERVICE_RANGE, POD_RANGE]);
  await namespaces.close();
  expect(await waiting).toBe('ended');
});

test('only a sandbox can be borrowed', () => {
  expect(() => Namespaces.borrow(process.pid)).toThrow('is not in a sandbox');
});

test('the chart is installed, upgraded and scaled without a lost write or an error, and has the console', async ({
  skip,
  onTestFinished,
}) => {
  const obstacle = whyNoSandbox();
  if (obstacle !== null) skip(obstacle);
  const sandbox = await Sandbox.start(ROOT);
  onTestFinished(sandbox.namespaces.close);
  for (const scenario of ['install', 'lifecycle', 'console']) {
    const { figures, failures } = await sandbox.play(scenario, { checksTimes: false });
    expect(failures, figures).toEqual([]);
  }
});
