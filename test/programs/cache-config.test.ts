/**
 * cache-config as processes. Acknowledged changes survive a kill. A damaged log is never replaced silently by
 * an empty one. Unknown peers, and a second process on the same directory, are refused.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { Client } from '../../src/net';
import type { Reply } from '../../src/resp';
import { build, connectTo, Daemon, endAll } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { until } from '../harness/until';

const HOST = '127.0.0.1';

let folder: string;
let port: number;

beforeAll(build);
beforeEach(async () => {
  folder = makeFolder();
  mkdirSync(join(folder, 'state'));
  port = freePort();
});
afterEach(endAll);

function launch(...args: string[]): Daemon {
  return new Daemon('dist/bin/cache-config.js', ['--port', String(port), '--dir', 'state', ...args], folder);
}

async function start(...args: string[]): Promise<Daemon> {
  const daemon = launch(...args);
  await daemon.says(/Ready to accept connections/);
  return daemon;
}

/** Sends the command until `isWanted` accepts the reply. */
async function replyWhen(
  client: Client,
  words: readonly string[],
  isWanted: (reply: Reply) => boolean,
): Promise<Reply> {
  return until(words.join(' '), () =>
    client.command(...words).then(
      (reply) => isWanted(reply) && reply,
      () => null,
    ),
  );
}

function textOf(reply: Reply): string {
  return JSON.stringify(reply);
}

/** Sends bytes. Resolves with everything received until the other side closes the connection. */
function sendRaw(to: number, bytes: string): Promise<string> {
  return new Promise((resolve) => {
    let said = '';
    const socket = connect(to, HOST, () => socket.write(bytes, 'latin1'));
    socket.setEncoding('latin1').on('data', (text: string) => (said += text));
    socket.on('error', () => undefined);
    socket.on('close', () => resolve(said));
  });
}

