/**
 * The mesh of config servers over real sockets: TCP, and TLS, where a peer without a certificate of the authority does
 * not reach the handshake.
 */
import assert from 'node:assert';
import net from 'node:net';
import { afterEach, describe, expect, test } from 'vitest';
import { realWorld, Settings, silentLog, type World } from '../../../src/base';
import { PeerMesh, type PeerMeshOptions } from '../../../src/parts/peers/peer-mesh';
import { peerSockets } from '../../../src/parts/peers/sockets';
import { listenerSettings, systemNetwork, type Network, type TlsSettings } from '../../../src/net';
import { type NodeId, type Transport } from '../../../src/public/raft';
import { transportConformance } from '../../raft/conformance-transport';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { sleep, until } from '../../harness/until';
import { Authority, hasOpenssl } from '../../net/authority';

const open: PeerMesh[] = [];
afterEach(() => Promise.all(open.splice(0).map((mesh) => mesh.close())));

async function listening(
  id: number,
  options: Partial<PeerMeshOptions> = {},
  tls: TlsSettings | null = null,
  world: World = realWorld({ log: silentLog }),
): Promise<{ mesh: PeerMesh; address: string; port: number }> {
  const identity = { id, incarnation: `disk-${id}`, clusterName: 'north', secret: 'of the house', ...options };
  const mesh = new PeerMesh(world, identity, peerSockets(world, tls));
  open.push(mesh);
  const port = freePort();
  await mesh.listen({ host: '127.0.0.1', port });
  return { mesh, address: `127.0.0.1:${port}`, port };
}

describe('over TCP', () => {
  transportConformance({ test: (name, run) => test(name, run), assert }, async (nodes) => {
    const made = await Promise.all(nodes.map((id) => listening(id)));
    const all = nodes.map((id, i) => ({ id, address: made[i].address, incarnation: '' }));
    for (const { mesh } of made) mesh.follow(all);
    await until(() => made.every(({ mesh }) => mesh.connected.length === nodes.length - 1));
    return {
      transports: made.map(({ mesh }) => transportOf(mesh)),
      settle: () => sleep(5),
      close: async () => void (await Promise.all(made.map(({ mesh }) => mesh.close()))),
    };
  });

  test('the end of a process is reported at once, and a restarted one is connected again', async () => {
    const [first, second] = await Promise.all([listening(1), listening(2)]);
    const gone: NodeId[] = [];
    first.mesh.onGone = (node) => gone.push(node);
    first.mesh.follow([{ id: 2, address: second.address, incarnation: '' }]);
    second.mesh.follow([], true);
    await until(() => second.mesh.connected.length === 1);
    await second.mesh.close();
    await until(() => gone.length > 0);
    expect(gone[0]).toBe(2);
    const back = new PeerMesh(
      realWorld({ log: silentLog }),
      { id: 2, incarnation: 'disk-2', clusterName: 'north', secret: 'of the house' },
      peerSockets(realWorld({ log: silentLog }), null),
    );
    open.push(back);
    back.follow([], true);
    await back.listen({ host: '127.0.0.1', port: second.port });
    await until(() => first.mesh.connected.length === 1);
  });

  test('a port that is taken is a LISTEN_FAILED', async () => {
    const { port } = await listening(1);
    const mesh = new PeerMesh(
      realWorld({ log: silentLog }),
      { id: 2, incarnation: 'x', clusterName: '', secret: '' },
      peerSockets(realWorld({ log: silentLog }), null),
    );
    open.push(mesh);
    await expect(mesh.listen({ host: '127.0.0.1', port })).rejects.toMatchObject({ code: 'LISTEN_FAILED' });
  });

  test('an HTTP client is disconnected without a reply', async () => {
    const lines: string[] = [];
    const { port } = await listening(1, {}, null, realWorld({ log: (_, line) => lines.push(line) }));
    const answer = await new Promise<string>((resolve) => {
      let heard = '';
      const socket = net.connect(port, '127.0.0.1', () => socket.write('GET / HTTP/1.1\r\n\r\n'));
      socket.on('data', (chunk) => (heard += chunk.toString()));
      socket.on('error', () => undefined);
      socket.on('close', () => resolve(heard));
    });
    expect(answer).toBe('');
    expect(lines).toEqual([expect.stringContaining('it speaks another protocol')]);
  });
});

