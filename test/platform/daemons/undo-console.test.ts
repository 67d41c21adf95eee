/**
 * A mass deletion and its undo in the console of one cluster, and the steps that give history up.
 */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { build, connectTo, Daemon, endAll, ROOT } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { insist } from '../../harness/until';
import { CHROMIUM, visit } from './browser';

const LONG = { timeout: 300_000 };
const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };
let cluster: Daemon;

/** Resolves with all that the command has printed, standard error first. */
async function slotcache(line: string): Promise<string> {
  const child = new Daemon(
    'dist/bin/cachectl.js',
    ['--servers', `127.0.0.1:${ports.config}`, ...line.split(' ')],
    ROOT,
  );
  expect(await child.ended, child.stderr).toMatchObject({ code: 0 });
  return child.stderr + child.stdout;
}

beforeAll(async () => {
  build();
  const args = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]);
  cluster = new Daemon('dist/bin/slotcache.js', ['--configs', '1', '--groups', '3', '--replicas', '0', ...args], ROOT);
  await cluster.says(/Ctrl-C/);
  await insist('there is a history', async () => /reaches back ([3-9]|\d\d)/.test(await slotcache('status')));
}, LONG.timeout);
afterAll(endAll);

test.skipIf(CHROMIUM === '')(
  'Summary shows a flush, and its Undo changes only what the preview has named',
  LONG,
  async () => {
    const visitor = await visit(cluster);
    const client = await connectTo(ports.proxy);
    await client.command('CLIENT', 'SETNAME', '<b>cleanup</b>');
    await client.pipeline([['SELECT', '3'], ['SET', 'cart:1', 'apples'], ['SET', 'cart:2', 'pears'], ['FLUSHDB']]);
    await visitor.sees(/FLUSHDB 3 deleted keys, 2 in all.*named "<b>cleanup<\/b>"/);
    await visitor.inspect('summary-deletion');
    await visitor.press('Undo');
    expect(await visitor.page.getByLabel('Only these databases').inputValue()).toBe('3');
    const time = (await visitor.page.getByLabel('Back to').inputValue()).replace('T', ' ');
    await visitor.inspect('summary-undo');
    await visitor.press('Show plan');
    await visitor.sees(/2 keys return/);
    await visitor.sees(new RegExp(`Back to ${time}(:00)? in your time zone`));
    await client.command('SET', 'cart:2', 'plums');
    await visitor.press('Do it');
    await visitor.sees('Undo changes of keys: done');
    expect(String(await client.command('MGET', 'cart:1', 'cart:2'))).toBe('apples,plums');
  },
);

test('a step that gives history up says so first', LONG, async () => {
  expect(await slotcache('shape --groups 1 --dry-run')).toContain('gives up the history of groups 2, 3');
  expect(await slotcache('shape --groups 4 --dry-run')).not.toContain('history');
  await slotcache('groups drain 3');
  await slotcache('moves wait');
  await expect
    .poll(() => slotcache('groups delete 3'), { timeout: 60_000 })
    .toMatch(/^this gives up the history of group 3/);
  expect(await slotcache('shape --groups 1')).toMatch(/^this gives up the history of groups? 2/);
  expect(await slotcache('settings set history-keep 7d')).not.toContain('gives up');
  expect(await slotcache('settings set history-keep 2d')).toMatch(/^this gives up the history that is older than 2d/);
  expect(await slotcache('settings set appendonly no')).toContain('no mistake can be undone');
});