describe('a single config server', () => {
  test('a relative --dir is relative to the working directory, and acknowledged changes survive a kill', async () => {
    const first = await start();
    const client = await connectTo(port);
    await client.command('GROUP', 'CREATE', 1);
    await client.command('GROUP', 'ADD', 1, HOST, 7001, 'NOCHECK');
    await client.command('SLOTS', 'SPREAD', 1);
    const slots = await client.command('SLOTS', 'LIST');
    await first.kill('SIGKILL');
    expect(existsSync(join(folder, 'state', 'raft'))).toBe(true);

    const second = await start();
    const again = await connectTo(port);
    expect(await again.command('SLOTS', 'LIST')).toEqual(slots);
    await again.close();
    expect(await second.kill('SIGTERM')).toMatchObject({ code: 0, signal: null });
  });

  test('a second process in the same directory is refused, and the first continues', async () => {
    await start();
    const second = new Daemon('dist/bin/cache-config.js', ['--port', String(freePort()), '--dir', 'state'], folder);
    expect((await second.ended).code).toBe(1);
    expect(second.stdout).toMatch(/# cache-config cannot start: cannot lock directory .* uses it/);
    const client = await connectTo(port);
    expect(typeof (await client.command('GROUP', 'CREATE', 1))).toBe('number');
    await client.close();
  });

  test('a damaged log is reported with file and offset, and not changed', async () => {
    const first = await start();
    const client = await connectTo(port);
    for (let group = 1; group <= 5; group++) await client.command('GROUP', 'CREATE', group);
    await first.kill('SIGKILL');
    const raft = join(folder, 'state', 'raft');
    const segment = readdirSync(raft).find((name) => readFileSync(join(raft, name)).includes('create-group'))!;
    const bytes = readFileSync(join(raft, segment));
    // This byte is within the first change, and acknowledged changes follow it. So it cannot be a write that a
    // crash cut short.
    bytes[bytes.indexOf('create-group')] ^= 1;
    writeFileSync(join(raft, segment), bytes);

    const second = launch();
    expect((await second.ended).code).toBe(1);
    expect(second.stdout).toMatch(
      new RegExp(`# cache-config cannot start: .*${segment}' is damaged at byte [1-9][0-9]*`),
    );
    expect(readFileSync(join(raft, segment))).toEqual(bytes);
  });

  test('the state file of an older version is imported once', async () => {
    const view = { version: 4, groups: [{ id: 7, epoch: 1, members: [] }], slots: [] };
    writeFileSync(join(folder, 'state', 'view.json'), JSON.stringify({ view, events: [] }));
    const first = await start();
    const client = await connectTo(port);
    const groups = await client.command('GROUP', 'LIST');
    expect(textOf(groups)).toContain('7');
    await first.kill('SIGKILL');
    expect(readdirSync(join(folder, 'state'))).toEqual(['raft', 'view.json.imported']);
    await start();
    const again = await connectTo(port);
    expect(await again.command('GROUP', 'LIST')).toEqual(groups);
    await again.close();
  });

  test('a damaged state file of an older version is reported and not changed', async () => {
    const file = join(folder, 'state', 'view.json');
    writeFileSync(file, '{ "view": ');
    const daemon = launch();
    expect((await daemon.ended).code).toBe(1);
    expect(daemon.stdout).toMatch(/# cache-config cannot start: .*view\.json is damaged/);
    expect(readFileSync(file, 'utf8')).toBe('{ "view": ');
  });
});

describe('three config servers', () => {
  const SECRET = ['--cluster-secret', 'a secret of theirs'];
  let ports: Map<number, number>;
  let peerPorts: Map<number, number>;

  beforeEach(async () => {
    ports = new Map();
    peerPorts = new Map();
    for (const id of [1, 2, 3, 4]) {
      ports.set(id, freePort());
      peerPorts.set(id, freePort());
    }
  });

  /** The arguments for the config server at this index, which chooses its ports and its directory. */
  function words(index: number, ...more: string[]): string[] {
    mkdirSync(directoryOf(index), { recursive: true });
    const [at, peerPort] = [String(ports.get(index)), String(peerPorts.get(index))];
    return ['--port', at, '--bind', HOST, '--dir', directoryOf(index), '--peer-port', peerPort, ...more];
  }

  function directoryOf(index: number): string {
    return join(folder, `config-${index}`);
  }

  async function startAll(): Promise<Map<number, Daemon>> {
    const founders = [1, 2, 3].map((id) => `${id}@${HOST}:${peerPorts.get(id)}`);
    const daemons = new Map<number, Daemon>();
    for (const id of [1, 2, 3]) {
      const args = words(id, '--id', String(id), ...SECRET, '--peers', ...founders);
      daemons.set(id, new Daemon('dist/bin/cache-config.js', args, folder));
    }
    await Promise.all([...daemons.values()].map((daemon) => daemon.says(/Ready to accept connections/)));
    // Each config server announces its address for clients. The announcements are changes too.
    const client = await connectTo(ports.get(1)!);
    const addresses = [1, 2, 3].map((id) => `"${HOST}:${ports.get(id)}"`);
    await replyWhen(client, ['CONFIG', 'LIST'], (reply) =>
      addresses.every((address) => textOf(reply).includes(address)),
    );
    await client.close();
    return daemons;
  }

  async function stateAt(id: number): Promise<Reply[]> {
    const client = await connectTo(ports.get(id)!);
    const state = [];
    for (const what of ['VIEW GET', 'EVENTS', 'SETTINGS', 'GROUP LIST']) {
      state.push(await client.command(...what.split(' ')));
    }
    await client.close();
    return state;
  }

  test('acknowledged changes are the same on all, also after all were killed', async () => {
    const daemons = await startAll();
    const client = await connectTo(ports.get(2)!);
    await client.command('GROUP', 'CREATE', 1);
    await client.command('GROUP', 'ADD', 1, HOST, 7001, 'NOCHECK');
    await client.command('SLOTS', 'SPREAD', 1);
    await client.command('SET', 'down-after-ms', 5000);
    const state = await stateAt(1);
    expect(await stateAt(2)).toEqual(state);
    expect(await stateAt(3)).toEqual(state);

    await Promise.all([...daemons.values()].map((daemon) => daemon.kill('SIGKILL')));
    await startAll();
    for (const id of [1, 2, 3]) expect(await stateAt(id)).toEqual(state);
  });

  test('one that has lost its directory joins again with the same settings, and is part of the next majority', async () => {
    const peers = [1, 2, 3].map((index) => `${HOST}:${peerPorts.get(index)}`);
    const run = async (index: number): Promise<Daemon> => {
      const daemon = new Daemon('dist/bin/cache-config.js', words(index, ...SECRET, '--peers', ...peers), folder);
      await daemon.says(/Ready to accept connections/);
      return daemon;
    };
    const [first, second] = await Promise.all([1, 2, 3].map(run));
    const client = await connectTo(ports.get(3)!);
    await replyWhen(client, ['SET', 'down-after-ms', '4321'], (reply) => reply !== null);
    await first.kill('SIGKILL');
    rmSync(directoryOf(1), { recursive: true });
    await run(1);
    await replyWhen(client, ['CONFIG', 'LIST'], (reply) => /\b1\d{5},"role","(voter|leader)"/.test(textOf(reply)));
    // Whoever acknowledges a later change knows of the new voter.
    await replyWhen(client, ['SET', 'lag-limit-bytes', '1000000'], (reply) => reply !== null);
    await second.kill('SIGKILL');
    expect(textOf(await replyWhen(client, ['SETTINGS'], (reply) => reply !== null))).toContain('4321');
    await client.close();
  });

  test('unauthenticated peers change nothing and are logged; a peer with the secret joins, votes, and is removed', async () => {
    const daemons = await startAll();
    const client = await connectTo(ports.get(1)!);
    await client.command('GROUP', 'CREATE', 1);
    const view = await client.command('VIEW', 'GET');

    for (const bytes of ['GET / HTTP/1.1\r\n\r\n', '*1\r\n$4\r\nPING\r\n', '\x00\xff\x17garbage\r\n']) {
      await sendRaw(peerPorts.get(1)!, bytes);
    }
    await daemons.get(1)!.says(/Refused a connection to the port of config servers/);
    const reply = await sendRaw(ports.get(1)!, '*1\r\n$-5\r\nxx\r\n');
    expect(reply).toMatch(/^-ERR Protocol error/);

    // It claims the id 1, which the others already know. The config server with the lower id opens the
    // connection, so it is this one.
    const founders = [1, 2, 3].map((id) => `${id}@${HOST}:${peerPorts.get(id === 1 ? 4 : id)}`);
    const lies = ['--id', '1', '--cluster-secret', 'wrong', '--peers', ...founders];
    const liar = new Daemon('dist/bin/cache-config.js', words(4, ...lies), folder);
    await daemons.get(2)!.says(/the proof is wrong/);
    expect(await client.command('VIEW', 'GET')).toEqual(view);
    await liar.kill('SIGKILL');
    rmSync(directoryOf(4), { recursive: true });

    const joins = ['--join', 'yes', '--peers', ...[1, 2, 3].map((id) => `${id}@${HOST}:${peerPorts.get(id)}`)];
    const fourth = new Daemon('dist/bin/cache-config.js', words(4, '--id', '4', ...SECRET, ...joins), folder);
    await fourth.says(/starting/);
    await client.command('CONFIG', 'ADD', 4, `${HOST}:${peerPorts.get(4)}`, `${HOST}:${ports.get(4)}`);
    const listed = textOf(await client.command('CONFIG', 'LIST'));
    expect(listed).toContain(`"${HOST}:${ports.get(4)}"`);
    await fourth.says(/Ready to accept connections/);
    expect(await stateAt(4)).toEqual(await stateAt(1));

    await client.command('CONFIG', 'REMOVE', 4);
    expect(textOf(await client.command('CONFIG', 'LIST'))).not.toContain(`"${HOST}:${ports.get(4)}"`);
    await client.close();
  });
});
