/**
 * The contract of Connection and Listener: what every transport must do. The peers are plain node:net sockets.
 *
 * transport.test.ts runs it on both transports. `npm run drill -- transport` runs it without vitest, for other versions
 * of Node and other machines.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync } from 'node:fs';
import * as net from 'node:net';
import { join } from 'node:path';
import * as tls from 'node:tls';
import { Output, realTimers } from '../../src/base';
import type { ServerTls } from '../../src/net/tls-context';
import {
  connect,
  listen,
  listenForTls,
  TlsGate,
  Turn,
  type Address,
  type Connection,
  type ConnectionHandler,
} from '../../src/net';
import { makeFolder } from '../harness/folder';
import { until } from '../harness/until';

const ANY_PORT = { host: '127.0.0.1', port: 0 };
/** More than the kernel's buffers of both ends hold. */
const FLOOD = randomBytes(24_000_000);

/** Our end of a connection. It records its events. */
class End implements ConnectionHandler {
  connection!: Connection;
  readonly chunks: Buffer[] = [];
  readonly closings: (Error | null)[] = [];
  drains = 0;
  onBytes: ((bytes: Buffer) => void) | null = null;

  get bytes(): Buffer {
    return Buffer.concat(this.chunks);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    this.chunks.push(Buffer.from(buffer.subarray(start, end)));
    this.onBytes?.(this.chunks.at(-1)!);
  }

  drained(): void {
    this.drains++;
  }

  closed(error: Error | null): void {
    this.closings.push(error);
  }

  async closing(): Promise<NodeJS.ErrnoException | null> {
    await until(() => this.closings.length > 0);
    return this.closings[0];
  }
}

/** The sockets of one case. */
class Scene {
  readonly ends: End[] = [];
  readonly folder = makeFolder();
  private readonly cleanUps: (() => unknown)[] = [];

  /** @param context null for no TLS */
  constructor(private readonly context: ServerTls | null) {}

  async listen(address: Address = ANY_PORT, options = {}, onAccept = (_end: End): unknown => null) {
    const accept = (connection: Connection): End => {
      const end = Object.assign(new End(), { connection });
      this.ends.push(end);
      onAccept(end);
      return end;
    };
    const listener = await (this.context === null
      ? listen(address, options, accept)
      : listenForTls(
          address,
          { socketsMax: 10 },
          new TlsGate(this.context, { accept, failed: (_, why) => assert.fail(why), fellBack: assert.fail }),
        ));
    this.cleanUps.push(() => listener.close());
    return listener;
  }

  /** The peer reads nothing until it is told to. */
  async dial(address: Address, greeting = ''): Promise<{ peer: net.Socket; end: End }> {
    const index = this.ends.length;
    const options = { ...address, allowHalfOpen: true, rejectUnauthorized: false };
    const peer = (this.context === null ? net.connect(options) : tls.connect(options)).setNoDelay();
    peer.on('error', () => undefined).pause();
    if (greeting !== '') peer.write(greeting);
    this.cleanUps.push(() => peer.destroy());
    await once(peer, 'connect');
    await until(() => this.ends.length > index);
    return { peer, end: this.ends[index] };
  }

  async pair(): Promise<{ peer: net.Socket; end: End }> {
    return this.dial((await this.listen()).address);
  }

  /** Makes a round trip on a new connection. After that, the transport has seen all bytes that had arrived before. */
  async roundTrip(): Promise<void> {
    const { peer, end } = await this.pair();
    end.onBytes = (bytes) => sendOutput(end, bytes);
    peer.write('x');
    await once(peer.resume(), 'data');
  }

  async close(): Promise<void> {
    for (const end of this.ends) end.connection.destroy();
    await Promise.all(this.cleanUps.map((cleanUp) => cleanUp()));
    for (const end of this.ends) await end.closing();
    for (const end of this.ends) assert.equal(end.closings.length, 1);
  }
}

/** Everything up to the end of the stream. */
async function readAll(peer: net.Socket): Promise<Buffer> {
  const chunks: Buffer[] = [];
  await once(peer.on('data', (chunk: Buffer) => chunks.push(chunk)).resume(), 'end');
  return Buffer.concat(chunks);
}

/** In the kernel's table of IPv4 sockets, the timer number 2 is that of keep-alive. */
function hasKeepAliveTimer({ localAddress }: Connection): boolean {
  const port = Number(localAddress.split(':')[1]).toString(16).padStart(4, '0');
  return new RegExp(`: 0100007F:${port} \\S+ 01 \\S+ 02:`, 'i').test(readFileSync('/proc/net/tcp', 'latin1'));
}

/** Sends through an Output, as nodes do. */
function sendOutput({ connection }: End, bytes: Uint8Array): void {
  const out = new Output();
  out.constant(bytes);
  out.flush(connection);
}

