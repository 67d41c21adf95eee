/**
 * The monitor on a clock that the test moves, with a real store, scripted agents, and an HTTP server as the receiver.
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { adminSettings, type RouteName } from '../../../../src/platform/admin';
import { HISTORY_MAX } from '../../../../src/platform/admin/alerts/alert-book';
import { MESSAGES } from '../../../../src/platform/admin/alerts/messages';
import { Monitor } from '../../../../src/platform/admin/alerts/monitor';
import { ALERTS } from '../../../../src/platform/admin/alerts/records';
import { CLUSTERS, type ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import type { Agents } from '../../../../src/platform/admin/hosts/agents';
import { HOSTS, type HostRecord } from '../../../../src/platform/admin/hosts/records';
import type { Plan } from '../../../../src/platform/admin/plans/plan';
import { Store } from '../../../../src/platform/admin/store';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import type { Task } from '../../../../src/platform/admin/tasks/machine';
import { realFiles, realTimers, realWorld } from '../../../../src/base';
import { makeFolder } from '../../../harness/folder';
import { handle } from '../handlers';

const INTERVAL_MS = 10_000;
const [UP, DOWN] = ['slotcache_node_up 1\n', 'slotcache_node_up 0\n'];
const NODE = { id: 'shop-server-1', kind: 'server', group: 1, host: 'h1', address: '127.0.0.1', port: 1 };

interface Message {
  readonly status: string;
  readonly labels: Record<string, string>;
  readonly endsAt: string;
}

class Bed {
  /** What the agent answers for the node; null if it does not answer at all. */
  probe: unknown = UP;
  hasPolled = true;
  readonly posts: { path: string; authorization: string | undefined; body: unknown }[] = [];
  status = 200;
  readonly log: string[] = [];
  readonly webhook: string[] = [];
  readonly alertmanager: Message[][] = [];
  nowMs = Date.UTC(2030, 0);
  store!: Store;
  url = '';
  private monitor!: Monitor;
  private stopping = new AbortController();
  private nextRound = (): void => {};
  private onPause = (): void => {};
  private readonly directory = makeFolder();

  static async open(): Promise<Bed> {
    const bed = new Bed();
    const server = createServer((request, response) => {
      void json(request).then((body) => {
        const status = request.url!.startsWith('/gone') ? 404 : bed.status;
        if (status === 200) bed.receive(request.url!, body, request.headers.authorization);
        response.writeHead(status).end();
      });
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    bed.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    onTestFinished(() => {
      bed.stop();
      server.close().closeAllConnections();
    });
    await bed.start();
    const host = { name: 'h1', zone: 'a', business: 'sales', address: '127.0.0.1', port: 2 } as HostRecord;
    const cluster = { spec: { name: 'shop', business: 'sales' }, nodes: [NODE] } as unknown as ClusterRecord;
    bed.store.commit(HOSTS.put('h1', host), CLUSTERS.put('shop', cluster));
    return bed;
  }

  /** Resolves after the first round. */
  start(more: object = {}): Promise<void> {
    this.stopping = new AbortController();
    this.store = new Store(realFiles, this.directory, () => {});
    const after = (delayMs: number, task: () => void): (() => void) => {
      if (delayMs !== INTERVAL_MS) return realTimers.after(delayMs, task);
      this.nextRound = task;
      this.onPause();
      return () => {};
    };
    const clock = { wallMs: () => this.nowMs, monotonicMs: () => this.nowMs };
    const world = realWorld({ clock, timers: { ...realTimers, after }, log: (_, line) => this.log.push(line) });
    const agents = {
      livenessOf: () => 'suspect',
      reportOf: () => (this.hasPolled ? {} : null),
      send: async () => (this.probe === null ? Promise.reject(new Error('late')) : { '': '', [NODE.id]: this.probe }),
    } as unknown as Agents;
    const settings = {
      ...adminSettings().values,
      alertmanager: this.url,
      'alert-webhook': `${this.url}/secret`,
      ...more,
    };
    const platform = { world, agents, settings, store: this.store, stopping: this.stopping.signal };
    this.monitor = new Monitor(platform, { samples: () => [] });
    return this.untilPause(() => this.monitor.start());
  }

  stop(): void {
    this.stopping.abort();
    this.store.close();
  }

  async rounds(count: number, stepMs = INTERVAL_MS): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.nowMs += stepMs;
      await this.untilPause(this.nextRound);
    }
  }

  /** @param only the business of the account */
  call<Name extends RouteName>(route: Name, { id = '', input = {}, only = '' } = {}) {
    const sees = (business: string): boolean => only === '' || only === business;
    return handle(this.monitor.handlers(), route, input, { by: 'ann', params: { id, name: id }, sees });
  }

  setTask(state: Task['state'], kind: Plan['kind'] = 'change', error = 'it broke'): void {
    const task = { id: 't', cluster: 'shop', state, errors: [error], endedAtMs: this.nowMs } as unknown as Task;
    this.store.commit(PLANS.put('t', { kind } as Plan), TASKS.put('t', task));
  }

  setReceiver(id: string, input: object = {}) {
    return this.call('PUT /receivers/{name}', { id, input: { url: `${this.url}/to/${id}`, ...input } });
  }

  /** The paths of the posts since the last call. */
  paths(): string[] {
    return this.posts
      .splice(0)
      .map(({ path }) => path)
      .sort();
  }

  states(): string[] {
    return this.call('GET /alerts').map(({ labels, state, mutedBy }) => `${nameOf(labels)} ${state} ${mutedBy}`.trim());
  }

  private untilPause(begin: () => void): Promise<void> {
    return new Promise((resolve) => {
      this.onPause = resolve;
      begin();
    });
  }

  private receive(path: string, body: unknown, authorization: string | undefined): void {
    if (path.startsWith('/to/')) return void this.posts.push({ path, authorization, body });
    if (path === '/api/v2/alerts') return void this.alertmanager.push(body as Message[]);
    const { alerts } = body as { alerts: Message[] };
    this.webhook.push(...alerts.map(({ labels, status }) => `${nameOf(labels)} ${status}`));
  }
}

