/**
 * startGateway: a proxy in this process, with the program's own middleware, routing, refusals and timing.
 */
import {
  CacheError,
  checkOptions,
  daemonSettings,
  demand,
  disposable,
  realWorld,
  type SettingsInput,
  type World,
  encodeUtf8,
  quote,
} from '../../../base';
import { hashOf } from '../../../parts/acl';
import { commands, type CommandSpec } from '../../../commands';
import { addressOf, addressText, type Address } from '../../../net';
import { parseServerUrl } from '../../../parts/external';
import type { SlotId } from '../../../slots';
import { ProxyNode } from '../proxy-node';
import { dialByName } from '../servers/link';
import { PROXY_SETTINGS, proxySettings, staticView } from '../settings';
import { CommandHooks, type GatewayCommand } from './command-hooks';
import type { Login } from './login';
import { middlewareOf, type Middleware } from './middleware';
import type { TenantUsage } from './tenants/tenant-state';

type ServerAddress = string | { readonly host: string; readonly port: number };

export interface GatewayOptions<Server extends ServerAddress = ServerAddress> {
  /** The servers, as `host:port`, URLs or objects. Commands without keys, such as DBSIZE and SCAN, cover all of them. */
  readonly servers?: readonly Server[];
  /** In place of `servers`: the config servers of a cluster, whose failovers, moves and users the gateway follows. */
  readonly configServers?: readonly ServerAddress[];
  /** Each command passes these functions in their order. `route`, `deny` and `onReply` see what the last one passes on. */
  readonly use?: readonly Middleware[];
  /** Decides who a client is. With it, every client must log in. */
  readonly login?: Login;
  /**
   * Chooses one of `servers` for each key of a command; undefined leaves it to the hash of the key. An exception becomes
   * the client's error reply. It is called again for a command that had to wait.
   */
  readonly route?: (command: GatewayCommand & { readonly key: string }) => Server | undefined;
  /** Names of commands or subcommands. Scripts cannot call them either. */
  readonly deny?: readonly string[];
  /** Called after a reply was written, with the time since its command arrived. */
  readonly onReply?: (command: GatewayCommand, durationMs: number) => void;
  /** The settings of cache-proxy. Those of its process are refused. By default the gateway listens on 127.0.0.1 and a free port. */
  readonly settings?: SettingsInput<typeof PROXY_SETTINGS>;
}

export interface RunningGateway extends AsyncDisposable {
  readonly host: string;
  readonly port: number;
  /** It has the password of the servers if the gateway demands that, because it has no logins of its own. */
  readonly url: string;
  readonly node: ProxyNode;
  /** Lists the tenants of `keyPrefix`, also those of other gateways, with the largest first. */
  tenants(): Promise<TenantUsage[]>;
  /**
   * Closes the clients of a tenant at all gateways, deletes its keys, and resolves with their number. Refuse its logins first.
   * @param prefix as `tenants` lists it
   */
  removeTenant(prefix: string): Promise<number>;
  /** Stops listening, and answers the commands that have begun, for at most `shutdown-timeout`. */
  stop(): Promise<void>;
}

/**
 * Starts a proxy in this process, whose commands pass your own middleware. Like cache-proxy, it has RESP2 and RESP3, replies
 * in order, transactions and Pub/Sub.
 * @throws CacheError BAD_SETTING, BAD_VIEW, LISTEN_FAILED (rejects)
 * @example
 * await startGateway({ servers: ['10.0.0.1:6379'], use: [async (command, next) => (await next(command)) ?? 'missing'] });
 */
export async function startGateway<Server extends ServerAddress>(
  options: GatewayOptions<Server>,
  world: World = realWorld(),
): Promise<RunningGateway> {
  checkOptions('startGateway()', options, [
    'servers',
    'configServers',
    'use',
    'login',
    'route',
    'deny',
    'onReply',
    'settings',
  ]);
  const { configServers, deny = [], onReply, route, servers, use } = options;
  demand(
    (servers === undefined) !== (configServers === undefined),
    'a gateway needs either `servers` or `configServers`',
  );
  demand(
    route === undefined || servers !== undefined,
    '`route` needs `servers`, because a cluster places its keys itself',
  );
  const settings = proxySettings();
  const { addresses, login, usesTls } = destinationOf(
    servers ?? configServers!,
    servers === undefined ? 'config' : 'server',
  );
  settings.assign({ bind: ['127.0.0.1'], port: 0, ...login, ...options.settings });
  const { values } = settings;
  refuseDaemonSettings(settings);
  const credentials = options.login === undefined ? demandServerLogin(settings) : '';
  demand(
    values['config-servers'].length + values.group.length === 0,
    'a gateway has `servers` or `configServers` instead of the settings group and config-servers',
  );
  if (servers === undefined) settings.assign({ 'config-servers': addresses });
  const groups = servers === undefined ? [] : addresses.map((address, i) => ({ id: i + 1, members: [address] }));
  const view = staticView(groups, values.zone, values['slot-rules']);
  const firstSlots = new Map(servers?.map((server, i) => [textOf(server), view!.slotsOf(i + 1)[0]]));
  const slotFor = (command: GatewayCommand, key: string): SlotId | undefined => {
    const chosen = route?.({ ...command, key });
    if (chosen !== undefined && !firstSlots.has(textOf(chosen)))
      throw new Error('route() has not returned one of the servers');
    return chosen === undefined ? undefined : firstSlots.get(textOf(chosen));
  };
  const denied = new Set(deny.flatMap(specsOf));
  const dial = usesTls ? dialByName(world, values) : undefined;
  const node =
    servers === undefined ? new ProxyNode(world, settings, undefined, dial) : new ProxyNode(world, settings, dial);
  if (use !== undefined) node.middleware = middlewareOf(use, '`use`');
  if (options.login !== undefined) node.useLogin(options.login, '`login`');
  if (view !== null) node.acceptView(view);
  if (route !== undefined || onReply !== undefined || denied.size > 0) {
    node.dispatch.hooks = new CommandHooks(node, { denied, onReply, slotFor });
    if (route !== undefined) node.route.rules = node.dispatch.hooks;
    node.dispatch.review();
  }
  const address = await open(node);
  let stopped: Promise<void> | undefined;
  return disposable({
    ...addressOf(addressText(address)),
    url: `${'port' in address && address.port === values['tls-port'] ? 'rediss' : 'redis'}://${credentials}${addressText(address)}`,
    node,
    tenants: () => node.ensureTenants().list(),
    removeTenant: (prefix: string) => node.ensureTenants().remove(prefix),
    stop: () => (stopped ??= stop(node)),
  });
}

