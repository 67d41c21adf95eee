/**
 * What the hook is told, and when a replaced load balancer goes.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import type { Plan } from '../../../../src/platform/admin';
import { Announcer } from '../../../../src/platform/admin/addresses/announcer';
import * as hook from '../../../../src/platform/admin/addresses/hook';
import { ANNOUNCEMENTS, type AddressMessage } from '../../../../src/platform/admin/addresses/records';
import { Retirement } from '../../../../src/platform/admin/addresses/retirement';
import { CLUSTERS } from '../../../../src/platform/admin/clusters/records';
import { DEFERRED } from '../../../../src/platform/admin/hosts/deployer';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import type { Task } from '../../../../src/platform/admin/tasks/machine';
import { reversibilityOf } from '../../../../src/platform/admin/tasks/steps';
import { whyUnusable } from '../../../../src/platform/agent/balancers/haproxy';
import { makeFolder } from '../../../harness/folder';
import { NAMES, SixHosts } from './six-hosts';

async function announced(setting = '/hook') {
  const hosts = new SixHosts({ 'address-hook': setting });
  await hosts.create({ 'dns-name': 'shop.example' });
  const call = vi.spyOn(hook, 'callHook').mockResolvedValue(null);
  const taskOf = () => hosts.store.all(TASKS).find(({ state }) => state === 'running')?.id ?? null;
  const isSettled = vi.fn(async () => true);
  const start = () => new Announcer(hosts.platform, taskOf, isSettled);
  const announcer = start();
  await hosts.pass(1, announcer);
  const last = () => call.mock.lastCall![1];
  return {
    hosts,
    call,
    start,
    announcer,
    isSettled,
    last,
    retirement: new Retirement(hosts.platform, hosts.audit, announcer),
    /** The numbers of the load balancers in the last message: those that serve, and the removed ones. */
    told: () =>
      [last().addresses, last().removed].map((list) =>
        list
          .map(({ node }) => node.at(-1))
          .sort((a, b) => Number(a) - Number(b))
          .join(''),
      ),
    move: async (name: string) => hosts.apply(await hosts.planDrain(hosts.node(name).host)),
  };
}

test('changes that the hook refuses add up, and reach it after a restart of the admin', async () => {
  const { announcer, call, hosts, last, move, start, told } = await announced();
  const { serial } = last();
  expect([call.mock.calls.length, last().dnsName, ...told()]).toEqual([1, 'shop.example', '12', '']);
  call.mockResolvedValue('status 503');
  for (const name of ['balancer-1', 'balancer-3']) {
    await move(name);
    await hosts.pass(60, announcer);
  }
  expect(announcer.describe('shop')).toMatchObject({ isConfirmed: false, error: 'status 503' });
  expect([...announcer.samples()][0][1]).toBe(120);
  call.mockClear().mockResolvedValue(null);
  await hosts.pass(60, start());
  expect([call.mock.calls.length, ...told()]).toEqual([1, '24', '13']);
  expect(last().serial).toBeGreaterThan(serial);
});

test('a new load balancer is announced only when its task cannot be rolled back', async () => {
  const { announcer, hosts, told } = await announced();
  const plan = await hosts.planDrain(hosts.node('balancer-1').host);
  const nodes = [...hosts.shop.nodes, ...plan.added.map(({ node }) => node)];
  hosts.store.commit(PLANS.put(plan.id, plan), CLUSTERS.put('shop', { ...hosts.shop, nodes }));
  for (const [until, expected] of [
    ['bind', '12'],
    ['retire', '123'],
  ]) {
    const reached = plan.steps.findIndex(({ does }) => does === until);
    const steps = plan.steps.map((step, i) => ({
      state: i <= reached ? 'done' : 'pending',
      reversibility: reversibilityOf(step),
    }));
    hosts.store.commit(TASKS.put(plan.id, { id: plan.id, state: 'running', steps } as unknown as Task));
    await hosts.pass(1, announcer);
    expect(told()).toEqual([expected, '']);
  }
});

