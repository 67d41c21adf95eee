/**
 * CLUSTER, as a node of Redis Cluster answers it. All of it comes from the view, so there is no bus and no gossip.
 *
 * The slots are those of the client's database, because a whole database has all its keys in one group.
 */
import { createHash } from 'node:crypto';
import { Bytes } from '../../../base';
import {
  argumentString,
  commonClusterHandlers,
  containerHelp,
  replyValue,
  type CommandArguments,
  type ReplyValue,
} from '../../../commands';
import {
  CLUSTER_SLOT_COUNT,
  CLUSTER_SLOTS_PER_SLOT,
  clusterSlotOf,
  ClusterView,
  slotContaining,
  type Group,
  type Member,
} from '../../../slots';
import { HASH_LIMIT, type Address } from '../../../storage';
import type { NodeCall, NodeHandler } from '../node-call';
import type { ClusterClients } from './cluster-clients';
import { endpointOf } from './endpoints';

interface Range {
  readonly from: number;
  to: number;
  readonly owner: Group;
}

const KEYS_AT_ONCE = 1024;
const SUBCOMMAND_BYTES_MAX = 32;
const NO_VIEW = 'CLUSTERDOWN This node has not reached the config servers yet';
const VERBS: readonly (readonly [RegExp, string])[] = [
  [/^(?:MEET|REPLICATE)$/i, 'groups add'],
  [/^(?:FORGET|RESET)$/i, 'groups remove'],
  [/^(?:FAILOVER|BUMPEPOCH|SET-CONFIG-EPOCH)$/i, 'groups switch'],
  [/^(?:(?:ADD|DEL)SLOTS(?:RANGE)?|FLUSHSLOTS)$/i, 'slots assign'],
  [/^(?:SETSLOT|MIGRATESLOTS|MIGRATION)$/i, 'slots move'],
];

