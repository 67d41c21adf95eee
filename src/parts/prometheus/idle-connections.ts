import type { Server } from 'node:http';
import type { Socket } from 'node:net';

/**
 * Keeps an HTTP server at so many connections, by closing the one that has been idle longest. If the newest were refused
 * instead, a few silent peers could make every health probe fail.
 */
export function limitConnections(server: Server, countMax: number): void {
  // Under TLS a request comes with another socket than its connection, but with the same address.
  const peerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;
  const open = new Map<string, { readonly socket: Socket; requests: number }>();
  server.on('connection', (socket) => {
    const peer = peerOf(socket);
    open.set(peer, { socket, requests: 0 });
    socket.on('close', () => open.get(peer)?.socket === socket && open.delete(peer));
    if (open.size <= countMax) return;
    const [idlePeer, idle] = [...open].find(([, { requests }]) => requests === 0)!;
    open.delete(idlePeer);
    idle.socket.destroy();
  });
  server.prependListener('request', ({ socket }, response) => {
    const peer = peerOf(socket);
    const entry = open.get(peer);
    if (entry === undefined) return;
    open.delete(peer);
    open.set(peer, entry);
    entry.requests++;
    response.on('close', () => entry.requests--);
  });
}
