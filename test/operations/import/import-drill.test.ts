/**
 * `cachectl import` with real servers: what it refuses, the mirror that it starts, and where its passwords end up.
 */
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { build, connectTo, Daemon, endAll } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { CLOUDS, startRedis, startSentinels } from '../../parts/external/servers';
import { addressOf, ctlOf, startStage } from '../../nodes/mirror/stage';
import { Authority, hasOpenssl } from '../../net/authority';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { stopAll } from '../../nodes/server/replicas';

const PATIENT = { timeout: 30_000 };

beforeAll(build);
afterEach(async () => {
  vi.unstubAllEnvs();
  await Promise.all([stopAll(), endAll()]);
});

/** Daemons with passwords and without a mirror. All their files, and those of later mirrors, are in one folder. */
async function startGuardedCluster() {
  const folder = makeFolder();
  const files = () => readdirSync(folder, { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name));
  const mirrors = () => files().flatMap((path) => (path.endsWith('mirror.pid') ? Number(readFileSync(path)) : []));
  onTestFinished(() => {
    for (const pid of mirrors()) process.kill(pid, 'SIGKILL');
  });
  const daemons: Daemon[] = [];
  async function start(name: string, line: string) {
    const port = freePort();
    mkdirSync(join(folder, name));
    const words = `--port ${port} --bind 127.0.0.1 --loglevel debug ${line}`.split(' ');
    daemons.push(new Daemon(`dist/bin/cache-${name}.js`, words, join(folder, name)));
    await daemons.at(-1)!.says(/Ready to accept/);
    return { port };
  }
  const servers = addressOf(await start('config', '--requirepass S3CRET-config --server-password S3CRET-data'));
  const follows = `--config-servers ${servers} --config-password S3CRET-config`;
  const server = await start('server', `${follows} --requirepass S3CRET-data`);
  vi.stubEnv('CACHECTL_PASSWORD', 'S3CRET-config');
  vi.stubEnv('TMPDIR', folder);
  const outputs: string[] = [];
  async function ctl(line: string): Promise<string> {
    outputs.push(await ctlOf(servers)(line));
    return outputs.at(-1)!;
  }
  for (const line of [
    'settings set down-after-ms 10000',
    'groups create 1',
    `groups add 1 ${addressOf(server)}`,
    'slots spread 1',
  ])
    expect(await ctl(line)).toMatch(/^0 /);
  const proxy = await connectTo((await start('proxy', `${follows} --server-password S3CRET-data`)).port);

  async function expectNoPassword(): Promise<void> {
    for (const line of ['view', 'events 1000', 'dualwrite show', 'raw DUALWRITE FACTS']) await ctl(line);
    const ofProcesses = mirrors().flatMap((pid) => [`/proc/${pid}/cmdline`, `/proc/${pid}/environ`]);
    const paths = [...files(), ...ofProcesses].filter((path) => existsSync(path) && statSync(path).isFile());
    expect(paths.filter((path) => readFileSync(path).includes('S3CRET'))).toEqual([]);
    expect([...outputs, ...daemons.map(({ stderr, stdout }) => stdout + stderr)].join()).not.toContain('S3CRET');
  }
  return { ctl, daemons, expectNoPassword, mirrors, proxy, servers };
}