describe.skipIf(!hasOpenssl)('over TLS', () => {
  const folder = makeFolder();

  test('both directions use certificates that were replaced after the start', async () => {
    const [former, trusted] = ['former', 'trusted'].map((name) => new Authority(folder, name));
    const { cert, key } = former.issue('replaced');
    const settings = new Settings(listenerSettings(0));
    settings.assign({ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': trusted.cert });
    const tls = { ...settings.values, 'tls-auto-reload-interval': 0.1 };
    const made = await Promise.all([1, 2].map((id) => listening(id, {}, tls)));
    trusted.issue('replaced');
    for (const { mesh } of made) mesh.follow(made.map(({ address }, i) => ({ id: i + 1, address, incarnation: '' })));
    await until(() => made.every(({ mesh }) => mesh.connected.length === 1));
  });

  test('a peer with a certificate of the authority is accepted even without a secret; others are not', async () => {
    const [ours, theirs] = ['ours', 'theirs'].map((name) => new Authority(folder, name));
    const tlsOf = (name: string, authority: Authority): TlsSettings => {
      const settings = new Settings(listenerSettings(0));
      const { cert, key } = authority.issue(name);
      settings.assign({ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': ours.cert });
      return settings.values;
    };
    const tls = [tlsOf('one', ours), tlsOf('two', ours), tlsOf('three', theirs)];
    const endedPairs = new Set<string>();
    const worldOf = (id: number) => {
      const connect: Network['connect'] = (address, handler, ...rest) => {
        const other = 1 + made.findIndex(({ port }) => 'port' in address && port === address.port);
        const closed = handler.closed.bind(handler);
        handler.closed = (error) => {
          endedPairs.add([id, other].sort((a, b) => a - b).join());
          closed(error);
        };
        systemNetwork.connect(address, handler, ...rest);
      };
      return { ...realWorld(), network: { ...systemNetwork, connect } };
    };
    const made = await Promise.all(
      [1, 2, 3, 4].map((id, i) => listening(id, { secret: '' }, tls[i] ?? null, worldOf(id))),
    );
    const all = made.map(({ address }, i) => ({ id: i + 1, address, incarnation: '' }));
    for (const { mesh } of made) mesh.follow(all);
    await until(() => made[0].mesh.connected.length === 1 && made[1].mesh.connected.length === 1);
    const heard: unknown[] = [];
    made[1].mesh.onMessage = (from, message) => heard.push([from, message]);
    const answer = { kind: 'answer', number: 1, answer: 'x'.repeat(300_000) } as const;
    made[0].mesh.send(2, answer);
    await until(() => heard.length > 0);
    expect(heard).toEqual([[1, answer]]);
    // Each pair with one of the others has tried to connect, and failed.
    await expect.poll(() => [...endedPairs]).toEqual(expect.arrayContaining(['1,3', '1,4', '2,3', '2,4', '3,4']));
    expect(made.map(({ mesh }) => mesh.connected)).toEqual([[2], [1], [], []]);
  });
});

/** The mesh as a transport for Raft. */
function transportOf(mesh: PeerMesh): Transport {
  return {
    send: (message) => mesh.send(message.to, { kind: 'raft', message }),
    set onMessage(take: Transport['onMessage']) {
      mesh.onMessage = (_, message) => {
        if (message.kind === 'raft') take(message.message);
      };
    },
    get onMessage() {
      return () => undefined;
    },
    set onGone(take: Transport['onGone']) {
      mesh.onGone = take;
    },
    get onGone() {
      return mesh.onGone;
    },
  };
}