function nameOf(labels: Record<string, string>): string {
  return labels['alertname'].replace('Slotcache', '');
}

async function bedWithDeadNode(): Promise<Bed> {
  const bed = await Bed.open();
  bed.probe = DOWN;
  await bed.rounds(3);
  return bed;
}

test('an alert is pending, fires, and is resolved; the webhook hears of each change once', async () => {
  const bed = await Bed.open();
  await bed.rounds(2);
  expect(bed.states()).toEqual([]);
  bed.probe = DOWN;
  await bed.rounds(2);
  expect([bed.states(), bed.webhook, bed.alertmanager]).toEqual([['ServerDown pending'], [], []]);
  await bed.rounds(3);
  expect([bed.states(), bed.alertmanager.length]).toEqual([['ServerDown firing'], 3]);
  expect(Date.parse(bed.alertmanager[2][0].endsAt)).toBeGreaterThan(bed.nowMs);
  bed.probe = UP;
  await bed.rounds(2);
  expect([bed.states(), bed.webhook]).toEqual([[], ['ServerDown firing', 'ServerDown resolved']]);
  const [ended] = bed.call('GET /alerts/history');
  expect(ended).toMatchObject({
    summary:
      'Data node shop-server-1 on h1 does not answer. Run `slotcache clusters log shop shop-server-1` to see why.',
    business: 'sales',
  });
  expect(Date.parse(bed.alertmanager.at(-1)![0].endsAt)).toBe(ended.resolvedAtMs);
  expect(bed.log).toEqual([expect.stringContaining('firing'), expect.stringContaining('resolved')]);
});

test.each([7, 'slotcache_node_up one', undefined])('a node for which the agent answers %j is down', async (probe) => {
  const bed = await Bed.open();
  bed.probe = probe;
  await bed.rounds(3);
  expect(bed.states()).toEqual(['ServerDown firing']);
});

test('a host that is down inhibits the alerts of its nodes', async () => {
  const bed = await Bed.open();
  bed.probe = null;
  await bed.rounds(3);
  expect(bed.states()).toEqual(['HostDown firing', 'ServerDown firing host h1 down']);
  bed.probe = UP;
  await bed.rounds(1);
  expect(bed.webhook).toEqual(['HostDown firing', 'HostDown resolved']);
  expect(bed.call('GET /alerts/history').map(({ mutedBy }) => mutedBy)).toEqual(['', 'host h1 down']);
});

test('a task inhibits what a deployment causes, and only until it ends', async () => {
  const bed = await Bed.open();
  bed.setTask('running');
  bed.probe = `${DOWN}redis_aof_last_write_status 0\n`;
  await bed.rounds(7);
  expect(bed.states()).toEqual(['ServerDown firing running task', 'PersistenceFailing firing']);
  expect(bed.webhook).toEqual(['PersistenceFailing firing']);
  bed.setTask('succeeded');
  await bed.rounds(1);
  expect(bed.webhook).toEqual(['PersistenceFailing firing', 'ServerDown firing']);
});

