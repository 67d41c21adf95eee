/**
 * Plants a secret in each setting of each daemon that takes one, and searches all replies, logs, files and titles for it.
 * The settings come from their declarations, so a new one is covered at once.
 */
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import type { Setting } from '../../src/base';
import { configSettings } from '../../src/nodes/config/settings';
import { mirrorSettings } from '../../src/nodes/mirror/settings';
import { proxySettings } from '../../src/nodes/proxy/settings';
import { serverSettings } from '../../src/nodes/server/settings';
import { adminSettings } from '../../src/platform/admin/settings';
import { agentSettings } from '../../src/platform/agent/settings';
import { build, connectTo, Daemon, endAll } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';

const SECRET = 'S3CRET';
const TABLES = {
  config: configSettings(),
  server: serverSettings(),
  proxy: proxySettings(),
  mirror: mirrorSettings(),
  admin: adminSettings(),
  agent: agentSettings(),
};
/** These take more than the secret. */
const LINES: Record<string, string> = { user: `ada on >${SECRET} ~* &* +@all`, 'rename-command': `DEBUG ${SECRET}` };
const QUESTIONS = ['INFO everything', 'CLIENT LIST', 'SLOWLOG GET 1000', 'ACL LOG', 'ACL LIST', 'CONFIG GET *'];

beforeAll(build);
afterEach(() => {
  vi.unstubAllEnvs();
  return endAll();
});

function secretsOf(kind: keyof typeof TABLES): [name: string, setting: Setting<unknown>][] {
  // The name of a user is kept out of logs too, but it is no secret.
  const all = Object.entries<Setting<unknown>>(TABLES[kind].table);
  return all.filter(([name, { traits }]) => traits.sensitive && name !== 'masteruser');
}

test.skipIf(process.platform !== 'linux')(
  'no output and no file shows a secret, and all files are private',
  async () => {
    const folder = makeFolder();
    const receiver = createServer((_, response) => response.writeHead(500).end()).listen(freePort(), '127.0.0.1');
    await once(receiver, 'listening');
    onTestFinished(() => void receiver.close());
    const url = `http://127.0.0.1:${(receiver.address() as { port: number }).port}/${SECRET}`;
    const outputs: string[] = [];
    const daemons: Daemon[] = [];
    const metricsPorts: number[] = [];

    async function start(kind: keyof typeof TABLES, line: string, port = freePort()): Promise<number> {
      const metricsPort = freePort();
      const { table } = TABLES[kind];
      mkdirSync(join(folder, kind));
      chmodSync(join(folder, kind), 0o755);
      const planted = secretsOf(kind).map(
        ([name, { traits }]) => `--${name} ${LINES[name] ?? (traits.takes?.includes('URL') ? url : SECRET)}`,
      );
      const flags = [line, ...planted, '--loglevel debug --logfile log --pidfile pid'];
      if ('port' in table) flags.push(`--bind 127.0.0.1 --port ${port}`);
      if ('metrics-port' in table) flags.push(`--metrics-port ${metricsPort}`);
      if ('slowlog-max-len' in table)
        flags.push('--slowlog-log-slower-than 0 --slowlog-max-len 1000 --unixsocket socket');
      if (kind !== 'agent') metricsPorts.push('metrics-port' in table ? metricsPort : port);
      daemons.push(new Daemon(`dist/bin/cache-${kind}.js`, flags.join(' ').trim().split(' '), join(folder, kind)));
      const log = (): string => readFileSync(join(folder, kind, 'log'), 'utf8');
      await vi.waitFor(() => expect(log()).toMatch(/Ready to accept|is running/), { timeout: 30_000 });
      outputs.push(readFileSync(`/proc/${daemons.at(-1)!.pid}/cmdline`, 'utf8'));
      return port;
    }

    const servers = `127.0.0.1:${await start('config', '')}`;
    const server = await start('server', `--config-servers ${servers} --appendonly yes`);
    const proxy = await start('proxy', `--config-servers ${servers} --view-file view.json`);
    await start('mirror', `--config-servers ${servers}`);
    // The agent comes first, because it ends when the admin refuses its token.
    const admin = freePort();
    await start('agent', `--admin http://ada:${SECRET}@127.0.0.1:${admin}`);
    await start('admin', '', admin);

    vi.stubEnv('CACHECTL_ADMIN', `http://127.0.0.1:${admin}`);
    vi.stubEnv('CACHECTL_PASSWORD', SECRET);
    for (const line of [
      'groups create 1',
      `groups add 1 127.0.0.1:${server}`,
      'slots spread 1',
      `users set bob -- on >${SECRET} +@all`,
      `backups create ${folder}/server/backup.rdb`,
      ...['status', 'view', 'events 1000', 'users list', 'settings list'].map((verb) => `--json ${verb}`),
    ]) {
      const ctl = new Daemon('dist/bin/slotcache.js', `--servers ${servers} ${line}`.split(' '));
      const { code } = await ctl.ended;
      if (!line.includes('status')) expect(code, ctl.log).toBe(0);
      outputs.push(ctl.log);
    }

    for (const port of [server, proxy]) {
      const client = await connectTo(port);
      const say = (line: string): Promise<unknown> => client.command(...line.split(' ')).catch(String);
      // Each daemon also gets the secrets of the other, as from an operator who has mixed them up.
      const changes = [...secretsOf('server'), ...secretsOf('proxy')].map(([name]) => `CONFIG SET ${name} ${SECRET}`);
      for (const line of [
        `AUTH ${SECRET}`,
        `AUTH ada ${SECRET}!`,
        `HELLO 2 AUTH default ${SECRET}`,
        ...changes,
        'SAVE',
      ])
        outputs.push(JSON.stringify(await say(line)));
      // This client has logged in with requirepass.
      for (const line of QUESTIONS)
        outputs.push(JSON.stringify(await say(line)).replace(`"requirepass","${SECRET}"`, ''));
      expect(outputs.at(-1)).toContain('maxclients');
      await client.close();
    }
    for (const port of metricsPorts) outputs.push(await (await fetch(`http://127.0.0.1:${port}/metrics`)).text());
    outputs.push(...daemons.map(({ log }) => log));

    const leaks = outputs.flatMap((text) => text.match(new RegExp(`.{0,80}${SECRET}`, 'g')) ?? []);
    expect(leaks).toEqual([]);
    const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap((name) => {
      const status = statSync(join(folder, name), { throwIfNoEntry: false });
      return status === undefined ? [] : { name, status };
    });
    const withSecret = files.filter(
      ({ name, status }) => status.isFile() && readFileSync(join(folder, name)).includes(SECRET),
    );
    expect(withSecret.map(({ name }) => name)).toEqual([]);
    // The folders that the operator has named stay as they are.
    const open = files.filter(({ status }) => (status.mode & 0o077) !== 0).map(({ name }) => name);
    expect(open.sort()).toEqual(Object.keys(TABLES).sort());
  },
  300_000,
);

test('an admin without a certificate does not listen to other machines', async () => {
  const admin = new Daemon('dist/bin/cache-admin.js', ['--bind', '0.0.0.0', '--port', String(freePort())]);
  expect([(await admin.ended).code, admin.log]).toEqual([1, expect.stringContaining('needs tls-cert-file')]);
});
