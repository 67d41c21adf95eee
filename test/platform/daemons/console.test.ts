/**
 * A day of an operator, in a browser and on real processes. Each test continues where the one before has ended, and the page
 * is loaded only once.
 */
import { setTimeout } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { slotOf } from '../../../src/slots';
import { until } from '../../harness/until';
import { CHROMIUM, Visitor } from './browser';
import { Testbed } from './testbed';

const PASSWORD = 'a long password';
const MARKUP = '<img src=x onerror=alert(1)>';
const FORMULA = '=1+cmd|calc';

describe.skipIf(CHROMIUM === '')('the console (needs chromium)', () => {
  let testbed: Testbed;
  let visitor: Visitor;
  let setupToken: string;
  let stopLoad: (() => Promise<void>) | undefined;

  beforeAll(async () => {
    testbed = new Testbed({ adminArgs: ['--scrape-interval-ms', '2000'] });
    setupToken = await testbed.startAdmin();
    visitor = await Visitor.open(testbed.url);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') console.log(await visitor.page.locator('body').innerText());
    expect(visitor.faults.splice(0)).toEqual([]);
  });
  afterAll(async () => {
    await visitor?.close();
    await stopLoad?.();
    await testbed.stop();
  });

  test('the files have a strict policy, and nothing else of the package is served', async () => {
    const page = await fetch(testbed.url);
    expect(page.headers.get('content-security-policy')).toMatch(/^default-src 'none'; script-src 'self';/);
    expect(page.headers.get('content-encoding')).toBe('gzip');
    expect((await fetch(testbed.url, { headers: { 'if-none-match': page.headers.get('etag')! } })).status).toBe(304);
    for (const path of ['/package.json', '/%2e%2e/index.js', '/constructor'])
      expect((await fetch(testbed.url + path)).status).toBe(404);
    expect((await fetch(`${testbed.url}/api/v1/events`)).status).toBe(401);
  });

  test('first login', async () => {
    await visitor.sees('Create the first account');
    await visitor.fill({ 'Setup token': 'wrong', Name: 'Alice ', Password: PASSWORD });
    await visitor.press('Create the first account');
    await visitor.sees('This is not the setup token');
    await visitor.inspect('login');
    await visitor.fill({ 'Setup token': `${setupToken} ` });
    await visitor.press('Create the first account');
    await visitor.sees('There is no host yet');
    await visitor.inspect('empty');
    ({ token: testbed.token } = await testbed.call('POST /login', {
      name: 'alice',
      password: PASSWORD,
    }));
    await testbed.addHosts();
    await visitor.sees('6 ready');
  });

  test('a cluster that does not fit is refused with the reason; one that fits is created', async () => {
    await visitor.page.getByRole('link', { name: 'Create cluster' }).click();
    await visitor.fill({ Name: 'orders' });
    await visitor.page.getByLabel('A store').check();
    await visitor.press('Continue to size');
    await visitor.fill({ Memory: '16gb' });
    await visitor.page.goBack();
    await visitor.press('Continue to size');
    await visitor.inspect('create');
    await visitor.press('Continue to access');
    await visitor.press('Continue to operation');
    await visitor.fill({ 'Allow drills': 'yes' });
    await visitor.press('Continue to plan');
    await visitor.sees('It does not fit');
    await visitor.inspect('create-refused');
    await visitor.press('Size');
    await visitor.fill({ Memory: '128mb' });
    await visitor.press('Operation');
    // A double click must not run the plan that its first click has made.
    await visitor.page.getByRole('button', { name: 'Continue to plan' }).dblclick({ delay: 100 });
    await visitor.sees('slotcache clusters create orders --when-full refuse --drills yes --maxmemory 128mb');
    await visitor.inspect('create-plan');
    expect(await testbed.call('GET /tasks')).toEqual([]);
    await visitor.press(/^Create 11 nodes on/);
    await visitor.sees('Succeeded');
    await visitor.inspect('task');
    // Twenty processes and a browser share this machine. Only the tests may cause a failover.
    await testbed.cachectl('--cluster orders settings set down-after-ms 3000');
  });

  test('load shows in charts with one cursor, in the map of slots, and as hot keys', async () => {
    const { page } = visitor;
    await visitor.go('clusters/orders');
    await visitor.press('Show URL with password');
    await visitor.press('Show URL with password');
    const url = await page
      .locator('dialog')
      .getByText(/^redis:/)
      .innerText();
    await visitor.press('Close');
    stopLoad = await startLoad(url.split('\n')[0]);

    await visitor.go('clusters/orders/keys');
    await visitor.sees(MARKUP);
    await visitor.inspect('keys');
    // A click could hit another row, because they change their order.
    await visitor.page
      .getByRole('group', { name: 'hot keys' })
      .getByRole('link', { name: MARKUP })
      .dispatchEvent('click');
    await visitor.sees('x'.repeat(2000));

    await visitor.go('clusters/orders/slots?show=requests');
    await visitor.sees('Requests/s of a slot');
    await visitor.fill({ Key: MARKUP });
    await visitor.press('Find its slot');
    await visitor.sees(`Slot ${slotOf(MARKUP)}`);
    await visitor.inspect('slots-requests');
    await page.getByRole('grid').press('Shift+ArrowRight');
    await visitor.sees(`Slots ${slotOf(MARKUP)}-${slotOf(MARKUP) + 1}`);

    await visitor.go('clusters/orders/performance');
    await page.locator('.legend li', { hasText: /^TP9999 [\d.]+ m?s/ }).waitFor();
    await visitor.inspect('performance');
    await page.locator('.plot-area').first().hover();
    const cursors = await page.locator('.cursor').evaluateAll((all) => all.map((each) => each.getAttribute('style')));
    expect(cursors).toEqual(Array(await page.locator('.chart').count()).fill(cursors[0]));
    await visitor.press('Show as table');
    await visitor.sees('Latency, TP999');
  });

  test('a master dies, and its failover is replayed', async () => {
    await visitor.go('clusters/orders/failovers');
    await visitor.sees('No master has changed yet');
    const master = (await testbed.cluster('orders')).nodes.find(({ group, role }) => group === 1 && role === 'master')!;
    process.kill(master.pid, 'SIGKILL');
    await visitor.sees(/^Group 1: server-\d → server-\d$/);
    const [{ phases }] = await testbed.call('GET /clusters/{cluster}/failovers', { cluster: 'orders' });
    expect(await visitor.page.locator('.lane').allInnerTexts()).toEqual(
      phases.map(({ endMs, startMs }) => `${(endMs - startMs).toLocaleString('en')} ms`),
    );
    await visitor.inspect('failover');
    expect(await visitor.download('Save HTML')).toContain(master.id);
    await visitor.press('Replay');
    await visitor.page.locator('.replay .current').waitFor();
    await untilWhole();
  });

  test('an analysis shows keys as text, also in its files', async () => {
    await visitor.go('analyses');
    await visitor.press('Analyse keys');
    await visitor.fill({ Cluster: 'orders' });
    await visitor.inspect('dialog');
    await visitor.press('Analyse keys');
    await visitor.sees('session:');
    await visitor.sees(MARKUP);
    await visitor.inspect('analysis');
    expect(await visitor.page.getByRole('link', { name: FORMULA }).getAttribute('href')).toBe(
      `#/clusters/orders/keys/${encodeURIComponent(FORMULA)}?database=0`,
    );
    expect(await visitor.download('Save as CSV: largest keys')).toContain(`\r\n"'${FORMULA}",`);
    const html = await visitor.download('Save HTML');
    expect(html).toContain('onerror');
    expect(html).not.toContain('<img');
  });

  test('it is expanded by keyboard; the rebalance says why it waits, and ends', async () => {
    const { keyboard } = visitor.page;
    await testbed.cachectl('--cluster orders moves pause');
    await keyboard.press('Control+k');
    await visitor.page.getByRole('combobox', { name: 'Find' }).fill('orders');
    await visitor.page.getByRole('option', { name: 'orders cluster' }).waitFor();
    await visitor.inspect('palette');
    await keyboard.press('Enter');
    for (const tab of ['Summary', 'Topology', 'Slots', 'Performance', 'Clients', 'Keys']) {
      await visitor.page.locator('.tabs [aria-current]', { hasText: tab }).waitFor();
      await keyboard.press(']');
    }
    await visitor.page.getByLabel('Groups', { exact: true }).focus();
    await keyboard.press('ArrowUp');
    await visitor.inspect('scale');
    await keyboard.press('Enter');
    await visitor.sees('170 from group 1 to 3');
    await visitor.inspect('scale-plan');
    await visitor.page.getByRole('button', { name: /^Run \d+ steps/ }).press('Enter');
    await visitor.sees('Why it waits');
    await visitor.inspect('task-paused');
    await visitor.go('clusters/orders/slots');
    await visitor.sees('will move');
    await visitor.inspect('slots-moving');
    await visitor.press('Resume moves');
    await visitor.sees('slotcache --cluster orders moves resume');
    await visitor.press('Resume moves');
    await visitor.page.getByRole('row', { name: /^3 341 / }).waitFor();
    await until('the end of the task', async () => (await testbed.call('GET /tasks'))[0].state === 'succeeded');
    await visitor.page.getByText('Moving slots').waitFor({ state: 'detached' });
  });

  test('slots are selected and moved, and a reviewed rebalance moves them back', async () => {
    await visitor.go('clusters/orders/slots?slots=0-9');
    await visitor.press('Move slots');
    await visitor.fill({ 'To group': '9' });
    await visitor.press('Move slots');
    await visitor.page.locator('dialog .refused').waitFor();
    await visitor.fill({ 'To group': '2' });
    await visitor.press('Move slots');
    await visitor.page.getByRole('row', { name: /^2 351 / }).waitFor();
    await testbed.cachectl('--cluster orders moves wait');
    await visitor.press('Rebalance');
    await visitor.press('Show plan');
    await visitor.sees('351 →');
    await visitor.inspect('rebalance');
    await visitor.press(/^Move \d+ slots with/);
    await visitor.page.getByRole('row', { name: /^2 34[12] / }).waitFor();
    await testbed.cachectl('--cluster orders moves wait');
  });

  test('a drill needs the name of the cluster, and has a report', async () => {
    await visitor.go('drills');
    await visitor.press('Run drill');
    await visitor.fill({ Cluster: 'orders', Failure: 'proxy-kill', Seconds: '60' });
    await visitor.press('Show plan');
    await visitor.press('Hit 1 node');
    await visitor.inspect('drill-question');
    expect(await testbed.call('GET /drills')).toEqual([]);
    await visitor.fill({ Type: 'orders' });
    await visitor.press('Hit 1 node');
    await visitor.sees('until service was back');
    await visitor.inspect('drill');
    expect(JSON.parse(await visitor.download('Save JSON'))).toMatchObject({ kind: 'proxy-kill', verdict: 'passed' });
  });

  test('a report is made and read', async () => {
    await visitor.go('reports');
    await visitor.press('Create report');
    await visitor.press('Create report');
    await visitor.sees('Capacity by zone');
    await visitor.inspect('report');
    expect(await visitor.download('Save CSV')).toContain('"orders"');
    expect(await visitor.download('Save HTML')).toMatch(/^<!doctype html>/);
  });

  test('a frozen replica leads the overview, with the points lost and advice', async () => {
    await visitor.go('overview');
    const replica = (await testbed.cluster('orders')).nodes.find(({ role }) => role === 'replica')!;
    process.kill(replica.pid, 'SIGSTOP');
    try {
      await visitor.page
        .locator('.attention')
        .getByText(`${replica.id} on ${replica.host} does not answer`)
        .first()
        .waitFor();
      await visitor.inspect('overview');
      await visitor.page.getByRole('link', { name: 'Open orders' }).click();
      await visitor.sees('Node down:');
      await visitor.inspect('summary');
      for (const address of ['clusters/orders/topology', 'health', 'alerts']) await inspectAt(address);
    } finally {
      process.kill(replica.pid, 'SIGCONT');
    }
  });

  test('without a majority of config servers, the overview names that cause, and the map says that it is old', async () => {
    await visitor.go('clusters/orders/slots');
    await visitor.page.getByRole('grid').waitFor();
    const configs = (await testbed.cluster('orders')).nodes.filter(({ kind }) => kind === 'config').slice(1);
    for (const { pid } of configs) process.kill(pid, 'SIGSTOP');
    try {
      await visitor.sees('No config server of orders can answer');
      await visitor.sees('Old data');
      await visitor.go('overview');
      await visitor.page.locator('.attention b', { hasText: 'the config servers have no leader' }).waitFor();
    } finally {
      for (const { pid } of configs) process.kill(pid, 'SIGCONT');
    }
    await until('a leader', async () => (await testbed.cluster('orders')).problems.length === 0);
    await untilWhole();
  });

  test('the other screens', async () => {
    await testbed.cachectl('clusters backups create orders');
    await testbed.cachectl(['silences', 'add', 'cluster=orders', '--reason', MARKUP]);
    const node = 'clusters/orders/topology/orders-server-1';
    const lists = ['clusters', 'hosts', 'tasks', 'drills', 'analyses', 'reports', 'backups', 'audit', 'access'];
    for (const address of [...lists, 'hosts/a1', 'clusters/orders/control', node, `${node}?show=log`, 'clusters/none'])
      await inspectAt(address);
    await visitor.sees("There is no cluster 'none'");
  });

  test('without the admin the page keeps its data and says so, and recovers alone', async () => {
    await visitor.go('overview');
    await visitor.sees('Slowest TP999');
    await testbed.kill('admin');
    await visitor.sees('No connection');
    await visitor.sees('Slowest TP999');
    await visitor.inspect('lost');
    testbed.launch('admin');
    await visitor.page.getByText('No connection').waitFor({ state: 'detached' });
  });

  test('actions from the palette show their answers, and the events name what has changed', async () => {
    const events = await fetch(`${testbed.url}/api/v1/events`, {
      headers: { authorization: `Bearer ${testbed.token}` },
    });
    const cases = [
      ['Add host', { Name: 'd1', Zone: 'd' }, /^cache-agent .* --join-token \S{20,}$/],
      ['Create token', { Label: 'prometheus' }, /^[\w-]{30,}$/],
      ['Verify audit log', {}, 'The log is intact'],
      ['Send command to config servers', { Cluster: 'orders', Command: 'STATUS' }, '"automatic-failover": "on"'],
    ] as const;
    for (const [title, values, answer] of cases) {
      await visitor.page.keyboard.press('Control+k');
      await visitor.page.getByRole('combobox', { name: 'Find' }).fill(title);
      await visitor.page.getByRole('option', { name: title }).click();
      await visitor.page.getByRole('dialog', { name: title }).waitFor();
      await visitor.fill(values);
      await visitor.press(title);
      await visitor.sees(answer);
      await visitor.press('Close');
    }
    let text = '';
    for await (const chunk of events.body!)
      if ((text += Buffer.from(chunk).toString()).includes('data: hosts\n')) break;
    expect(text).toMatch(/^: open\n\n(data: (hosts|metrics|alerts)\n\n)+$/);
  });

  test('Add account does not change an account that exists', async () => {
    await testbed.cachectl('accounts set carol viewer');
    await visitor.go('access');
    await visitor.press('Add account');
    await visitor.fill({ Account: 'carol', Role: 'admin' });
    await visitor.press('Add account');
    await visitor.sees('exists already');
    await visitor.press('Cancel');
    expect(await testbed.call('GET /accounts')).toContainEqual(
      expect.objectContaining({ name: 'carol', role: 'viewer' }),
    );
  });

  test('logging out revokes the token; a viewer is told which role is missing', async () => {
    const tokenCount = async (): Promise<number> => (await testbed.call('GET /tokens')).length;
    await testbed.cachectl('accounts set bob viewer');
    await testbed.attempt('accounts password bob', { password: PASSWORD });
    const before = await tokenCount();
    await visitor.page.getByRole('button', { name: 'Log out' }).click();
    await until('the revocation', async () => (await tokenCount()) === before - 1);
    await visitor.fill({ Name: 'bob', Password: PASSWORD });
    await visitor.press('Log in');
    await visitor.go('clusters/orders/keys');
    await visitor.sees('This needs the role operator; bob is viewer');
    await visitor.press('Back up');
    await visitor.sees('An admin can give it to you');
    await visitor.inspect('not-allowed');
    await testbed.cachectl('accounts delete bob');
    await visitor.sees('Logged out');
  });

  async function inspectAt(address: string): Promise<void> {
    await visitor.go(address);
    await visitor.page.evaluate('new Promise(requestAnimationFrame)');
    await visitor.inspect(address.replace(/\W+/g, '-'));
  }

  function untilWhole(): Promise<unknown> {
    return until('all replicas in sync', async () =>
      (await testbed.cluster('orders')).nodes.every(({ health, kind }) => kind !== 'server' || health === 'up'),
    );
  }
});

/** Stores keys with several prefixes, and reads them until it is stopped. Half of the reads are of one key. */
async function startLoad(url: string): Promise<() => Promise<void>> {
  const client = new Redis(url).on('error', () => undefined);
  const filling = client.pipeline().set(MARKUP, 'x'.repeat(2000)).set(FORMULA, 'x'.repeat(5000));
  for (let i = 0; i < 5000; i++)
    filling.set(`session:${i}`, 'x'.repeat(500), 'EX', 7200).hset(`user:${i}:profile`, 'name', i);
  expect((await filling.exec())!.find(([error]) => error !== null)).toBeUndefined();
  let isStopping = false;
  const reading = (async () => {
    for (let round = 0; !isStopping; round++) {
      const reads = client.pipeline();
      for (let i = 0; i < 30; i++) reads.get(MARKUP).get(`session:${(30 * round + i) % 5500}`);
      await Promise.all([reads.exec(), setTimeout(50)]);
    }
  })();
  return async () => {
    isStopping = true;
    client.disconnect();
    await reading;
  };
}
