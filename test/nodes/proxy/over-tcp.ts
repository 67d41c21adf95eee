/**
 * Proxies in this process in front of real servers, all over TCP. Everything stops when the test has finished.
 */
import { onTestFinished } from 'vitest';
import { realWorld } from '../../../src/base';
import { ProxyNode, proxySettings } from '../../../src/nodes/proxy';
import { ClusterView, spread, type GroupState } from '../../../src/public/slots';
import { watchInvariants } from '../../invariants';
import { connectTo } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { TextClient } from '../../net/text-client';
import { OwnPeer, type Peer } from '../server/replicas';

export type Settings = Record<string, string>;

export async function startPeers(count: number, settings: Settings = {}): Promise<OwnPeer[]> {
  const peers = await Promise.all(Array.from({ length: count }, () => OwnPeer.start(settings)));
  onTestFinished(async () => void (await Promise.all(peers.map((peer) => peer.stop()))));
  return peers;
}

/** The first member of each group is its master. Members without a zone are in that of the proxy. */
export function viewOver(
  groups: readonly (readonly { port: number; zone?: string }[])[],
  epoch = 1,
  state: GroupState = 'serving',
): ClusterView {
  return new ClusterView({
    version: 2 * epoch + Number(state === 'serving'),
    slots: spread(groups.map((_, i) => i + 1)),
    groups: groups.map((members, i) => ({
      id: i + 1,
      epoch,
      state,
      members: members.map(({ port, zone = '' }, at) => ({
        host: '127.0.0.1',
        port,
        zone,
        role: at === 0 ? 'master' : 'replica',
      })),
    })),
  });
}

export async function startProxy(masters: readonly Pick<Peer, 'port'>[] | ClusterView, given: Settings = {}) {
  const [settings, port] = [proxySettings(), Number(given['port'] ?? freePort())];
  settings.assign({ port, bind: '127.0.0.1', ...given });
  const node = new ProxyNode(realWorld({ log: () => undefined }), settings);
  node.acceptView(masters instanceof ClusterView ? masters : viewOver(masters.map((master) => [master])));
  watchInvariants(node);
  await node.start();
  onTestFinished(() => node.stop());
  const client = await connectTo(port);
  return { node, port, say: (line: string) => client.command(...line.split(' ')), text: () => new TextClient(port) };
}
