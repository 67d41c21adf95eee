/**
 * Slow subscribers share their messages, and get them whole although the kernel may take little.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { MIB, realWorld, SharedBytes } from '../../src/base';
import { currentTransport, SOCKET_BUFFERS, useTransport } from '../../src/net';
import { DataNode, serverSettings } from '../../src/nodes/server';
import { encodeCommand } from '../../src/resp';
import { connectTo } from '../harness/daemon';
import { freePort } from '../harness/ports';
import { until } from '../harness/until';

test.runIf(process.platform === 'linux').each(['native', 'node'] as const)(
  'over the transport %s',
  async (transport) => {
    const [settings, port, transportBefore] = [serverSettings(), freePort(), currentTransport()];
    settings.assign({ port, bind: '127.0.0.1', save: '' });
    const node = new DataNode(realWorld({ log() {} }), settings);
    onTestFinished(async () => {
      await node.stop();
      SOCKET_BUFFERS.limit(Infinity, false);
      useTransport(transportBefore);
    });
    useTransport(transport);
    SOCKET_BUFFERS.limit(4 * MIB, false);
    await node.start();
    const sockets = Array.from({ length: 20 }, () => connect(port, '127.0.0.1'));
    for (const socket of sockets) {
      socket.write('SUBSCRIBE news\r\n');
      await once(socket, 'data');
      socket.pause();
    }
    const bytesBefore = SharedBytes.storedBytes;
    const messages = Array.from({ length: 200 }, (_, i) => Buffer.alloc([10, 70_000, 8000, 600][i % 4], i));
    await (await connectTo(port)).pipeline(messages.map((message) => ['PUBLISH', 'news', message]));
    await until(() => SOCKET_BUFFERS.limit(4 * MIB, false) > MIB);
    expect(SOCKET_BUFFERS.totalBytes + node.memory.parts()['replies'] - bytesBefore).toBeLessThan(16 * MIB);

    const expected = Buffer.concat([
      ...messages.map((each) => encodeCommand(['message', 'news', each])),
      Buffer.from('+OK\r\n'),
    ]);
    sockets.pop()!.destroy();
    for (const socket of sockets) socket.write('QUIT\r\n');
    for (const chunks of await Promise.all(sockets.map((socket) => socket.toArray())))
      expect(Buffer.concat(chunks as Buffer[]).equals(expected)).toBe(true);
    await until(() => SharedBytes.storedBytes === bytesBefore);
  },
);