/** A relay that hides the fields of INFO that a cloud's proxy may lack. */
async function withSparseInfo({ port }: { port: number }): Promise<AddressInfo> {
  const relay = createServer((client) => {
    const server = connect(port, '127.0.0.1').setEncoding('latin1');
    for (const socket of [client, server]) socket.on('error', () => undefined);
    client.pipe(server).on('data', (text: string) => {
      client.write(
        text.replace(/^(db\d|run_id|role|used_memory|# Keyspace)/gm, (name) => 'x'.repeat(name.length)),
        'latin1',
      );
    });
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  return relay.address() as AddressInfo;
}

describe.skipIf(oracleVersion === null)('cachectl import', () => {
  test.skipIf(!hasOpenssl)('needs no setting and no mirror, can be interrupted, and leaves no password', async () => {
    const own = makeFolder();
    const authority = new Authority(own, 'service');
    const { cert, key } = authority.issue('localhost');
    const port = freePort();
    const tls = `--tls-port ${port} --tls-cert-file ${cert} --tls-key-file ${key} --tls-auth-clients no`;
    const source = await startRedis({ password: 'other', settings: tls.split(' ') });
    await source.say('ACL', 'SETUSER', 'app', 'on', '>S3CRET/1@', '~*', '&*', '+@all');
    await source.say('DEBUG', 'POPULATE', '5000');
    const { ctl, daemons, expectNoPassword, mirrors, proxy, servers } = await startGuardedCluster();
    const address = `localhost:${port}`;
    const url = (password: string) => `rediss://app:${password}@${address} --source-ca ${authority.cert}`;

    expect(await ctl(`import rediss://app:S3CRET@${address}`)).toMatch(/^1 .*--source-ca/);
    expect(await ctl(`import redis://app:S3CRET@${address}`)).toMatch(/^1 .*takes TLS/);
    expect(await ctl(`import ${url('S3CRET')} --source-name other`)).toMatch(/^1 .*not for other.*--source-name/);
    expect(await ctl(`import ${url('S3CRET')}`)).toMatch(/^1 .*WRONGPASS/);
    expect(await ctl(`import ${url('S3CRET/1@')}`)).toMatch(/^1 .*CACHECTL_SERVER_PASSWORD/s);
    expect(await ctl('events --json')).not.toContain('DUALWRITE');

    vi.stubEnv('CACHECTL_SERVER_PASSWORD', 'S3CRET-data');
    const first = new Daemon('dist/bin/cachectl.js', `--servers ${servers} import ${url('S3CRET/1@')}`.split(' '));
    daemons.push(first);
    await first.says(/Its log is .*mirror.log/);
    if (process.platform === 'linux')
      expect(readFileSync(`/proc/${first.pid}/cmdline`, 'utf8')).not.toContain('S3CRET');
    await expect.poll(() => ctl('dualwrite show'), PATIENT).toContain(address);
    await first.kill('SIGINT');
    expect(await ctl(`import ${address}`)).toMatch(/^0 (?!.*Started).*0 differing keys of 5000.*the way back/s);

    await source.say('ACL', 'SETUSER', 'app', 'resetpass', '>S3CRET-2');
    await source.say('CLIENT', 'KILL', 'USER', 'app');
    process.kill(mirrors()[0], 'SIGTERM');
    expect(await ctl(`import ${url('S3CRET-3')}`)).toMatch(/^1 .*WRONGPASS.*keeps its former password/s);
    vi.stubEnv('CACHECTL_SOURCE_PASSWORD', 'S3CRET-2');
    expect(await ctl(`import ${url('')}`)).toMatch(/^0 .*Started a cache-mirror.*0 differing keys/s);
    await proxy.command('SET', 'later', 'yes');
    await expectNoPassword();
    expect(await ctl(`import ${address} --switch`)).toMatch(/^0 .*0 differing keys of 5001.*The way back/s);
    expect(await ctl(`import ${url('')} --force --switch`)).toMatch(/^0 .*0 differing keys of 5001/s);
    await expect.poll(mirrors, PATIENT).toEqual([]);

    writeFileSync(join(own, 'password'), '\uFEFFS3CRET-2\r\n', 'utf16le');
    await proxy.command('SET', 'last', 'yes');
    expect(await ctl(`dualwrite start --force --to ${url('')} --source-password-file ${own}/password`)).toMatch(
      /^0 Started/,
    );
    await expect.poll(() => source.say('GET', 'last'), PATIENT).toBe('yes');
    await expectNoPassword();
  });

  test('and dualwrite start refuse what cannot work, and change nothing', async () => {
    const { ctl, proxies, show } = await startStage({ isPatient: true });
    async function expectRefused(url: string, reason: string): Promise<void> {
      for (const line of [`import ${url}`, `dualwrite start --from ${url}`])
        expect(await ctl(line)).toMatch(new RegExp(`^1 .*${reason}`));
      expect(await show()).toEqual({ mode: 'off' });
    }
    const wide = await startRedis({ settings: ['--databases', '256'] });
    for (const line of ['SELECT 200', 'SET high 1']) await wide.say(...line.split(' '));
    for (const server of [wide, await withSparseInfo(wide)])
      await expectRefused(addressOf(server), "database 200.*'databases 201'");
    await expectRefused(`redis://:p@${addressOf(await startRedis({ password: 'p' }))}`, 'have no requirepass');

    const closed = await startRedis({ settings: ['--databases', '2', ...CLOUDS.Tair] });
    await expectRefused(addressOf(closed), 'no feed.*notify-keyspace-events.*--feed none');
    const [, json] = /^0 (.*)/.exec(await ctl(`import ${addressOf(closed)} --feed none --check --json`))!;
    expect(JSON.parse(json)).toMatchObject({
      possible: true,
      findings: expect.arrayContaining([expect.objectContaining({ subject: 'feed', level: 'warning' })]),
    });
    for (const line of ['SELECT 5', 'SET ours 1']) await proxies[0].say(...line.split(' '));
    for (const more of ['', ' --check'])
      expect(await ctl(`dualwrite start --to ${addressOf(closed)}${more}`)).toMatch(
        /^1 .*database 5, which \S+ lacks/s,
      );
    expect([await show(), await closed.say('DBSIZE')]).toEqual([{ mode: 'off' }, 0]);
  });

  test('finds the master behind a Sentinel that has its own password', async () => {
    const sentinels = await startSentinels({ password: 'data', sentinelPassword: 'watch' });
    const { ctl } = await startGuardedCluster();
    vi.stubEnv('CACHECTL_SERVER_PASSWORD', 'S3CRET-data');
    const show = async (): Promise<unknown> => JSON.parse((await ctl('dualwrite show --json')).slice(2));
    await sentinels.master.say('SET', 'a', '1');
    await sentinels.master.say('ACL', 'SETUSER', 'part', 'on', '>p', '~app:*', '+@all');
    expect(await ctl(`import redis://part:p@${addressOf(sentinels.master)}`)).toMatch(/^1 .*refuses TYPE.*all keys/);
    const line = `import redis://:data@${addressOf(sentinels)}`;
    expect(await ctl(line)).toMatch(/^1 .*--sentinel-password-file/);
    vi.stubEnv('CACHECTL_SENTINEL_PASSWORD', 'watch');
    expect(await ctl(line)).toMatch(/^0 .*is a Sentinel.*0 differing keys of 1/s);
    expect(await show()).toMatchObject({ kind: 'sentinel', 'master-name': 'shop', access: 'stored', total: 1 });
    expect(await ctl(`${line} --switch`)).toMatch(/^0 .*--master-name shop/s);
  });
});
