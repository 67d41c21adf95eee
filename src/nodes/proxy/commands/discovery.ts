/**
 * What clients of Redis Cluster and of Sentinel ask before they begin.
 *
 * To a cluster client, each proxy owns all 16,384 slots and its siblings are its replicas. So nothing is redirected,
 * and a client finds a sibling if its proxy fails. To a Sentinel client, all proxies are sentinels, and one of them is
 * the master of any name but the direct ones (../discovery). A client is told the ports of the kind that it has connected to.
 */
import { timingSafeEqual } from 'node:crypto';
import { ascii } from '../../../base';
import { commonClusterHandlers, NO_AUTH } from '../../../commands';
import { infoText, type Fields } from '../../../parts/metrics';
import { siblingProof } from '../discovery/card';
import { answerSibling } from '../discovery/sibling-clients';
import { otherSentinels, replicaCount, topologyFor } from '../discovery/topology';
import { SECTIONS } from '../reports/info';
import { CLUSTER_SLOT_COUNT } from '../../../parts/external';
import { clusterSlotAt, type ProxyAddress } from '../routing/siblings';
import { replyValue, type LocalCall, type LocalCommand, type LocalCommands, type ReplyValue } from './local-call';

const LAST_SLOT = CLUSTER_SLOT_COUNT - 1;
const NOT_READY = 'ERR this proxy cannot serve all groups now';
/** Redis has this text for a name that it does not know, and clients then ask the next Sentinel. */
const NO_MASTER = 'ERR No such master with that name';
const NOT_A_SIBLING = 'ERR only proxies of the same cluster, or with the same requirepass, get the card';

export const discoveryCommands: LocalCommands = {
  ASKING: inCluster(({ reply }) => reply.ok()),
  'CLUSTER KEYSLOT': inCluster((call) => call.reply.integer(clusterSlotAt(call.args, 2))),
  'CLUSTER LINKS': inCluster(({ reply }) => reply.array(0)),
  'CLUSTER MYID': inCluster(({ reply }, nodes) => reply.text(nodes.find(({ isSelf }) => isSelf)!.id)),
  'CLUSTER NODES': inCluster(({ reply }, nodes) =>
    reply.verbatim(nodes.map((each) => nodeLine(each, nodes[0])).join('')),
  ),
  'CLUSTER SAVECONFIG': inCluster(({ reply }) => reply.ok()),
  'CLUSTER SHARDS': inCluster(({ reply }, nodes) =>
    replyValue(reply, [{ slots: [0, LAST_SLOT], nodes: nodes.map(shardMember) }]),
  ),
  'CLUSTER SLOTS': inCluster(({ reply }, nodes) =>
    replyValue(reply, [[0, LAST_SLOT, ...nodes.map(({ host, id, port }) => [host, port, id, {}])]]),
  ),

  'CLUSTER INFO': inCluster(({ reply }, { length }) => {
    const slots = { slots_assigned: CLUSTER_SLOT_COUNT, slots_ok: CLUSTER_SLOT_COUNT, slots_pfail: 0, slots_fail: 0 };
    const fields = { state: 'ok', ...slots, known_nodes: length, size: 1, current_epoch: 1, my_epoch: 1 };
    reply.verbatim(
      Object.entries(fields)
        .map(([name, value]) => `cluster_${name}:${value}\r\n`)
        .join(''),
    );
  }),

  'PROXY CARD'(call) {
    const { node, reply, session } = call;
    const [proof, askerId] = call.byteStringsFrom(2);
    const expected = siblingProof(node);
    if (proof.length === expected.length && timingSafeEqual(ascii(proof), ascii(expected)))
      reply.text(JSON.stringify(node.siblings.cardFor(askerId)));
    else reply.error(session.authenticated ? NOT_A_SIBLING : NO_AUTH);
  },

  'PROXY CLIENTS': answerSibling,
  'PROXY READY': ({ node, reply }) => (node.sentinel.isReady() ? reply.ok() : reply.error(NOT_READY)),

  ROLE({ node: { sentinel, siblings }, reply, session }) {
    if (session.role === null) return replyValue(reply, ['master', 0, []]);
    if (session.role === 'sentinel') return replyValue(reply, ['sentinel', sentinel.listedNames]);
    if (!siblings.admits(session)) return;
    const { host, port } = sentinel.masterFor(session);
    replyValue(reply, ['slave', host, port, 'connected', 0]);
  },
  'SENTINEL GET-MASTER-ADDR-BY-NAME': asSentinel(
    ({ node, session }, name) => {
      const { host, port } = node.sentinel.masterNamed(session, name);
      return [host, String(port)];
    },
    (reply) => reply.nullArray(),
  ),
  'SENTINEL MASTER': asSentinel(describeMaster),
  'SENTINEL MASTERS': asSentinel(
    (call) => call.node.sentinel.listedNames.map((name) => describeMaster(call, name)),
    (reply) => reply.array(0),
  ),
  'SENTINEL REPLICAS': asSentinel(describeReplicas),
  'SENTINEL SENTINELS': asSentinel(({ node, session }) => {
    const others = otherSentinels(node, session);
    return others.map((each) =>
      monitored(each, each.id, each.isGone ? 's_down,sentinel,disconnected' : 'sentinel', others.length),
    );
  }, null),
  'SENTINEL SLAVES': asSentinel(describeReplicas),
};