async function echoes(scene: Scene, address: Address): Promise<void> {
  const { peer, end } = await scene.dial(address);
  const data = FLOOD.subarray(0, 3_000_000);
  let count = 0;
  end.onBytes = (bytes) => {
    sendOutput(end, bytes);
    if ((count += bytes.length) === data.length) end.connection.end();
  };
  peer.write(data);
  assert.ok((await readAll(peer)).equals(data));
}

/** Two peers whose bytes are ready in the same turn. `act` runs in the handler of the one that is read first. */
async function race(scene: Scene, act: (other: End) => void): Promise<End> {
  const { address } = await scene.listen();
  const pairs = [await scene.dial(address), await scene.dial(address)];
  let second: End | null = null;
  for (const [i, { end, peer }] of pairs.entries()) {
    end.onBytes = () => second === null && act((second = pairs[1 - i].end));
    peer.write('bytes');
  }
  await until(() => second !== null);
  await scene.roundTrip();
  return second!;
}

const CASES: Readonly<Record<string, (scene: Scene) => Promise<void>>> = {
  'echoes 3 MB over TCP': async (scene) => echoes(scene, (await scene.listen()).address),

  async 'echoes over a unix socket, which has its permissions and is removed at the end'(scene) {
    const path = join(scene.folder, 'socket');
    const listener = await scene.listen({ path }, { mode: 0o700 });
    assert.equal(statSync(path).mode & 0o777, 0o700);
    await echoes(scene, { path });
    const { remoteAddress, localAddress, isLocal } = scene.ends[0].connection;
    assert.deepEqual([listener.kind, remoteAddress, localAddress, isLocal], ['unix', `${path}:0`, `${path}:0`, true]);
    await listener.close();
    assert.equal(existsSync(path), false);
  },

  async 'connects by a name and with keep-alive, and both ends know their addresses'(scene) {
    const { port } = (await scene.listen()).address as { port: number };
    const ours = new End();
    connect({ host: 'localhost', port }, ours, (connection) => {
      scene.ends.push(Object.assign(ours, { connection }));
      connection.write(Buffer.from('hello'));
    });
    await until(() => scene.ends.some(({ bytes }) => String(bytes) === 'hello'));
    const { connection } = scene.ends.find((end) => end !== ours)!;
    assert.equal(ours.connection.remoteAddress, `127.0.0.1:${port}`);
    assert.equal(connection.localAddress, `127.0.0.1:${port}`);
    assert.equal(connection.remoteAddress, ours.connection.localAddress);
    assert.ok(connection.isLocal && ours.connection.isLocal);
    if (process.platform === 'linux') await until(() => hasKeepAliveTimer(ours.connection));
  },

  async 'answers 300 clients that connect at once, each with its own bytes'(scene) {
    const { address } = await scene.listen(ANY_PORT, {}, (end) => (end.onBytes = (bytes) => sendOutput(end, bytes)));
    const ask = async (text: string): Promise<void> => {
      const peer = net.connect(address, () => peer.write(text));
      assert.equal(String((await once(peer, 'data'))[0]), text);
      peer.destroy();
    };
    await Promise.all(Array.from({ length: 300 }, (_, i) => ask(`client ${i} `.repeat(i + 1))));
  },

  async 'keeps what the kernel refuses, returns its memory once, and says when all is sent'(scene) {
    const { peer, end } = await scene.pair();
    const [kept, returned] = [[] as Uint8Array[], [] as Uint8Array[]];
    for (let at = 0; at < FLOOD.length; at += 1_000_000) {
      const bytes = FLOOD.subarray(at, at + 1_000_000);
      if (!end.connection.write(bytes, (each) => returned.push(each))) kept.push(bytes);
    }
    assert.ok(kept.length > 0 && returned.length === 0 && end.connection.unsentBytes > 0);
    const all = readAll(peer);
    await until(() => end.drains > 0 && returned.length === kept.length);
    assert.equal(end.connection.unsentBytes, 0);
    assert.ok(kept.every((bytes, i) => bytes === returned[i]));
    end.connection.end();
    assert.ok((await all).equals(FLOOD));
  },

  async 'keeps the order of short and long writes of a handler when the kernel is full'(scene) {
    const { peer, end } = await scene.pair();
    end.onBytes = () => {
      for (let at = 0, i = 0; at < FLOOD.length; i++)
        sendOutput(end, FLOOD.subarray(at, (at += i % 50 === 49 ? 20_000 : 3000)));
      end.connection.end();
    };
    peer.write('go');
    await until(() => end.chunks.length > 0);
    assert.ok((await readAll(peer)).equals(FLOOD));
    assert.equal(await end.closing(), null);
  },

  async 'returns kept memory when the connection is destroyed, and ignores later calls'(scene) {
    const { end } = await scene.pair();
    let returned = 0;
    assert.equal(
      end.connection.write(FLOOD, () => returned++),
      false,
    );
    end.connection.destroy();
    assert.deepEqual([returned, end.closings], [0, []]);
    await end.closing();
    assert.equal(end.connection.write(FLOOD), true);
    end.connection.resumeReading();
    end.connection.end();
    await until(() => returned === 1);
  },

  async 'sends what a handler wrote before it destroyed the connection'(scene) {
    const { peer, end } = await scene.pair();
    end.onBytes = () => {
      sendOutput(end, Buffer.from('bye'));
      end.connection.destroy();
    };
    peer.write('x');
    assert.equal(String(await readAll(peer)), 'bye');
  },

  async 'reads nothing while paused, not even the end, and loses nothing'(scene) {
    const { peer, end } = await scene.pair();
    const data = FLOOD.subarray(0, 500_000);
    end.onBytes = () => end.connection.pauseReading();
    peer.end(data);
    await until(() => end.chunks.length > 0);
    await scene.roundTrip();
    assert.deepEqual([end.chunks.length, end.closings], [1, []]);
    await until(() => (end.connection.resumeReading(), end.closings.length > 0));
    assert.ok(end.bytes.equals(data));
  },

  async 'reads nothing from a connection that is paused when it is accepted'(scene) {
    const { address } = await scene.listen(ANY_PORT, {}, (end) => end.connection.pauseReading());
    const { peer, end } = await scene.dial(address, 'early');
    await once(peer.end(' and late'), 'finish');
    await scene.roundTrip();
    assert.deepEqual([end.chunks, end.closings], [[], []]);
    end.connection.resumeReading();
    assert.equal(await end.closing(), null);
    assert.equal(String(end.bytes), 'early and late');
  },

  async 'holds the bytes of a connection that another handler pauses in the same turn'(scene) {
    const paused = await race(scene, (other) => other.connection.pauseReading());
    assert.equal(paused.chunks.length, 0);
    paused.connection.resumeReading();
    await until(() => String(paused.bytes) === 'bytes');
  },

  async 'delivers nothing to a connection that another handler destroys in the same turn'(scene) {
    const destroyed = await race(scene, (other) => other.connection.destroy());
    assert.deepEqual([destroyed.chunks, destroyed.closings], [[], [null]]);
  },

  async 'answers a peer that has closed its direction, at the end of the turn or just after it'(scene) {
    const turn = new Turn(realTimers);
    const defers = [(flush: () => void) => turn.join({ inTurn: false, flush }), setImmediate];
    for (const defer of defers) {
      const { peer, end } = await scene.pair();
      end.onBytes = (bytes) => defer(() => sendOutput(end, bytes));
      peer.end('PING');
      assert.equal(String(await readAll(peer)), 'PING');
      assert.equal(await end.closing(), null);
    }
  },

  async 'goes on reading after finish, until the peer closes'(scene) {
    const { peer, end } = await scene.pair();
    end.connection.write(FLOOD);
    end.connection.finish();
    assert.ok((await readAll(peer)).equals(FLOOD));
    assert.deepEqual(end.closings, []);
    peer.end('late');
    assert.equal(await end.closing(), null);
    assert.equal(String(end.bytes), 'late');
  },

  async 'reports a reset, also if the connection is paused and has bytes to send'(scene) {
    const [reading, writing] = [await scene.pair(), await scene.pair()];
    writing.end.connection.pauseReading();
    writing.end.connection.write(FLOOD);
    for (const { peer } of [reading, writing]) peer.resetAndDestroy();
    assert.equal((await reading.end.closing())?.code, 'ECONNRESET');
    await until(() => (writing.end.connection.write(Buffer.from('x')), writing.end.closings.length > 0));
    assert.match(String(writing.end.closings[0]), /ECONNRESET|EPIPE/);
  },

  async 'refuses a port that is taken; a closed listener frees it and keeps its connections'(scene) {
    const listener = await scene.listen();
    const { peer, end } = await scene.dial(listener.address);
    await assert.rejects(scene.listen(listener.address), { code: 'LISTEN_FAILED', message: /EADDRINUSE/ });
    await listener.close();
    const refused = new End();
    connect(listener.address, refused, () => assert.fail('connected'));
    assert.equal((await refused.closing())?.code, 'ECONNREFUSED');
    await scene.listen(listener.address);
    peer.write('still open');
    await until(() => String(end.bytes) === 'still open');
  },
};

/** The other cases are about listeners, or about memory that a connection keeps; under TLS it keeps none. */
const STREAM_CASES =
  /^(echoes 3 MB|keeps the order|sends what|reads nothing|holds the|delivers nothing|answers a peer|goes on)/;

type Case<Arguments extends unknown[]> = readonly [name: string, run: (...args: Arguments) => Promise<void>];

async function runInScene(name: string, context: ServerTls | null): Promise<void> {
  const scene = new Scene(context);
  await CASES[name](scene).finally(() => scene.close());
}

export const CONTRACT = Object.keys(CASES).map((name): Case<[]> => [name, () => runInScene(name, null)]);

export const TLS_CONTRACT = Object.keys(CASES)
  .filter((name) => STREAM_CASES.test(name))
  .map((name): Case<[ServerTls]> => [name, (context) => runInScene(name, context)]);