test('a silence holds back matching alerts until its end', async () => {
  const bed = await Bed.open();
  const add = (durationMs: number, ...matchers: string[]) =>
    bed.call('POST /silences', { input: { matchers, durationMs, reason: 'work' } }).id;
  const other = add(1e6, 'cluster=shop', 'constructor=x');
  const id = add(45_000, 'cluster=shop', 'severity=critical');
  bed.probe = DOWN;
  await bed.rounds(4);
  expect([bed.states(), bed.webhook, bed.alertmanager]).toEqual([[`ServerDown firing silence ${id}`], [], []]);
  await bed.rounds(1);
  expect(bed.webhook).toEqual(['ServerDown firing']);
  bed.call('DELETE /silences/{id}', { id: other });
  expect(bed.call('GET /silences')).toEqual([]);
  for (const matchers of [[], ['cluster'], ['a='], ['a=b\n'], ['a=b', 'a=c']])
    expect(() => add(1, ...matchers)).toThrow(/matcher|label=value|one line/);
});

test('the webhook is reminded every four hours, until the alert is acknowledged', async () => {
  const bed = await bedWithDeadNode();
  await bed.rounds(2, 2 * 3_600_000);
  expect(bed.webhook).toHaveLength(2);
  bed.call('POST /alerts/{id}/ack', { id: bed.call('GET /alerts')[0].id, input: { note: 'mine' } });
  await bed.rounds(4, 2 * 3_600_000);
  expect(bed.webhook).toHaveLength(2);
  expect(bed.call('GET /alerts')[0].acknowledged).toMatchObject({ by: 'ann', note: 'mine' });
});

test.each([
  ['goes on', DOWN, ['ServerDown firing']],
  ['has ended meanwhile', UP, ['ServerDown firing', 'ServerDown resolved']],
])('a restart does not disturb an alert that %s', async (_, probe, expected) => {
  const bed = await bedWithDeadNode();
  const before = bed.call('GET /alerts');
  bed.stop();
  [bed.hasPolled, bed.probe] = [false, probe];
  await bed.start();
  await bed.rounds(2);
  expect(bed.call('GET /alerts')).toEqual(before);
  bed.hasPolled = true;
  await bed.rounds(6);
  expect(bed.webhook).toEqual(expected);
  expect(bed.log).toHaveLength(expected.length);
});

test('a failing delivery is an alert, and is repeated', async () => {
  const bed = await Bed.open();
  [bed.status, bed.probe] = [503, DOWN];
  await bed.rounds(7);
  expect(bed.states()).toEqual(['ServerDown firing', 'DeliveryFailing firing', 'DeliveryFailing firing']);
  expect(bed.log.join()).toContain('to the receiver webhook: status 503');
  expect(bed.log.join()).not.toContain('secret');
  bed.status = 200;
  await bed.rounds(2);
  expect([bed.states(), bed.webhook[0]]).toEqual([['ServerDown firing'], 'ServerDown firing']);
});

test('an account sees and changes only what belongs to its business', async () => {
  const bed = await bedWithDeadNode();
  const [{ id }] = bed.call('GET /alerts', { only: 'sales' });
  const silence = (only: string, ...matchers: string[]) =>
    bed.call('POST /silences', { only, input: { matchers, durationMs: 1e6, reason: 'x' } }).id;
  const only = 'games';
  silence(only, 'business=games', 'cluster=shop');
  expect(bed.states()).toEqual(['ServerDown firing']);
  for (const matcher of ['cluster=shop', 'host=h1', 'severity=critical'])
    expect(() => silence(only, matcher)).toThrow('that this account sees');
  expect(() => bed.call('POST /alerts/{id}/ack', { id, only })).toThrow('there is no alert');
  expect(() => bed.call('DELETE /silences/{id}', { id: silence('sales', 'host=h1'), only })).toThrow('no silence');
  expect(bed.call('GET /silences', { only })).toHaveLength(1);
  expect(bed.call('GET /alerts', { only })).toEqual([]);
  bed.probe = UP;
  await bed.rounds(1);
  for (const route of ['GET /alerts/history', 'GET /sd/prometheus', 'GET /metrics'] as const) {
    expect(bed.call(route, { only })).toHaveLength(0);
    expect(bed.call(route)).not.toHaveLength(0);
  }
});

test('the history is bounded', async () => {
  const bed = await bedWithDeadNode();
  const [record] = bed.store.all(ALERTS);
  const old = Array.from({ length: HISTORY_MAX + 5 }, (_, i) => ({ ...record, id: `${i}`, resolvedAtMs: 1 + i }));
  bed.store.commit(...old.map((each) => ALERTS.put(each.id, each)));
  await bed.rounds(1);
  const history = bed.call('GET /alerts/history');
  expect([history.length, history.at(-1)!.id, bed.states()]).toEqual([HISTORY_MAX, '5', ['ServerDown firing']]);
});

test.each([
  ['running', 'backup', '', []],
  ['failed', 'change', 'it broke', ['TaskFailed firing']],
  ['rolled-back', 'backup', 'it broke', ['TaskRolledBack firing']],
  ['rolled-back', 'change', 'cancelled by ann', []],
] as const)('a %s %s (%s) mutes nothing, and raises %j', async (state, kind, error, own) => {
  const bed = await Bed.open();
  bed.setTask(state, kind, error);
  bed.probe = DOWN;
  await bed.rounds(3);
  expect(bed.webhook).toEqual([...own, 'ServerDown firing']);
});