const HANDLERS: Readonly<Record<string, (call: NodeCall, clusterClients: ClusterClients) => void>> = {
  ASKING: ({ reply }) => reply.ok(),
  READONLY: (call) => acceptReplica(call, true),
  READWRITE: (call) => acceptReplica(call, false),
  'CLUSTER HELP': (call) => containerHelp(call),
  'CLUSTER KEYSLOT': ({ args, reply }) => reply.integer(clusterSlotOf(args.buffer, args.starts[2], args.ends[2])),
  'CLUSTER LINKS': ({ reply }) => reply.array(0),
  'CLUSTER MYID': ({ node, reply }) => reply.text(node.controlPlane!.identity.node),
  'CLUSTER MYSHARDID': ({ reply }, { group, view }) => reply.text(digestOf(`${view.cluster} ${group?.id}`)),
  'CLUSTER REPLICAS': listReplicas,
  'CLUSTER SAVECONFIG': ({ reply }) => reply.ok(),
  'CLUSTER SLAVES': listReplicas,

  'CLUSTER COUNT-FAILURE-REPORTS'(call, clusterClients) {
    const named = namedMember(call, clusterClients);
    if (named !== null) call.reply.integer(Number(healthOf(...named) === 'fail'));
  },

  'CLUSTER COUNTKEYSINSLOT'(call, clusterClients) {
    const slot = call.clampedInteger(2);
    if (Number.isNaN(slot)) return;
    if (slot < 0 || slot >= CLUSTER_SLOT_COUNT) call.reply.error('ERR Invalid slot');
    else call.reply.integer(visitKeys(call, clusterClients, slot, Infinity));
  },

  'CLUSTER GETKEYSINSLOT'(call, clusterClients) {
    const slot = call.clampedInteger(2);
    if (Number.isNaN(slot)) return;
    const most = call.clampedInteger(3);
    if (Number.isNaN(most)) return;
    if (slot < 0 || slot >= CLUSTER_SLOT_COUNT || most < 0)
      return call.reply.error('ERR Invalid slot or number of keys');
    call.reply.array(visitKeys(call, clusterClients, slot, most));
    visitKeys(call, clusterClients, slot, most, (key) => call.reply.bulk(key));
  },

  'CLUSTER INFO'(call, clusterClients) {
    const { group, view } = clusterClients;
    const ranges = rangesOf(call, clusterClients);
    const countOf = (some: readonly Range[]): number => some.reduce((count, { from, to }) => count + to - from + 1, 0);
    const assigned = countOf(ranges);
    const failed = countOf(ranges.filter(({ owner }) => owner.state === 'failing-over'));
    const fields = {
      // Clients do not connect while this is `fail`, and the other groups serve when one has no master.
      state: assigned === CLUSTER_SLOT_COUNT ? 'ok' : 'fail',
      slots_assigned: assigned,
      slots_ok: assigned - failed,
      slots_pfail: 0,
      slots_fail: failed,
      known_nodes: view.groups.flatMap(({ members }) => members).length,
      size: new Set(ranges.map(({ owner }) => owner)).size,
      current_epoch: view.version,
      my_epoch: group?.epoch ?? 0,
    };
    const lines = Object.entries(fields).map(([name, value]) => `cluster_${name}:${value}\r\n`);
    call.reply.verbatim(lines.join(''));
  },

  'CLUSTER NODES'(call, clusterClients) {
    const ranges = rangesOf(call, clusterClients);
    const lines = clusterClients.view.groups.flatMap((group) =>
      masterFirst(group).map((member) => lineOf(call, group, member, ranges)),
    );
    const { node, session } = call;
    if (clusterClients.self === null)
      lines.push(
        `${node.controlPlane!.identity.node} ${session.connection.localAddress}@0 myself,master - 0 0 0 connected`,
      );
    call.reply.verbatim(`${lines.join('\n')}\n`);
  },

  'CLUSTER SHARDS'(call, clusterClients) {
    const ranges = rangesOf(call, clusterClients);
    const shards = clusterClients.view.groups
      .filter(({ master }) => master !== null)
      .map((group) => ({
        slots: ranges.flatMap(({ from, owner, to }) => (owner === group ? [from, to] : [])),
        nodes: masterFirst(group).map((member) => shardNodeOf(call, group, member)),
      }));
    replyValue(call.reply, shards);
  },

  'CLUSTER SLOTS'(call, clusterClients) {
    const nodesOf = (group: Group): ReplyValue[] =>
      masterFirst(group)
        .filter(({ health }) => health === undefined)
        .map((member) => slotNodeOf(call, member));
    replyValue(
      call.reply,
      rangesOf(call, clusterClients).map(({ from, owner, to }) => [from, to, ...nodesOf(owner)]),
    );
  },
};

export const clusterHandlers: Readonly<Record<string, NodeHandler>> = Object.fromEntries(
  Object.entries(HANDLERS).map(([name, handler]) => [
    name,
    (call: NodeCall) => {
      const { clusterClients } = call.node;
      if (clusterClients === null) commonClusterHandlers.ASKING(call);
      // A client would drop all the nodes that it knows.
      else if (clusterClients.view === ClusterView.empty && name.startsWith('CLUSTER')) call.reply.error(NO_VIEW);
      else handler(call, clusterClients);
    },
  ]),
);

/** The error for a subcommand of CLUSTER that would change the topology; null for any other. */
export function topologyRefusalOf(args: CommandArguments): string | null {
  const name = args.ends[1] - args.starts[1] > SUBCOMMAND_BYTES_MAX ? '' : argumentString(args, 1);
  const verb = VERBS.find(([pattern]) => pattern.test(name))?.[1];
  return verb === undefined ? null : `ERR the config servers manage this cluster; use 'slotcache ${verb}'`;
}

function acceptReplica({ reply, session }: NodeCall, isOn: boolean): void {
  session.acceptsReplica = isOn;
  reply.ok();
}

/** Returns null after the error reply. */
function namedMember(call: NodeCall, { view }: ClusterClients): [Group, Member] | null {
  const id = call.shortText(2);
  for (const group of view.groups) for (const member of group.members) if (idOf(member) === id) return [group, member];
  return call.failWith(null, `ERR Unknown node ${id}`);
}

function listReplicas(call: NodeCall, clusterClients: ClusterClients): void {
  const [group, named] = namedMember(call, clusterClients) ?? [];
  if (group === undefined) return;
  const [master, ...replicas] = masterFirst(group);
  if (named !== master) return call.reply.error('ERR The specified node is not a master');
  replyValue(
    call.reply,
    replicas.map((member) => lineOf(call, group, member, [])),
  );
}