/**
 * A gateway without logins of its own must not let in whom its servers would refuse. So it takes their password as its own.
 * Returns the login for its URL, or ''.
 */
export function demandServerLogin(settings: ProxyNode['settings']): string {
  const { aclfile, requirepass, 'server-password': password, 'server-username': name, user } = settings.values;
  if (password === '' || requirepass !== '' || aclfile !== '' || user.length > 0) return '';
  settings.assign({ requirepass: password });
  // A client that has the URL of the server needs only another address.
  if (name !== '' && name !== 'default')
    settings.assign({ user: [`${quote(Buffer.from(name))} on #${hashOf(encodeUtf8(password))} ~* &* +@all`] });
  return `:${encodeURIComponent(password)}@`;
}

/** These settings are about a process, and this one belongs to the program. */
function refuseDaemonSettings(settings: ProxyNode['settings']): void {
  const usual = proxySettings();
  for (const name of [...Object.keys(daemonSettings()), 'memory-limit', 'workers']) {
    const text = settings.getText(name);
    // A gateway logs nothing by itself, and uses node:net.
    if (text === usual.getText(name) || ['loglevel nothing', 'transport node'].includes(`${name} ${text}`)) continue;
    const other = name.includes('log') ? ', or pass realWorld({ log }) as the second argument' : '';
    throw new CacheError(
      'BAD_SETTING',
      `startGateway() has no setting '${name}': run 'cache-proxy --middleware'${other}`,
    );
  }
}

async function stop(node: ProxyNode): Promise<void> {
  await new Promise<void>((resolve) => {
    node.once('shutdown', resolve);
    node.prepareToStop();
  });
  await node.stop();
}

async function open(node: ProxyNode): Promise<Address> {
  const { bind, port, 'tls-port': tlsPort } = node.settings.values;
  const host = bind[0].replace(/^-/, '').replace(/^\*$/, '0.0.0.0').replace('::*', '::');
  try {
    // The gateway needs its port when it registers with config servers.
    if (port === 0 && tlsPort === 0) await node.listen({ host, port: 0 });
    await node.start();
  } catch (error) {
    await node.stop();
    throw error;
  }
  return node.addresses.find((each) => 'port' in each)!;
}

/** Returns the addresses, and the settings for the credentials in their URLs. */
function destinationOf(
  given: readonly ServerAddress[],
  kind: 'server' | 'config',
): { addresses: string[]; login: object; usesTls: boolean } {
  demand(
    Array.isArray(given) && given.length > 0,
    'servers are a list, each as host:port, as a URL or as { host, port }',
  );
  const urls = given.map((each: ServerAddress) => parseServerUrl(textOf(each)));
  const [{ password, user, usesTls }] = urls;
  demand(
    urls.every(({ database }) => database === 0),
    'the URL of a server has no database, because each client selects its own',
  );
  demand(
    urls.every((each) => each.password === password && each.user === user && each.usesTls === usesTls),
    'all URLs need the same user, password and scheme',
  );
  demand(user === '' || kind === 'server', 'config servers have a password, but no users');
  const login = {
    ...(user !== '' && { 'server-username': user }),
    ...(password !== '' && { [`${kind}-password`]: password }),
    ...(usesTls && { [kind === 'server' ? 'tls-servers' : 'tls-config']: true }),
  };
  return { addresses: urls.map(({ address }) => addressText(address)), login, usesTls };
}

function textOf(server: ServerAddress): string {
  return typeof server === 'string' ? server : addressText({ host: String(server.host), port: server.port });
}

function specsOf(name: string): CommandSpec[] {
  const spec = commands.byName(name);
  if (spec === undefined) throw new CacheError('BAD_SETTING', `deny: there is no command '${name}'`);
  return [spec, ...(spec.subcommands?.all ?? [])];
}
