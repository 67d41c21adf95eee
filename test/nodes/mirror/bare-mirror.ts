/**
 * A mirror between one data node and an external server, with the test in the place of the config servers. And a
 * cloud's proxy, whose behaviour a test chooses.
 */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { expect, onTestFinished, vi } from 'vitest';
import { realWorld } from '../../../src/base';
import { MirrorNode, mirrorSettings } from '../../../src/nodes/mirror';
import { ClusterView, spread, type DualWrite } from '../../../src/slots';
import { startPeers, type Settings } from '../proxy/over-tcp';

export const HOST = '127.0.0.1';
export const SOON = { timeout: 20_000, interval: 20 };

export async function startBareMirror(given: Partial<DualWrite> & { port: number }, values: Settings = {}) {
  const [own] = await startPeers(1, { 'repl-diskless-sync-delay': '0' });
  const log: string[] = [];
  const world = { ...realWorld(), log: (_: string, line: string) => void log.push(line) };
  const settings = mirrorSettings();
  settings.assign({ 'config-servers': `${HOST}:${own.port}`, ...values });
  const node = new MirrorNode(world, settings);
  // A check must outlast a short loss of the config servers.
  vi.spyOn(node, 'proxyRunIds').mockRejectedValueOnce(new Error('no config server is connected')).mockResolvedValue([]);
  onTestFinished(() => node.mirror?.stop());
  let dualWrite: DualWrite = {
    id: 'a'.repeat(40),
    host: HOST,
    external: 'source',
    isForced: true,
    mode: 'source-first',
    phase: 'running',
    mirror: node.runId,
    epoch: 1,
    verification: 0,
    version: 0,
    ...given,
  };
  function change(fields: Partial<DualWrite>): void {
    const version = dualWrite.version + 1;
    dualWrite = { ...dualWrite, ...fields, version };
    const groups = [{ id: 1, epoch: 1, members: [{ host: HOST, port: own.port, zone: '', role: 'master' as const }] }];
    node.view(new ClusterView({ version, groups, slots: spread([1]), dualWrite }));
    const nowMs = world.clock.monotonicMs();
    node.renewed(nowMs, nowMs, [600_000, version, version]);
  }
  change({});
  const mirror = node.mirror!;
  const reports = (fields: object) => expect.poll(() => mirror.report(), SOON).toMatchObject(fields);
  const follows = (fields = {}) => reports({ state: 'following', problem: '', queued: 0, ...fields });

  /** Switches as the config servers do, and tries again if the mirror has to compare all keys first. */
  async function switchTo(mode: DualWrite['mode']): Promise<void> {
    change({ phase: 'switching' });
    await expect.poll(() => mirror.listensTo(mirror.secondary), SOON).toBe(true);
    if (mirror.report().drained === dualWrite.version) return change({ phase: 'running', mode });
    change({ phase: 'running' });
    await follows();
    return switchTo(mode);
  }
  return { change, follows, log, mirror, own, reports, switchTo };
}

/** Gets the commands of one packet as text, and returns what the server gets instead. */
type Filter = (text: string, client: Socket, server: Socket) => string;

export async function startCloudProxy(port: number, filter: Filter, back = (text: string) => text) {
  const sockets: Socket[] = [];
  const listener = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: HOST, noDelay: true });
    sockets.push(client, server);
    for (const socket of [client, server]) socket.setEncoding('latin1').on('error', () => undefined);
    client.on('data', (text: string) => server.write(filter(text, client, server), 'latin1'));
    server.on('data', (text: string) => client.write(back(text), 'latin1'));
    server.on('close', () => client.destroy());
  });
  await once(listener.listen(0, HOST), 'listening');
  onTestFinished(() => {
    listener.close();
    for (const socket of sockets) socket.destroy();
  });
  return { port: (listener.address() as AddressInfo).port };
}
