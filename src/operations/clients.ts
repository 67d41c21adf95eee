/**
 * The connections of applications to a whole cluster: at its proxies, and at the data nodes that serve clients themselves.
 *
 * The connections are listed first, and then closed by their ids. So a filter means the same at each kind of node, and what
 * is closed is what a list with that filter shows. A node that does not answer is named, and does not stop the others.
 */
import { decodeUtf8, groupBy, sum } from '../base';
import { hostIn } from '../commands';
import { hasDirectClients } from '../parts/views';
import type { ClusterView } from '../slots';
import type { ConfigClient } from './control/client';

/** A machine passes a command on in an HTTP header, which must stay short. */
const IDS_PER_COMMAND = 500;

/** A node to which applications connect. */
export interface Entrance {
  readonly way: 'proxy' | 'direct' | 'cluster';
  /** Its `host:port` in the cluster. */
  readonly node: string;
}

/** Sends one command. Texts in the reply have one character per byte. */
export type AskEntrance = (entrance: Entrance, words: readonly string[]) => Promise<unknown>;

export interface ClientsContext {
  readonly entrances: () => Promise<readonly Entrance[]>;
  readonly ask: AskEntrance;
}

/** The client has chosen `name` and `library`, so they must be escaped where they are shown. */
export interface ConnectedClient extends Entrance {
  /** It is unique at its node. */
  readonly id: number;
  readonly user: string;
  readonly name: string;
  readonly address: string;
  readonly library: string;
  readonly database: number;
  readonly ageMs: number;
  readonly idleMs: number;
  /** The last one, such as `CLIENT SETNAME`; '' before the first. */
  readonly command: string;
  /** The replies that it has not read yet. */
  readonly unsentBytes: number;
  /** Whether it has logged in with another password than the newest of its user. */
  readonly hasOldPassword: boolean;
}

/** A connection must have all that is given. `address` is a host, or a host with its port. */
export type ClientFilter = Partial<Readonly<Record<'user' | 'name' | 'address', string | undefined>>>;

export interface ClientList {
  readonly clients: readonly ConnectedClient[];
  readonly missing: readonly { readonly node: string; readonly reason: string }[];
}

export async function readEntrances(control: Pick<ConfigClient, 'read' | 'view'>): Promise<Entrance[]> {
  const [proxies, view] = await Promise.all([control.read('PROXY LIST'), control.view()]);
  // The workers of a proxy have its address, a slash and their number. Any of them answers for all.
  const addresses = new Set(proxies.map(({ id }) => id.split('/')[0]));
  return [...Array.from(addresses, (node): Entrance => ({ way: 'proxy', node })), ...dataEntrancesOf(view)];
}

export async function listClients({ ask, entrances }: ClientsContext, filter: ClientFilter = {}): Promise<ClientList> {
  return atEach(await entrances(), async (entrance) => {
    // A proxy of 0.6.0 lacks the first command, but its CLIENT LIST has only its own clients.
    const ofProxy = () =>
      ask(entrance, ['PROXY', 'OWN-CLIENTS']).catch((error: Error) =>
        /unknown subcommand/i.test(error.message) ? ask(entrance, ['CLIENT', 'LIST']) : Promise.reject(error),
      );
    const list = await (entrance.way === 'proxy' ? ofProxy() : ask(entrance, ['SLOTCACHE', 'CLIENTS']));
    return clientsIn(String(list), entrance).filter((client) => matches(client, filter));
  });
}

/** Closes connections from a list, and returns those of the nodes that have answered. Most clients connect again at once. */
export function closeClients({ ask }: Pick<ClientsContext, 'ask'>, { clients }: ClientList): Promise<ClientList> {
  const byNode = groupBy(clients, ({ node }) => node);
  return atEach(
    Array.from(byNode.values(), ([first]) => first),
    async ({ node, way }) => {
      const own = byNode.get(node)!;
      for (let at = 0; at < own.length; at += IDS_PER_COMMAND) {
        const ids = own.slice(at, at + IDS_PER_COMMAND).map(({ id }) => String(id));
        await ask({ node, way }, [way === 'proxy' ? 'CLIENT' : 'SLOTCACHE', 'KILL', 'ID', ...ids]);
      }
      return own;
    },
  );
}

/** The connections that probably belong to one program, with the largest group first. */
export function groupClients(clients: readonly ConnectedClient[]) {
  const groups = groupBy(clients, ({ address, name, user, way }) => [user, name, hostIn(address), way].join('\n'));
  return Array.from(groups.values(), (all) => {
    const { address, command, idleMs, name, user, way } = all.reduce((a, b) => (b.idleMs < a.idleMs ? b : a));
    const ageMs = all.reduce((most, each) => Math.max(most, each.ageMs), 0);
    const oldPasswords = sum(all, ({ hasOldPassword }) => Number(hasOldPassword));
    return { connections: all.length, user, name, host: hostIn(address), way, ageMs, idleMs, command, oldPasswords };
  }).sort((a, b) => b.connections - a.connections);
}

export function dataEntrancesOf(view: ClusterView): Entrance[] {
  const way = view.rules.hasClusterClients ? 'cluster' : 'direct';
  const groups = hasDirectClients(view) ? view.groups.filter(({ engine }) => engine === 'slotcache') : [];
  return groups.flatMap(({ members }) => members.map(({ id }) => ({ way, node: id })));
}

async function atEach(
  entrances: readonly Entrance[],
  clientsAt: (entrance: Entrance) => Promise<ConnectedClient[]>,
): Promise<ClientList> {
  const results = await Promise.allSettled(entrances.map(clientsAt));
  return {
    clients: results.flatMap((result) => (result.status === 'fulfilled' ? result.value : [])),
    missing: results.flatMap((result, i) =>
      result.status === 'rejected' ? { node: entrances[i].node, reason: (result.reason as Error).message } : [],
    ),
  };
}

/** The texts that a client chooses have no blanks, so they cannot imitate a field. */
function clientsIn(list: string, entrance: Entrance): ConnectedClient[] {
  return list.split('\n').flatMap((line) => {
    const fields = new Map(Array.from(line.matchAll(/([^ =]+)=([^ ]*)/g), ([, name, value]) => [name, value]));
    const text = (name: string): string => decodeUtf8(fields.get(name) ?? '');
    const isAsking = ['client|list', 'proxy|own-clients'].includes(text('cmd')) && text('idle') === '0';
    const isOtherProxy = text('cmd') === 'proxy|card';
    if (!fields.has('id') || isAsking || isOtherProxy) return [];
    return {
      ...entrance,
      id: Number(text('id')),
      user: text('user'),
      name: text('name'),
      address: text('addr'),
      library: `${text('lib-name')} ${text('lib-ver')}`.trim(),
      database: Number(text('db')),
      ageMs: 1000 * Number(text('age')),
      idleMs: 1000 * Number(text('idle')),
      command: text('cmd').replace('NULL', '').replace('|', ' ').toUpperCase(),
      unsentBytes: Number(text('omem')),
      hasOldPassword: text('password') === 'old',
    };
  });
}

function matches(client: ConnectedClient, { address, name = client.name, user = client.user }: ClientFilter): boolean {
  const isThere = address === undefined || address === client.address || address === hostIn(client.address);
  return isThere && name === client.name && user === client.user;
}
