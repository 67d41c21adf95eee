/**
 * `slotcache clients`: lists and closes the connections of applications, at all proxies and data nodes.
 */
import { realTimers, within } from '../../base';
import { hostIn } from '../../commands';
import { closeClients, groupClients, listClients, readEntrances } from '../../operations/clients';
import type { ClientList, ClientsContext, ConnectedClient } from '../../operations/clients';
import { plainOf, type ConfigClient } from '../../operations/control/client';
import { logIn } from '../../operations/login';
import { countText, durationText, printable, shellWord } from '../../parts/documents';
import { EXIT, Failure } from './failure';
import { checkedAddress, proxyAccessOf, serverAccessOf, type ConfigLogin } from './login';
import { textOf } from './present';
import { read, valuesOf, type Verb, type VerbOptions } from './verb';

const ANSWER_MS_MAX = 5000;

export const CLIENTS_VERB: Verb = read('clients', '', 'the connections of applications to the whole cluster', {
  daily: ['look', 'who is connected; close them: clients --name NAME --close'],
  options: [
    ['--user <user>', 'only those of this user'],
    ['--name <name>', 'only those with this client name'],
    ['--unnamed', 'only those without a client name'],
    ['--address <address>', 'only those from this host, or from this host:port'],
    ['--each', 'a line for each connection, instead of one for each program'],
    ['--close', 'close them; needs --user, --name or --address'],
    ['--proxy-password-file <file>', 'password of the proxies, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
    ['--server-password-file <file>', 'password of the data nodes, if it differs (env: CACHECTL_SERVER_PASSWORD_FILE)'],
  ],
  async steps({ control, login, managed, say, show }, _words, options) {
    const { address, name, user } = valuesOf(options);
    const given = [address, name, user].filter((text) => text !== undefined);
    // An empty text, such as that of an unset variable, must not close all clients that have no name.
    if (options.close === true && (given.length === 0 || given.includes('')))
      throw new Failure(EXIT.usage, '--close needs --user, --name or --address, and none of them may be empty');
    const filter = { address, name: options.unnamed === true ? '' : name, user };
    if (managed !== undefined && options.close === true) {
      const cluster = managed.name;
      const answer = await managed.admin.call('POST /clusters/{cluster}/clients/close', { cluster, ...filter });
      return show(answer, `closed ${countText(answer.count)}`);
    }
    if (login === null)
      throw new Failure(EXIT.usage, `for a cluster of cache-admin, run 'slotcache clusters clients ${managed?.name}'`);
    const context = await clientsContextOf(control, login, options);
    const listed = await listClients(context, filter);
    const closed = options.close === true ? await closeClients(context, listed) : null;
    const { clients } = closed ?? listed;
    const missing = [...listed.missing, ...(closed?.missing ?? [])];
    const table = textOf(options.each === true ? clients.map(rowOf) : programRowsOf(clients));
    show({ clients, missing } satisfies ClientList, closed === null ? table : closedText(clients, table));
    const reasons = missing.map(({ node, reason }) => `${node}: ${printable(reason)}`).join('\n');
    if (reasons !== '' && closed !== null) throw new Failure(EXIT.refused, `clients may remain at\n${reasons}`);
    if (reasons !== '') say(`the list lacks the clients of\n${reasons}`);
  },
});

/** On a machine of `slotcache node`, each proxy is asked through its own machine. */
export async function clientsContextOf(
  control: ConfigClient,
  login: ConfigLogin,
  options: VerbOptions = {},
): Promise<ClientsContext> {
  const { askProxyOf } = await import('./relay');
  const ofServers = serverAccessOf(login, options, await control.read('DUALWRITE FACTS'));
  return {
    entrances: () => readEntrances(control),
    async ask({ node, way }, words) {
      const address = checkedAddress(node);
      if (way === 'proxy' && login.proxy !== undefined) return askProxyOf(login, address.host, words, ANSWER_MS_MAX);
      const access = way === 'proxy' ? proxyAccessOf(login, options) : ofServers;
      const client = await logIn(realTimers, { ...address, ...access }, { binary: true, limitMs: ANSWER_MS_MAX });
      const replying = within(realTimers, ANSWER_MS_MAX, node, client.command(...words));
      return plainOf(await replying.finally(() => client.close()));
    },
  };
}

function rowOf({ address, ageMs, command, hasOldPassword, idleMs, name, node, user, way }: ConnectedClient) {
  return {
    user: printable(user) + (hasOldPassword ? ' (old password)' : ''),
    name: printable(name),
    address,
    way,
    node,
    age: durationText(ageMs),
    idle: durationText(idleMs),
    'last-command': command,
  };
}

function programRowsOf(clients: readonly ConnectedClient[]) {
  return groupClients(clients).map(({ ageMs, command, connections, host, idleMs, name, oldPasswords, user, way }) => ({
    connections: countText(connections),
    user: printable(user) + (oldPasswords > 0 ? ` (${countText(oldPasswords)} with an old password)` : ''),
    name: printable(name),
    host,
    way,
    oldest: durationText(ageMs),
    idle: durationText(idleMs),
    'last-command': command,
  }));
}

function closedText(clients: readonly ConnectedClient[], table: string): string {
  if (clients.length === 0) return "no connection matches; 'slotcache clients' lists all";
  const users = new Set(clients.map(({ user }) => user));
  // A name that is not UTF-8 cannot be typed, and a command with a similar name would create another user.
  const user = users.size === 1 && !clients[0].user.includes('\ufffd') ? clients[0].user : 'USER';
  const [{ address, name }] = clients;
  const isOneName = name !== '' && clients.every((each) => each.name === name);
  const whom = isOneName ? `--deny-name=${shellWord(name)}` : `--deny-host ${hostIn(address)}`;
  const words = user.startsWith('-') ? `-- ${shellWord(user)}` : `${shellWord(user)} --`;
  return `closed ${countText(clients.length)}:
${table}

Most clients connect again at once. To keep out those of this ${isOneName ? 'name' : 'host'}, and no others of their user:
  slotcache users set ${whom} ${words.replace(/ --$/, '')}
To refuse one command, such as KEYS, to all who share that user:
  slotcache users set ${words} -keys`;
}
