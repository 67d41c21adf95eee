/**
 * startGateway: a proxy in this process, with the program's own routing, refusals and timing.
 */
import { CacheError, disposable, realWorld, type SettingsInput, type World } from '../../../base';
import { commands, type CommandSpec } from '../../../commands';
import { addressOf, addressText } from '../../../net';
import type { SlotId } from '../../../slots';
import { isAddress } from '../../../parts/views';
import { ProxyNode } from '../proxy-node';
import { PROXY_SETTINGS, proxySettings, staticView } from '../settings';
import { CommandHooks, type GatewayCommand } from './command-hooks';

type ServerAddress = string | { readonly host: string; readonly port: number };

export interface GatewayOptions<Server extends ServerAddress = ServerAddress> {
  /** The servers, as `host:port` or as objects. Commands without keys, such as DBSIZE and SCAN, cover all of them. */
  readonly servers: readonly Server[];
  /**
   * Chooses one of `servers` for each key of a command; undefined leaves it to the hash of the key. An exception becomes
   * the client's error reply. It is called again for a command that had to wait.
   */
  readonly route?: (command: GatewayCommand & { readonly key: string }) => Server | undefined;
  /** Names of commands or subcommands. Scripts can still call them, unless EVAL and FUNCTION are denied too. */
  readonly deny?: readonly string[];
  /** Called after a reply was written, with the time since its command arrived. */
  readonly onReply?: (command: GatewayCommand, durationMs: number) => void;
  /** Any settings of cache-proxy. By default the gateway listens on 127.0.0.1 and a free port. */
  readonly settings?: SettingsInput<typeof PROXY_SETTINGS>;
}

export interface RunningGateway extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  readonly url: string;
  readonly node: ProxyNode;
  stop(): Promise<void>;
}

/**
 * Starts a proxy in this process, in which your own function can choose the server of each key. Like cache-proxy, it has
 * RESP2 and RESP3, replies in order, transactions and Pub/Sub. It has no failover, moves or workers.
 * @throws CacheError BAD_SETTING, BAD_VIEW, LISTEN_FAILED (rejects)
 * @example
 * const [sessions, rest] = ['10.0.0.1:6379', '10.0.0.2:6379'];
 * await startGateway({ servers: [sessions, rest], route: ({ key }) => (key.startsWith('sess:') ? sessions : rest) });
 */
export async function startGateway<Server extends ServerAddress>(
  options: GatewayOptions<Server>,
  world: World = realWorld(),
): Promise<RunningGateway> {
  const { deny = [], onReply, route, servers } = options;
  const addresses = Array.isArray(servers) ? servers.map(textOf) : [];
  if (addresses.length === 0 || addresses.some((each) => /[/@]/.test(each) || !isAddress(each)))
    throw new CacheError('BAD_SETTING', 'a gateway needs `servers`, each as host:port or { host, port }');
  const settings = proxySettings();
  settings.assign({ bind: ['127.0.0.1'], port: 0, ...options.settings });
  const { values } = settings;
  if (values['config-servers'].length + values.group.length > 0)
    throw new CacheError('BAD_SETTING', 'a gateway has `servers` instead of config-servers and group');
  const view = staticView(
    addresses.map((address, i) => ({ id: i + 1, members: [address] })),
    values.zone,
    values['slot-rules'],
  )!;
  const firstSlots = new Map(addresses.map((address, i) => [address, view.slotsOf(i + 1)[0]]));
  const slotFor = (command: GatewayCommand, key: string): SlotId | undefined => {
    const chosen = route?.({ ...command, key });
    if (chosen !== undefined && !firstSlots.has(textOf(chosen)))
      throw new Error('route() has not returned one of the servers');
    return chosen === undefined ? undefined : firstSlots.get(textOf(chosen));
  };
  const denied = new Set(deny.flatMap(specsOf));
  const node = new ProxyNode(world, settings);
  node.acceptView(view);
  node.route.rules = node.dispatch.hooks = new CommandHooks(node, { denied, onReply, slotFor });
  node.dispatch.review();
  await node.start();
  const address = node.addresses.find((each) => 'port' in each) ?? (await node.listen({ host: '127.0.0.1', port: 0 }));
  return disposable({
    ...addressOf(addressText(address)),
    url: `redis://${addressText(address)}`,
    node,
    stop: () => node.stop(),
  });
}

function textOf(server: ServerAddress): string {
  return typeof server === 'string' ? server : addressText({ host: String(server.host), port: server.port });
}

function specsOf(name: string): CommandSpec[] {
  const spec = commands.byName(name);
  if (spec === undefined) throw new CacheError('BAD_SETTING', `deny: there is no command '${name}'`);
  return [spec, ...(spec.subcommands?.all ?? [])];
}
