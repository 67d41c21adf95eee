import { expect, onTestFinished, test } from 'vitest';
import { connect, startGateway, type Middleware } from 'slotcache';
import type { GatewayOptions } from 'slotcache/proxy';
import { startServer } from 'slotcache/testing';

/** A gateway before a server with a password. */
async function start(options: Partial<GatewayOptions> = {}) {
  const server = await startServer({ requirepass: 'S3CRET-server', masterauth: 'S3CRET-master' });
  const gateway = await startGateway({ servers: [`redis://:S3CRET-server@127.0.0.1:${server.port}`], ...options });
  onTestFinished(() => gateway.stop().then(() => server.stop()));
  const client = await connect(gateway.url);
  const say = (line: string): Promise<string> => client.command(...line.split(' ')).then(JSON.stringify, String);
  return { gateway, say };
}

test('an application can neither read the passwords of a proxy nor send them elsewhere', async () => {
  const { gateway, say } = await start({ settings: { 'server-settings': ['*'], requirepass: 'app' } });
  await say('AUTH app');
  expect(await say('CONFIG GET * server-password masterauth')).toMatch(/^(?!.*S3CRET).*maxmemory/);
  for (const change of [
    'config-servers 127.0.0.1:1',
    'TLS-Servers no',
    'tls-dualwrite-name other',
    'admin-user yes requirepass mine',
    'tls-config no server-password guess',
  ])
    expect(await say(`CONFIG SET ${change}`)).toContain('where this proxy sends its passwords');
  // A restart would bring the replaced password back.
  expect(await say('CONFIG SET server-password mine')).toBe('"OK"');
  expect(await say('CONFIG SET tls-config yes server-password mine')).toContain('where this proxy sends');
  expect(await say('CONFIG SET tls-config yes server-password S3CRET-server')).toBe('"OK"');
  expect(gateway.node.settings.values['tls-config']).toBe(true);
});

test('only a user who logs in with requirepass can read it', async () => {
  const user = ['ada on >hers +@all', 'guest on nopass +@all'];
  const { say } = await start({ settings: { requirepass: 'S3CRET', user } });
  for (const login of ['ada hers', 'guest any', 'default S3CRET']) {
    expect(await say(`AUTH ${login}`)).toBe('"OK"');
    expect((await say('CONFIG GET requirepass')).includes('S3CRET')).toBe(login.includes('S3CRET'));
  }
});

test.each<Middleware>([
  (command, next) => next(command),
  (command, next) => next({ ...command, args: [...command.args] }),
  (command, next) => next([...command.name.split(' '), ...command.args.map(String)]),
])('hooks and middleware see no password, and pass it on all the same: %#', async (passOn) => {
  const seen: string[] = [];
  const note = ({ args, name }: { args: readonly unknown[]; name: string }) => seen.push([name, ...args].join(' '));
  const noting: Middleware = (command, next) => (note(command), next(command));
  const { gateway, say } = await start({ use: [noting, passOn, noting], onReply: note });
  for (const line of ['ACL SETUSER ada on >S3CRET ~* +@all', 'AUTH ada S3CRET', 'HELLO 2 AUTH ada S3CRET SETNAME me'])
    expect(await say(line)).not.toContain('Error');
  await say('CONFIG SET timeout 9 dualwrite-password S3CRET');
  await say('CONFIG SET masterauth S3CRET');
  await say('MIGRATE 127.0.0.1 1 k 0 1 AUTH2 ada S3CRET KEYS auth b');
  await expect.poll(() => seen.length).toBe(18);
  expect(seen.join()).not.toContain('S3CRET');
  expect(seen).toContain('HELLO 2 AUTH (redacted) (redacted) SETNAME me');
  expect(seen).toContain('MIGRATE 127.0.0.1 1 k 0 1 AUTH2 (redacted) (redacted) KEYS auth b');
  expect(gateway.node.settings.values['dualwrite-password']).toBe('S3CRET');
});

test('middleware may replace the user of a login', async () => {
  const asAda: Middleware = (command, next) =>
    next(command.name === 'AUTH' ? { args: ['ada', command.args[1]] } : command);
  const { say } = await start({ use: [asAda], settings: { user: 'ada on >hers +@all' } });
  expect([await say('AUTH anybody hers'), await say('ACL WHOAMI')]).toEqual(['"OK"', '"ada"']);
});

test('a gateway without logins of its own demands the password of its servers', async () => {
  const { gateway, say } = await start();
  expect(await say('SET k v')).toBe('"OK"');
  const stranger = connect(`redis://127.0.0.1:${gateway.port}`).then((client) => client.command('GET', 'k'));
  await expect(stranger).rejects.toThrow('NOAUTH');
});
