/**
 * What clients of Redis Cluster and of Sentinel ask before they begin.
 *
 * To a cluster client, each proxy owns all 16,384 slots and its siblings are its replicas. So nothing is redirected,
 * and a client finds a sibling if its proxy fails. To a Sentinel client, each proxy is the master of any name, and its
 * siblings are the other sentinels.
 */
import { commonClusterHandlers } from '../../commands';
import { CLUSTER_SLOTS, clusterSlotOf, type ProxyAddress } from '../routing/siblings';
import { replyValue, type LocalCall, type LocalCommand, type LocalCommands, type ReplyValue } from './local-call';

const LAST_SLOT = CLUSTER_SLOTS - 1;

export const discoveryCommands: LocalCommands = {
  ASKING: inCluster(({ reply }) => reply.ok()),
  'CLUSTER KEYSLOT': inCluster((call) => call.reply.integer(clusterSlotOf(call.args, 2))),
  'CLUSTER MYID': inCluster(({ reply }, nodes) => reply.text(nodes.find(({ isSelf }) => isSelf)!.id)),
  'CLUSTER NODES': inCluster(({ reply }, nodes) =>
    reply.verbatim(nodes.map((each) => nodeLine(each, nodes[0])).join('')),
  ),
  'CLUSTER SHARDS': inCluster(({ reply }, nodes) =>
    replyValue(reply, [{ slots: [0, LAST_SLOT], nodes: nodes.map(shardMember) }]),
  ),
  'CLUSTER SLOTS': inCluster(({ reply }, nodes) =>
    replyValue(reply, [[0, LAST_SLOT, ...nodes.map(({ host, id, port }) => [host, port, id, {}])]]),
  ),

  'CLUSTER INFO': inCluster(({ reply }, { length }) => {
    const slots = { slots_assigned: CLUSTER_SLOTS, slots_ok: CLUSTER_SLOTS, slots_pfail: 0, slots_fail: 0 };
    const fields = { state: 'ok', ...slots, known_nodes: length, size: 1, current_epoch: 1, my_epoch: 1 };
    reply.verbatim(
      Object.entries(fields)
        .map(([name, value]) => `cluster_${name}:${value}\r\n`)
        .join(''),
    );
  }),

  ROLE: ({ reply }) => replyValue(reply, ['master', 0, []]),
  'SENTINEL GET-MASTER-ADDR-BY-NAME': asSentinel(([{ host, port }]) => [host, String(port)]),
  'SENTINEL MASTER': asSentinel((nodes, name) => monitored(nodes[0], name, 'master', nodes)),
  'SENTINEL MASTERS': asSentinel((nodes, name) => [monitored(nodes[0], name, 'master', nodes)]),
  'SENTINEL REPLICAS': asSentinel(() => []),
  'SENTINEL SENTINELS': asSentinel((nodes) =>
    nodes.filter(({ isSelf }) => !isSelf).map((each) => monitored(each, each.id, 'sentinel', nodes)),
  ),
  'SENTINEL SLAVES': asSentinel(() => []),
};

function inCluster(handler: (call: LocalCall, nodes: readonly ProxyAddress[]) => void): LocalCommand {
  return (call) => {
    const { settings, siblings } = call.node;
    if (settings.values['cluster-protocol']) handler(call, siblings.nodesFor(call.session));
    else commonClusterHandlers.ASKING(call);
  };
}

function asSentinel(valueOf: (nodes: readonly ProxyAddress[], name: string) => ReplyValue): LocalCommand {
  return (call) => {
    const { settings, siblings } = call.node;
    replyValue(
      call.reply,
      valueOf(siblings.nodesFor(call.session), call.byteStringsFrom(2)[0] ?? settings.values['sentinel-master-name']),
    );
  };
}

function nodeLine({ host, id, isSelf, port }: ProxyAddress, owner: ProxyAddress): string {
  const [role, slots] = id === owner.id ? ['master -', ` 0-${LAST_SLOT}`] : [`slave ${owner.id}`, ''];
  return `${id} ${host}:${port}@0 ${isSelf ? 'myself,' : ''}${role} 0 0 1 connected${slots}\n`;
}

function shardMember({ host, id, port }: ProxyAddress, i: number): ReplyValue {
  return {
    id,
    port,
    ip: host,
    endpoint: host,
    role: i === 0 ? 'master' : 'replica',
    'replication-offset': 1,
    health: 'online',
  };
}

function monitored(
  { host, id, port }: ProxyAddress,
  name: string,
  flags: string,
  { length }: readonly ProxyAddress[],
): ReplyValue {
  return {
    name,
    ip: host,
    port: String(port),
    runid: id,
    flags,
    'num-slaves': '0',
    'num-other-sentinels': String(length - 1),
    quorum: '1',
  };
}