test('each receiver gets the alerts of its business and severity once, whatever the others do', async () => {
  const bed = await bedWithDeadNode();
  bed.setReceiver('sales', { business: 'sales', severity: 'critical' });
  bed.setReceiver('games', { business: 'games' });
  bed.setReceiver('all', { url: `${bed.url}/gone` });
  await bed.rounds(2);
  expect(bed.paths()).toEqual(['/to/sales']);
  bed.setReceiver('all');
  bed.setTask('failed');
  await bed.rounds(1);
  expect(bed.paths()).toEqual(['/to/all']);
  bed.stop();
  await bed.start();
  expect(bed.paths()).toEqual([]);
  bed.call('DELETE /receivers/{name}', { id: 'all' });
  bed.probe = UP;
  bed.setTask('succeeded');
  await bed.rounds(1);
  bed.setReceiver('late');
  await bed.rounds(1);
  expect(bed.paths()).toEqual(['/to/sales']);
});

test('the settings name several Alertmanagers, their header and the console; one member is enough', async () => {
  const bed = await bedWithDeadNode();
  bed.stop();
  await bed.start({
    alertmanager: `${bed.url}/to/a, ${bed.url}/gone,${bed.url}/to/b/`,
    'alertmanager-authorization': 'Bearer x',
    'console-url': 'https://ops.example/cache/',
  });
  const generatorURL = 'https://ops.example/cache/#/clusters/shop';
  expect(bed.posts[0]).toMatchObject({ authorization: 'Bearer x', body: [{ generatorURL }] });
  expect(bed.paths()).toEqual(['/to/a/api/v2/alerts', '/to/b/api/v2/alerts']);
  await bed.rounds(2);
  expect(bed.states()).toEqual(['ServerDown firing']);
  expect(bed.call('GET /receivers')[0].lastAttempt!.failures).toEqual([`${bed.url}: status 404`]);
});

test('a receiver is tested by its own business, and shows no secret', async () => {
  const bed = await Bed.open();
  bed.setReceiver('chat', { format: 'slack', business: 'sales', auth: 'Basic', credentials: 'ann:secret' });
  const send = async (id: string, only: string) => bed.call('POST /receivers/{name}/test', { id, only });
  await send('chat', 'sales');
  const body = { text: expect.stringContaining('ann tests the receiver chat') };
  expect(bed.posts).toEqual([{ path: '/to/chat', authorization: 'Basic YW5uOnNlY3JldA==', body }]);
  expect(JSON.stringify(bed.call('GET /receivers'))).not.toMatch(/secret|YW5u|\/to/);
  expect(bed.call('GET /receivers', { only: 'games' }).map(({ origins }) => origins)).toEqual([[], []]);
  for (const id of ['chat', 'webhook']) await expect(send(id, 'games')).rejects.toThrow('there is no receiver');
  bed.status = 403;
  await expect(send('chat', '')).rejects.toThrow('not accepted: status 403');
});

test('a wrong receiver is refused without its secret', async () => {
  const bed = await Bed.open();
  for (const input of [
    { url: 'secret' },
    { url: bed.url.replace('//', '//ann:secret@') },
    { url: `${bed.url}/secret,${bed.url}` },
    { credentials: 'secret' },
    { auth: 'Bearer secret' },
    { auth: 'Bearer', credentials: 'secret\r\na: b' },
  ])
    expect(() => bed.setReceiver('a', input)).toThrow(/^(url|auth|credentials)(?!.*secret)/s);
  expect(() => bed.setReceiver('A_b')).toThrow('small letters');
  expect(() => bed.setReceiver('webhook')).toThrow("the setting 'alert-webhook'");
  expect(() => bed.call('DELETE /receivers/{name}', { id: 'webhook' })).toThrow('the setting');
});

test.each(['slack', 'webhook'] as const)(
  'the text for %s is bounded, has the worst first, and no markup of keys',
  (format) => {
    const alert = {
      labels: { severity: 'critical', host: 'h1' },
      summary: '<!channel>\n&',
      firedAtMs: 1,
      resolvedAtMs: 0,
    };
    const ended = Array.from({ length: 30 }, () => ({ ...alert, resolvedAtMs: 2 }));
    const lines = (MESSAGES[format].compose([...ended, alert], 'http://c', 3) as { text: string }).text.split('\n');
    expect(lines[0]).toBe('*CRITICAL* &lt;!channel&gt;?&amp; <http://c/#/hosts/h1|Open>');
    expect(lines.slice(19)).toEqual([expect.stringContaining('*RESOLVED*'), '<http://c/#/alerts|and 11 more>']);
  },
);
