/**
 * The installed package in a shop (shop-program.mjs): first with its local servers, and then on three machines, of which one is
 * killed. Only the environment changes.
 */
import { copyFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { serversIn } from '../../cache/local';
import { variablesIn } from '../../drill/sentinel-clients/clients';
import { Authority } from '../../net/authority';
import { Child } from '../../harness/child';
import { makeFolder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';
import { freePort } from '../../harness/ports';
import { insist, until } from '../../harness/until';
import { emptyProject, install, pack } from './project';

const HOSTS = ['127.0.73.1', '127.0.73.2', '127.0.73.3'];
const LIBRARIES = 'bullmq@6 connect-redis@9 express@5 express-session@1 ioredis@6 rate-limiter-flexible@11 redis@6';
const LONG = { timeout: 600_000 };
/** Each request has a new connection, so that many reach all workers. */
const REQUESTS = 8;
const project = emptyProject();

beforeAll(async () => {
  await install(project, await pack(project), '--ignore-scripts', ...LIBRARIES.split(' '));
  copyFileSync(join(import.meta.dirname, 'shop-program.mjs'), join(project, 'shop.mjs'));
}, LONG.timeout);
afterAll(() => rmSync(project, { recursive: true, force: true }));

class Shop {
  private readonly port = freePort();
  private child!: Child;
  private cookie = '';
  private readonly orders: string[] = [];
  private visits = 0;

  constructor(private readonly variables: Record<string, string>) {
    onTestFinished(() => this.stop('SIGKILL'));
  }

  async start(): Promise<void> {
    const env = { PATH: process.env['PATH'], PORT: String(this.port), ...this.variables };
    this.child = new Child([process.execPath, 'shop.mjs'], { cwd: project, env, detached: true });
    await this.child.says(/^open$/m);
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.child.isAlive) process.kill(-this.child.pid, signal);
    await this.child.ended;
  }

  async ask(route: string, argument = '-'): Promise<unknown> {
    const headers = { cookie: this.cookie, connection: 'close' };
    const response = await fetch(`http://127.0.0.1:${this.port}/${route}/${argument}`, { headers });
    if (!response.ok) throw new Error(`${route}: ${await response.text()}\n${this.child.log}`);
    this.cookie = response.headers.get('set-cookie')?.split(';')[0] ?? this.cookie;
    return response.json();
  }

  async open(): Promise<void> {
    await this.start();
    await this.ask('login', 'ada');
    await this.ask('preorder', 'later');
    await this.trade();
  }

  /** node-redis fails a command that loses its connection, or that waits for more than 5 s. */
  async recover(): Promise<void> {
    for (let i = 0; i < REQUESTS; i++) await insist('a worker has the login', () => this.ask('me'));
  }

  /** Checks all that the shop has stored so far, and stores more. */
  async trade(): Promise<void> {
    const price = String(this.visits);
    await this.ask('reprice', price);
    for (let i = 0; i < REQUESTS; i++) {
      expect([await this.ask('me'), await this.ask('visit', 'ada')]).toEqual(['ada', ++this.visits]);
      await until('the price is known', async () => (await this.ask('price')) === price);
      this.orders.push((await this.ask('order', `order-${this.visits}`)) as string);
    }
    for (const id of this.orders)
      await until(`${id} is done`, async () => (await this.ask('state', id)) === 'completed');
    expect(await this.ask('state', 'later')).toBe('delayed');
  }
}

test('locally, the data outlast a full cache, a killed server, a stop and a kill of everything', LONG, async () => {
  const folder = makeFolder();
  const shop = new Shop({ SLOTCACHE_DIR: folder });
  const killServers = () => serversIn(folder).forEach((pid) => process.kill(pid, 'SIGKILL'));
  const untilEnded = () => until('the servers have ended', () => serversIn(folder).length === 0);
  await shop.open();
  for (let page = 0; page < 50; page++) await shop.ask('browse', `page-${page}`);
  await shop.trade();

  killServers();
  await shop.recover();
  await shop.trade();

  await shop.stop('SIGTERM');
  await untilEnded();
  await shop.start();
  await shop.trade();

  await shop.stop('SIGKILL');
  killServers();
  await shop.start();
  await shop.trade();
  await shop.stop('SIGTERM');
  await untilEnded();
});

test('on three machines with TLS, the shop outlasts the loss of the one with the master', LONG, async () => {
  const folder = makeFolder();
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('cache', '', 2, `subjectAltName=${HOSTS.map((host) => `IP:${host}`).join()}`);
  const settings = { port: '0', 'tls-port': '6381', 'tls-cert-file': cert, 'tls-key-file': key };
  const flags = Object.entries(settings).flatMap((setting) => ['--proxy', ...setting]);
  const work = async (machines: Machine[]) => {
    const variables = variablesIn(await machines[0].cachectl('url', '--sentinel', '--direct', '--tls'));
    const shop = new Shop({ ...variables, NODE_EXTRA_CA_CERTS: authority.cert, SLOTCACHE_DIR: folder });
    await shop.open();
    expect(serversIn(folder)).toEqual([]);
    const groups = await machines[0].cachectl('groups');
    machines.find(({ host }) => groups.includes(`${host}:7001 master`))!.crash();
    await shop.recover();
    await shop.trade();
  };
  const places = HOSTS.map((host) => ({ host, enter: [] }));
  await withMachines(folder, work, ['--memory-limit', '1gb', ...flags], places);
});
