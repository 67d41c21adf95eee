/**
 * Who is connected to a cluster and what they do, as text that is safe to show.
 */
import {
  closeClients,
  dataEntrancesOf,
  groupClients,
  listClients,
  notFound,
  Problem,
  readLoad,
} from '../../../operations';
import type { ClientFilter, ClientList, ClientsContext, Entrance } from '../../../operations';
import { printable } from '../../../parts/documents';
import { isOwnCheck } from '../clusters/probe-keys';
import { endpointOf, nodesOf } from '../clusters/records';
import type { ClientConnections, Load } from './answers';
import { LONG_REPLY_MS_MAX, type Nodes } from './nodes';
import { shownText } from './shown-text';

const CLIENTS_MAX = 1000;

/** It also finds all clients while the config servers are down or slow, as they may be when a client overloads the cluster. */
export function clientsContextOf(nodes: Nodes): ClientsContext {
  const { cluster, reach } = nodes;
  const recorded = (kind: 'proxy' | 'server', way: Entrance['way']): Entrance[] =>
    nodesOf(cluster, kind).map((node) => ({ way, node: endpointOf(node) }));
  return {
    async entrances() {
      const view = (await nodes.viewInTime()) ?? reach.lastView;
      const bySpec = cluster.spec['cluster-clients'] === true ? recorded('server', 'cluster') : [];
      return [...recorded('proxy', 'proxy'), ...(view ? dataEntrancesOf(view) : bySpec)];
    },
    async ask({ node }, words) {
      const record = cluster.nodes.find((each) => endpointOf(each) === node);
      return nodes.ask(record ?? notFound('node', node), words, LONG_REPLY_MS_MAX);
    },
  };
}

export async function readClients(nodes: Nodes): Promise<ClientConnections> {
  return describeClients(await listClients(clientsContextOf(nodes)), nodes);
}

/** @throws Problem unavailable if some may remain (rejects) */
export async function closeMatching(nodes: Nodes, filter: ClientFilter): Promise<{ count: number }> {
  const context = clientsContextOf(nodes);
  const listed = await listClients(context, filter);
  const { clients, missing } = await closeClients(context, listed);
  const silent = [...listed.missing, ...missing].map(({ node }) => nodes.withIds(node));
  if (silent.length === 0) return { count: clients.length };
  throw new Problem('unavailable', `closed ${clients.length}, but others may remain at ${silent.join(', ')}`);
}

export function describeClients({ clients, missing }: ClientList, nodes: Pick<Nodes, 'withIds'>): ClientConnections {
  const all = clients
    .map(({ id: _id, node, ...client }) => ({ ...withPrintable(client), proxy: nodes.withIds(node) }))
    .sort(
      (a, b) =>
        b.unsentBytes - a.unsentBytes || Number(b.hasOldPassword) - Number(a.hasOldPassword) || a.idleMs - b.idleMs,
    );
  return {
    clients: all.slice(0, CLIENTS_MAX),
    programs: groupClients(clients).slice(0, CLIENTS_MAX).map(withPrintable),
    count: all.length,
    oldPasswords: all.filter(({ hasOldPassword }) => hasOldPassword).length,
    missing: missing.map(({ node }) => nodes.withIds(node)),
  };
}

export async function readShownLoad(nodes: Nodes): Promise<Load> {
  const load = await readLoad(nodes);
  const shown = (rows: Load['users']) =>
    rows.map((row) => ({
      ...row,
      name: shownText(row.name),
      user: shownText(row.user),
      client: shownText(row.client),
    }));
  return {
    requests: load.requests,
    users: shown(load.users),
    clients: shown(load.clients),
    commands: shown(load.commands),
    prefixes: shown(load.prefixes),
    keys: shown(load.keys),
    usage: load.usage.map(withPrintable),
    slow: load.slow
      .filter(({ command }) => !isOwnCheck(command))
      .map((row) => ({ ...withPrintable(row), node: nodes.withIds(row.node) })),
    missing: load.missing.map((node) => nodes.withIds(node)),
  };
}

function withPrintable<Row extends object>(row: Row): Row {
  const shown = Object.entries(row).map(([name, value]) => [
    name,
    typeof value === 'string' ? printable(value) : value,
  ]);
  return Object.fromEntries(shown) as Row;
}