test('a dead load balancer is withdrawn, but not for a silent agent, and never the last one', async () => {
  const { announcer, hosts, told } = await announced();
  const { host } = hosts.node('balancer-1');
  for (const [change, expected] of [
    [() => hosts.silent.add(host), '12'],
    [() => hosts.lose(host), '2'],
    [() => hosts.lose(...NAMES), '12'],
  ] as const) {
    change();
    await hosts.pass(1, announcer);
    expect(told()[0]).toBe(expected);
  }
});

test('an outdated or missing record changes nothing, and a deletion removes the name', async () => {
  const { announcer, call, hosts, isSettled, last, move, told } = await announced();
  isSettled.mockResolvedValue(false);
  await move('balancer-1');
  await hosts.pass(1, announcer);
  isSettled.mockResolvedValue(true);
  hosts.store.commit(CLUSTERS.delete('shop'));
  await hosts.pass(1, announcer);
  expect(call).toHaveBeenCalledOnce();
  const task = { id: 't', cluster: 'shop', state: 'succeeded' } as Task;
  hosts.store.commit(PLANS.put('t', { kind: 'delete' } as Plan), TASKS.put('t', task));
  await hosts.pass(1, announcer);
  expect([last().removedDnsNames, ...told()]).toEqual([['shop.example'], '', '12']);
  expect(hosts.store.all(ANNOUNCEMENTS)).toEqual([]);
});

test('a replaced load balancer waits for the hook, for its connections, and for a time without traffic', async () => {
  const { announcer, hosts, move, retirement } = await announced();
  await move('balancer-1');
  const noteAfter = (seconds: number) =>
    hosts.pass(seconds, retirement).then(() => retirement.noteOn(hosts.node('balancer-1')));
  expect(await noteAfter(999)).toContain('has not confirmed');
  await hosts.pass(1, announcer);
  hosts.traffic.connections = 1;
  expect(await noteAfter(999)).toBe('it still has clients');
  hosts.traffic.connections = 0;
  expect(await noteAfter(200)).toContain('goes in 100 s');
  hosts.traffic.bytes++;
  expect(await noteAfter(299)).toContain('goes in 1 s');
  await hosts.pass(1, retirement);
  expect(hosts.node('balancer-1')).toBeUndefined();
  expect(hosts.store.all(DEFERRED)).toMatchObject([{ does: 'remove', node: { id: 'shop-balancer-1' } }]);
  expect(hosts.audit.record).toHaveBeenCalledOnce();
});

test.each([
  ['/hook', false],
  ['', true],
])('on a lost host, with the hook "%s", it stays: %s', async (setting, stays) => {
  const { announcer, hosts, move, retirement } = await announced(setting);
  hosts.lose(hosts.node('balancer-1').host);
  await move('balancer-1');
  await hosts.pass(1, announcer);
  // It keeps no other node from a restart.
  await hosts.planner.restart(hosts.shop, [hosts.node('proxy-3')]);
  await hosts.pass(300, retirement);
  expect(hosts.node('balancer-1') !== undefined).toBe(stays);
});

function program(script: string): string {
  const folder = makeFolder();
  writeFileSync(join(folder, 'program'), `#!/bin/sh\n${script}\n`, { mode: 0o700 });
  return join(folder, 'program');
}

test('a program gets the message on its input, and its output stays out of the reason', async () => {
  const run = (path: string) =>
    hook.callHook(new SixHosts({ 'address-hook': path }).platform, { cluster: 'shop' } as AddressMessage);
  const path = program('cat >"$0.json"');
  expect(await run(path)).toBeNull();
  expect(readFileSync(`${path}.json`, 'utf8')).toBe('{"cluster":"shop"}\n');
  expect(await run(program('echo a secret >&2; exit 3'))).toBe('the program failed with 3');
  expect(await run(`${path}-missing`)).toBe('the program failed with ENOENT');
});

test.each([
  ['HAProxy version 3.0.1\nAvailable services : prometheus-exporter', null],
  ['HAProxy version 2.8.1\nAvailable services : none', expect.stringContaining('USE_PROMEX')],
  ['HA-Proxy version 2.2.9\nAvailable services : prometheus-exporter', expect.stringContaining('2.6 or later')],
])('the check of %j', (text, reason) => expect(whyUnusable(program(`echo '${text}'`))).toEqual(reason));