function rangesOf({ database }: NodeCall, clusterClients: ClusterClients): Range[] {
  const ranges: Range[] = [];
  for (let from = 0; from < CLUSTER_SLOT_COUNT; from += CLUSTER_SLOTS_PER_SLOT) {
    const owner = clusterClients.ownerOf(database.index, from);
    const to = from + CLUSTER_SLOTS_PER_SLOT - 1;
    const last = ranges.at(-1);
    if (last?.owner === owner && last.to === from - 1) last.to = to;
    else if (owner !== null) ranges.push({ from, to, owner });
  }
  return ranges;
}

/** This format has no word for a replica that loads. Clients avoid only one that has failed, so it gets that flag too. */
function lineOf({ node, session }: NodeCall, group: Group, member: Member, ranges: readonly Range[]): string {
  const { hostname, ip, port } = endpointOf(node, session, member);
  const isMaster = member === group.master;
  const health = healthOf(group, member);
  const flags = [
    member === node.clusterClients!.self && 'myself',
    isMaster ? 'master' : 'slave',
    health !== 'online' && 'fail',
  ];
  return [
    idOf(member),
    `${ip}:${port}@0${hostname && `,${hostname}`}`,
    flags.filter(Boolean).join(),
    isMaster ? '-' : idOf(group.master!),
    `0 0 ${group.epoch}`,
    health === 'fail' ? 'disconnected' : 'connected',
    ...ranges.filter(({ owner }) => isMaster && owner === group).map(({ from, to }) => `${from}-${to}`),
  ].join(' ');
}

function slotNodeOf({ node, session }: NodeCall, member: Member): ReplyValue {
  const { host, hostname, ip, port, zone } = endpointOf(node, session, member);
  const others = Object.entries({ ip, hostname }).filter(([, each]) => each !== '' && each !== host);
  if (zone !== '') others.push(['availability-zone', zone]);
  return [host || null, port, idOf(member), Object.fromEntries(others)];
}

function shardNodeOf({ node, session }: NodeCall, group: Group, member: Member): ReplyValue {
  const { host, hostname, ip, port, zone } = endpointOf(node, session, member);
  const health = healthOf(group, member);
  return {
    id: idOf(member),
    [session.connection.isTls === true ? 'tls-port' : 'port']: port,
    ip,
    endpoint: host,
    ...(hostname !== '' && { hostname }),
    role: member.role,
    // The offsets of other nodes are not known here, and clients avoid a replica with 0.
    'replication-offset': member === node.clusterClients!.self ? node.replication.offset : Number(health === 'online'),
    health,
    // go-redis fails at a field that it does not know, so the zone of the member is not added unasked.
    ...(zone !== '' && { 'availability-zone': zone }),
  };
}

function healthOf({ master, state }: Group, member: Member): 'online' | 'loading' | 'fail' {
  return member === master && state === 'failing-over' ? 'fail' : (member.health ?? 'online');
}

function masterFirst({ master, members }: Group): Member[] {
  return master === null ? [] : [master, ...members.filter((member) => member !== master)];
}

function idOf({ id, node }: Member): string {
  return node ?? digestOf(id);
}

function digestOf(text: string): string {
  return createHash('sha1').update(text).digest('hex');
}

/** Returns the number of keys. Those that are arriving or have left are left out. */
function visitKeys(
  call: NodeCall,
  clusterClients: ClusterClients,
  slot: number,
  most: number,
  visit?: (key: Bytes) => void,
): number {
  const { database, keyspace } = call;
  const table = slotContaining(slot);
  const found: Address[] = [];
  const key = new Bytes();
  let count = 0;
  if (clusterClients.ownerOf(database.index, slot) !== clusterClients.group || database.keys.count(table) === 0)
    return 0;
  for (let from = 0; from < HASH_LIMIT && count < most;) {
    from = database.keys.collect(table, from, KEYS_AT_ONCE, found);
    for (const record of found) {
      const { buffer, start, end } = keyspace.records.key(record, key);
      if (count === most || clusterSlotOf(buffer, start, end) !== slot) continue;
      count++;
      visit?.(key);
    }
  }
  return count;
}
