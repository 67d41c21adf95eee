/**
 * Daemons that may have few files open (`ulimit -n 128`): surplus clients get an error, and everything else still works.
 */
import { connect, type Socket } from 'node:net';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { build, connectTo, Daemon, endAll } from '../harness/daemon';
import { freePort } from '../harness/ports';

const OPEN_FILES_MAX = 128;
const REFUSED = '-ERR max number of clients reached\r\n';

let port: number;
let sockets: Socket[];

beforeAll(build);
beforeEach(async () => {
  port = freePort();
  sockets = [];
});
afterEach(async () => {
  sockets.forEach((socket) => socket.destroy());
  await endAll();
});

async function start(program: string, ...args: string[]): Promise<Daemon> {
  const common = ['--port', String(port), '--bind', '127.0.0.1'];
  const daemon = new Daemon(`dist/bin/${program}.js`, [...common, ...args], undefined, '', OPEN_FILES_MAX);
  await daemon.says(/Ready to accept connections/);
  return daemon;
}

/** Connects, sends PING at once, and resolves with the first bytes of the reply; '' if there is none. */
function ping(): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1', () => socket.write('PING\r\n'));
    sockets.push(socket);
    socket.setEncoding('latin1').once('data', (text: string) => resolve(text));
    socket.on('error', () => resolve(''));
    socket.once('close', () => resolve(''));
  });
}

describe.skipIf(process.platform === 'win32')('with few open files', () => {
  test.each([
    ['cache-server', 64],
    ['cache-proxy', 64],
    ['cache-config', 64],
  ])('%s serves %i clients and refuses the others', async (program, clientsMax) => {
    const group = program === 'cache-proxy' ? ['--group', '1 127.0.0.1:1'] : [];
    const daemon = await start(program, ...group);
    expect(daemon.stdout).toContain(
      `# Current maximum open files is ${OPEN_FILES_MAX}. maxclients has been reduced to ${clientsMax} to compensate`,
    );
    const replies = await Promise.all(Array.from({ length: 300 }, ping));
    expect(replies.filter((reply) => reply === '+PONG\r\n')).toHaveLength(clientsMax);
    expect(replies.filter((reply) => reply === REFUSED)).toHaveLength(300 - clientsMax);
    // A place is free again after a client has left.
    sockets.forEach((socket) => socket.destroy());
    await expect.poll(ping).toBe('+PONG\r\n');
  });

  test('saves and rewrites succeed while as many clients as possible are connected', async () => {
    await start('cache-server', '--appendonly', 'yes');
    const client = await connectTo(port);
    await Promise.all(Array.from({ length: 100 }, ping));
    expect(await client.command('SET', 'k', 'v')).toBe('OK');
    const info = async (): Promise<string> => String(await client.command('INFO', 'persistence'));
    await client.command('BGSAVE');
    await expect.poll(info).toContain('rdb_bgsave_in_progress:0');
    await client.command('BGREWRITEAOF');
    await expect.poll(info).toContain('aof_rewrite_in_progress:0');
    expect(await info()).toMatch(/rdb_last_bgsave_status:ok[^]*aof_last_bgrewrite_status:ok/);
    expect(await client.command('SET', 'k', 'w')).toBe('OK');
    await expect(client.command('CONFIG', 'SET', 'maxclients', '100')).rejects.toThrow(
      'The operating system is not able to handle the specified number of clients, try with 64',
    );
    await client.close();
  });

  test('a limit that leaves no file for clients is refused', async () => {
    const daemon = new Daemon('dist/bin/cache-server.js', ['--port', String(port)], undefined, '', 50);
    expect((await daemon.ended).code).toBe(1);
    expect(daemon.stdout).toContain("Your current 'ulimit -n' of 50 is not enough for the server to start.");
  });
});
