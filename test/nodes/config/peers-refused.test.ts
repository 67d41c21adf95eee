/**
 * Connections to the peer port from clients that are not config servers of this cluster: they are refused, and learn
 * nothing.
 */
import { describe, expect, test } from 'vitest';
import { encodeFrame, FRAME_HEAD_BYTES, FrameReader, PREFACE, type FrameKind } from '../../../src/parts/peers/frames';
import { DialerHandshake, type PeerIdentity } from '../../../src/parts/peers/handshake';
import { encodePayload } from '../../../src/parts/peers/payloads';
import type { Connection } from '../../../src/net';
import { Cluster, peers, PORT } from './peers-cluster';

describe('clients that are not peers', () => {
  const identity: PeerIdentity = { id: 2, incarnation: 'disk-2', clusterName: 'north', secret: 'of the house' };

  /** A connection to node 1 that the test controls byte by byte. */
  class UnknownClient {
    readonly answered: Buffer[] = [];
    isClosed = false;
    connection!: Connection;

    constructor(private readonly cluster: Cluster) {
      const handler = {
        received: (buffer: Uint8Array, start: number, end: number) =>
          this.answered.push(Buffer.from(buffer.subarray(start, end))),
        closed: () => (this.isClosed = true),
      };
      const host = cluster.network.newHost(0, 'far');
      host.connect({ host: 'n1', port: PORT }, handler, (connection) => (this.connection = connection));
      cluster.run(10);
    }

    say(bytes: Uint8Array | string): this {
      this.connection.write(Buffer.from(bytes as string, 'latin1'));
      this.cluster.run(10);
      return this;
    }

    /** The frames that node 1 sent. */
    get frames(): [FrameKind, Buffer][] {
      const frames: [FrameKind, Buffer][] = [];
      const bytes = Buffer.concat(this.answered);
      const fault = new FrameReader().feed(bytes, 0, bytes.length, (kind, payload) => frames.push([kind, payload]) > 0);
      expect(fault).toBeNull();
      return frames;
    }
  }

  function listeningAlone(): Cluster {
    const cluster = new Cluster(1);
    cluster.start(1).follow(peers([2]));
    cluster.run(100);
    cluster.lines.length = 0;
    return cluster;
  }

  /** Checks that no peer was accepted, no message was delivered, and one log line has the reason. */
  function expectRefused(cluster: Cluster, reason: string): void {
    expect(cluster.mesh(1).connected).toEqual([]);
    expect(cluster.heard).toEqual([]);
    expect(cluster.linesWith('Refused')).toEqual([expect.stringContaining(reason)]);
  }

  const raft = encodePayload({ kind: 'raft', message: { type: 'timeout-now', from: 2, to: 1, term: 9 } });

  test.each([
    ['HTTP', 'POST / HTTP/1.1\r\nHost: n1\r\n\r\n', 'another protocol'],
    ['RESP', '*1\r\n$4\r\nPING\r\n', 'another protocol'],
    ['zeros', '\0'.repeat(1000), 'another protocol'],
    ['a frame of Raft', Buffer.concat([PREFACE, encodeFrame('raft', raft)]), 'not allowed now'],
    ['a frame that is too long', Buffer.concat([PREFACE, encodeFrame('hello', Buffer.alloc(600))]), 'too long'],
    ['a sum that is wrong', Buffer.concat([PREFACE, encodeFrame('hello', Buffer.alloc(44)).fill(1, 20)]), 'checksum'],
  ])('%s gets no reply', (_, bytes, reason) => {
    const cluster = listeningAlone();
    const newClient = new UnknownClient(cluster).say(bytes);
    expect([newClient.isClosed, newClient.answered]).toEqual([true, []]);
    expectRefused(cluster, reason);
  });

  test('with another version learn which are supported', () => {
    const cluster = listeningAlone();
    const { hello } = new DialerHandshake(identity, 1, () => null);
    hello.writeUInt16BE(2, FRAME_HEAD_BYTES);
    hello.writeUInt16BE(4, FRAME_HEAD_BYTES + 2);
    const newClient = new UnknownClient(cluster).say(
      Buffer.concat([PREFACE, encodeFrame('hello', hello.subarray(FRAME_HEAD_BYTES))]),
    );
    expect(newClient.frames.map(([kind, payload]) => [kind, payload.toString()])).toEqual([
      ['farewell', 'this node supports versions 1 to 1'],
    ]);
    expect(newClient.isClosed).toBe(true);
    expectRefused(cluster, 'it supports versions 2 to 4');
  });

  test.each([
    ['with another secret', { secret: 'guessed' }, 1, 'the proof is wrong'],
    ['with an empty secret', { secret: '' }, 1, 'the proof is wrong'],
    ['of another cluster', { clusterName: 'south' }, 1, 'the proof is wrong'],
    ['with an unknown number', { id: 5, incarnation: 'disk-5' }, 1, 'node 5 is not known here'],
    ['that claims to be this node', { id: 1 }, 1, 'node 1 is this node itself'],
    ['that wants another node', {}, 3, 'node 2 asks for node 3, and this is node 1'],
  ])('%s are refused after their proof, not before', (_, wrong, wanted, reason) => {
    const cluster = listeningAlone();
    const handshake = new DialerHandshake({ ...identity, ...wrong }, wanted, () => null);
    const newClient = new UnknownClient(cluster).say(Buffer.concat([PREFACE, handshake.hello]));
    expect(newClient.frames.map(([kind]) => kind)).toEqual(['challenge']);
    const verdict = handshake.step('challenge', newClient.frames[0][1]);
    newClient.say((verdict as { send: Buffer }).send).say(encodeFrame('raft', raft));
    expect(newClient.frames.slice(1).map(([kind]) => kind)).toEqual(['farewell']);
    expect(newClient.isClosed).toBe(true);
    expectRefused(cluster, reason);
  });

  test('that prove their identity and then send garbage are disconnected', () => {
    const cluster = listeningAlone();
    const handshake = new DialerHandshake(identity, 1, () => null);
    const peer = new UnknownClient(cluster).say(Buffer.concat([PREFACE, handshake.hello]));
    peer.say((handshake.step('challenge', peer.frames[0][1]) as { send: Buffer }).send);
    expect(cluster.mesh(1).connected).toEqual([2]);
    peer.say(encodeFrame('raft', Buffer.from('nonsense')));
    expect([cluster.mesh(1).connected, cluster.heard, peer.isClosed]).toEqual([[], [], true]);
    expect(cluster.linesWith('Lost')).toHaveLength(1);
  });

  test('that do not finish the handshake in time are disconnected, even if they send data slowly', () => {
    const cluster = listeningAlone();
    const silent = new UnknownClient(cluster);
    const slow = new UnknownClient(cluster);
    for (let i = 0; i < 6; i++) slow.say(PREFACE.subarray(i, i + 1));
    cluster.run(800);
    slow.say(PREFACE.subarray(6, 7));
    expect([silent.isClosed, slow.isClosed]).toEqual([false, false]);
    cluster.run(200);
    expect([silent.isClosed, slow.isClosed]).toEqual([true, true]);
    expect(cluster.linesWith('Refused')).toHaveLength(2);
  });

  test('in great number do not keep a peer out, and do not fill the log', () => {
    const cluster = listeningAlone();
    const crowd = Array.from({ length: 80 }, () => new UnknownClient(cluster));
    expect(crowd.filter(({ isClosed }) => isClosed)).toHaveLength(16);
    cluster.start(2).follow(peers([1]));
    cluster.run(500);
    expect(cluster.mesh(1).connected).toEqual([2]);
    expect(cluster.linesWith('Refused')).toHaveLength(10);
    cluster.run(10_000);
    new UnknownClient(cluster).say('GET /');
    expect(cluster.linesWith('others before')).toHaveLength(1);
  });

  test('on other machines are refused if there is no secret', () => {
    const cluster = new Cluster(1);
    cluster.network.isLocal = false;
    for (const id of [1, 2]) cluster.start(id, { secret: '' }).follow(peers([1, 2]));
    cluster.run(100);
    expect(cluster.mesh(1).connected).toEqual([]);
    expect(cluster.linesWith('There is no cluster secret')).toHaveLength(2);
    cluster.network.isLocal = true;
    cluster.run(1000);
    cluster.expectWhole();
  });

  test('are not accepted after the mesh has closed', async () => {
    const cluster = listeningAlone();
    await cluster.mesh(1).close();
    cluster.run(2000);
    expect(cluster.network.open.size).toBe(0);
  });
});

test.each([
  [['old', ''], ['old', 'new'], true],
  [['old', 'new'], ['new', 'old'], true],
  [['new', 'old'], ['new', ''], true],
  [['old', ''], ['new', ''], false],
])('peers with the secrets %j and %j connect: %s', (one, other, connect) => {
  const cluster = new Cluster(1);
  for (const [i, [secret, alternate]] of [one, other].entries()) cluster.start(i + 1).useSecrets(secret, alternate);
  for (const id of [1, 2]) cluster.mesh(id).follow(peers([1, 2]));
  cluster.run(2000);
  expect(cluster.linesWith('the proof is wrong').length === 0).toBe(connect);
  if (connect) cluster.expectWhole();
});