/** INFO at the Sentinel port. */
export function sentinelInfo(call: LocalCall): void {
  const { node, reply, session } = call;
  if (!node.siblings.admits(session)) return;
  const { clients, cpu, server, stats } = SECTIONS;
  const { listedNames } = node.sentinel;
  const counts = `slaves=${replicaCount(node)},sentinels=${otherSentinels(node, session).length + 1}`;
  const fields: Fields = { sentinel_masters: listedNames.length, sentinel_tilt: 0 };
  for (const [i, name] of listedNames.entries()) {
    const { host, port } = node.sentinel.masterNamed(session, name);
    fields[`master${i}`] =
      `name=${name},status=${node.sentinel.namesNoMaster ? 'sdown' : 'ok'},address=${host}:${port},${counts}`;
  }
  const sections = {
    server: { ...server, fields: () => ({ ...server.fields(node), redis_mode: 'sentinel' }) },
    clients,
    stats,
    cpu,
    sentinel: { title: 'Sentinel', fields: () => fields },
  };
  reply.verbatim(infoText(sections, node, call.shortTextsFrom(1)));
}

function inCluster(handler: (call: LocalCall, nodes: readonly ProxyAddress[]) => void): LocalCommand {
  return (call) => {
    const { settings, siblings } = call.node;
    if (!settings.values['cluster-protocol']) return commonClusterHandlers.ASKING(call);
    if (settings.values['tls-port'] === 0 || siblings.admits(call.session))
      handler(call, siblings.nodesFor(call.session));
  };
}

/** @param withoutMaster writes the reply of a proxy that names no master; null if that gives the usual one */
function asSentinel(
  valueOf: (call: LocalCall, name: string) => ReplyValue,
  withoutMaster: ((reply: LocalCall['reply']) => void) | null = (reply) => reply.error(NO_MASTER),
): LocalCommand {
  return (call) => {
    const { sentinel, siblings } = call.node;
    if (!siblings.admits(call.session)) return;
    const name = call.byteStringsFrom(2)[0] ?? sentinel.listedNames[0];
    sentinel.noteName(name);
    if (withoutMaster !== null && sentinel.namesNoMaster) withoutMaster(call.reply);
    else replyValue(call.reply, valueOf(call, name));
  };
}

function describeMaster({ node, session }: LocalCall, name: string): ReplyValue {
  const { sentinel } = node;
  return {
    ...monitored(sentinel.masterNamed(session, name), name, 'master', otherSentinels(node, session).length),
    'num-slaves': String(replicaCount(node)),
    'role-reported': 'master',
    'config-epoch': String(sentinel.opinion.choice?.term ?? 0),
  };
}

function describeReplicas({ node, session }: LocalCall, name: string): ReplyValue {
  const { master, replicas } = topologyFor(node, session, node.sentinel.kindOf(name));
  return replicas.map((replica) => ({
    ...monitored(replica, `${replica.host}:${replica.port}`, 'slave', 0),
    'role-reported': 'slave',
    'master-link-status': 'ok',
    'master-host': master.host,
    'master-port': String(master.port),
    'slave-priority': '100',
  }));
}

function nodeLine({ host, id, isSelf, port }: ProxyAddress, owner: ProxyAddress): string {
  const [role, slots] = id === owner.id ? ['master -', ` 0-${LAST_SLOT}`] : [`slave ${owner.id}`, ''];
  return `${id} ${host}:${port}@0 ${isSelf ? 'myself,' : ''}${role} 0 0 1 connected${slots}\n`;
}

function shardMember({ host, id, port, ports: { plain = 0, tls = 0 } }: ProxyAddress, i: number): ReplyValue {
  return {
    id,
    ...(tls === 0 ? { port } : { ...(plain !== 0 && { port: plain }), 'tls-port': tls }),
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
  otherCount: number,
): Record<string, string> {
  return {
    name,
    ip: host,
    port: String(port),
    runid: id,
    flags,
    'num-slaves': '0',
    'num-other-sentinels': String(otherCount),
    quorum: '1',
  };
}
