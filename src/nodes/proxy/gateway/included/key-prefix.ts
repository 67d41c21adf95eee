/**
 * keyPrefix: confines each tenant to the keys and channels that begin with its prefix. parts/tenants has the rule for each command.
 */
import { CacheError, checkOptions } from '../../../../base';
import { CATEGORY_READ, CATEGORY_WRITE, commands } from '../../../../commands';
import { confine, isHarmless, replyChangeOf, type Tenant } from '../../../../parts/tenants';
import { ReplyError, type Reply } from '../../../../resp';
import { LOADS_SCRIPTS } from '../message';
import {
  CLIENT_BY_ID,
  TENANT,
  TENANT_INFO,
  type Command,
  type CommandChange,
  type LinkedClient,
  type Middleware,
} from '../middleware';
import { checkedLimits, type Owner, type TenantLimits } from '../tenants/limits';
import { TenantList } from './tenant-list';

const SCRIPT_COMMANDS = [
  ...'+@read +@write -migrate -pfdebug +publish +spublish +echo +ping +select +time'.split(' '),
  ...commands.all
    .filter(({ categories }) => (categories & (CATEGORY_READ | CATEGORY_WRITE)) !== 0)
    .filter(({ firstKey, movableKeys, subcommands }) => firstKey === 0 && !movableKeys && subcommands === null)
    .map(({ lowerCaseName }) => `-${lowerCaseName.replace(' ', '|')}`),
];

const WITH_USAGE = /^(?:tenant|default|all|everything)$/i;

const scriptRules = new WeakMap<Tenant, readonly string[]>();

/**
 * Middleware that gives each tenant its own keys and channels, and refuses the commands that would reach beyond them.
 * @param prefixOf returns the prefix for a command, or null to pass it unchanged. A prefix that overlaps with another is refused.
 * @param options with `transparent`, scripts do not see the prefix either, and FLUSHDB, DBSIZE and keyspace events work.
 * `limits` are those of each tenant, or a function that gives them. That is asked at most once a second for a tenant.
 * @example
 * keyPrefix(({ user }) => `{${user}}:`, { transparent: true, limits: { bytes: 64 * 2 ** 20 } });
 */
export function keyPrefix(
  prefixOf: (command: Command) => string | null,
  options: {
    readonly transparent?: boolean;
    readonly limits?:
      TenantLimits | ((tenant: { readonly user: string; readonly prefix: string }) => TenantLimits | null | undefined);
  } = {},
): Middleware {
  if (typeof prefixOf !== 'function')
    throw new CacheError('BAD_SETTING', "keyPrefix() takes a function, such as ({ user }) => user + ':'");
  checkOptions('keyPrefix()', options, ['transparent', 'limits']);
  const isTransparent = Boolean(options.transparent);
  const tenants = new TenantList(isTransparent, limitsFunctionOf(options.limits));
  const clients = new TenantClients();
  const tenantOf = (command: Command): Tenant | null => {
    const text = prefixOf(command);
    const tenant = text === null ? null : tenants.tenantOf(text, command.user);
    clients.note(command.client, tenant);
    return tenant;
  };
  /** The function of a program may not expect a command without keys. */
  const tenantIfAny = (command: Command): Tenant | null => {
    try {
      return tenantOf(command);
    } catch {
      return null;
    }
  };
  const middleware: Middleware = async (command, next) => {
    const { client, name } = command;
    // A connection asks for its id in order to be found by another one.
    const needsTenant = !isHarmless(name) || (isTransparent && name === 'CLIENT ID');
    const tenant = needsTenant ? tenantOf(command) : LOADS_SCRIPTS.has(name) ? tenantIfAny(command) : null;
    const listens = name.endsWith('SUBSCRIBE') || name === 'CLIENT TRACKING';
    if (tenant === null && listens) clients.keepPushes(client, command.user);
    if (tenant === null || name === 'CLIENT ID') return next(command);
    if (LOADS_SCRIPTS.has(name)) return next(limitsOf(name, tenant));
    // Other tenants need the cached scripts, and no client can rely on their absence.
    if (isTransparent && name === 'SCRIPT FLUSH') return 'OK';
    if (isTransparent && name === 'CLIENT LIST') return clients.ownLines(await next(command), client, tenant);
    const change = clients.redirectsToOthers(command, tenant) ? null : confine(command, tenant);
    if (change === null)
      throw new ReplyError(`NOPERM this gateway cannot confine this ${name} to the keys of a tenant`);
    if (listens) clients.stripPushes(client, tenant, command.user);
    try {
      const reply = await next({ ...change, ...limitsOf(name, tenant) });
      if (name === 'INFO') return withUsage(reply, command);
      return replyChangeOf(name, tenant)?.(reply) ?? reply;
    } catch (error) {
      const { code, message } = error as CacheError;
      throw code === 'REPLY' ? new ReplyError(tenant.stripError(message)) : error;
    }
  };
  return Object.assign(middleware, { [TENANT]: tenantOf });
}

function limitsFunctionOf(given: unknown): Owner['limitsOf'] {
  if (given === undefined || typeof given === 'function') return (given as Owner['limitsOf'] | undefined) ?? null;
  const limits = checkedLimits('the limits of keyPrefix()', given);
  return () => limits;
}

function withUsage(text: Reply, { args, client }: Command): Reply {
  const words = args.map((word) => word.toString('latin1', 0, 16).toLowerCase());
  const isWanted = words.length === 0 || words.some((word) => WITH_USAGE.test(word));
  const section = isWanted ? (client as LinkedClient)[TENANT_INFO]?.() : '';
  if (!section || !Buffer.isBuffer(text)) return text;
  return words.join() === 'tenant' ? Buffer.from(section) : Buffer.concat([text, Buffer.from(`\r\n${section}`)]);
}

function limitsOf(name: string, tenant: Tenant): CommandChange & { [TENANT]?: Tenant } {
  if (tenant.isTransparent || !/^(?:EVAL|FCALL)/.test(name)) return { [TENANT]: tenant };
  const pattern = tenant.addToPattern().toString();
  if (!scriptRules.has(tenant)) scriptRules.set(tenant, [`~${pattern}`, `&${pattern}`, ...SCRIPT_COMMANDS]);
  return { [TENANT]: tenant, scriptRules: scriptRules.get(tenant)! };
}

/** Which connections belong to which tenant. */
class TenantClients {
  private readonly owners = new WeakMap<Command['client'], Tenant | null>();
  private readonly listeners = new WeakMap<Command['client'], { tenant: Tenant | null; readonly user: string }>();

  note(client: Command['client'], tenant: Tenant | null): void {
    if (this.owners.get(client) !== tenant) this.owners.set(client, tenant);
  }

  /** An administrator who logs in on the connection of a tenant must get its own pushes unchanged. */
  keepPushes(client: Command['client'], user: string): void {
    const listener = this.listeners.get(client);
    if (listener !== undefined && listener.user !== user) listener.tenant = null;
  }

  stripPushes(client: Command['client'], tenant: Tenant, user: string): void {
    const { listeners } = this;
    if (!listeners.has(client))
      client.onPush((values) => {
        const present = listeners.get(client)!.tenant;
        return present === null ? values : present.stripPush(values);
      });
    listeners.set(client, { tenant, user });
  }

  redirectsToOthers({ args, client, name }: Command, tenant: Tenant): boolean {
    const words = name === 'CLIENT TRACKING' ? args.map((word) => word.toString('latin1', 0, 32).toUpperCase()) : [];
    return words.some((word, i) => word === 'REDIRECT' && !this.isOf(tenant, client, words[i + 1]));
  }

  ownLines(list: Reply, client: Command['client'], tenant: Tenant): Buffer {
    const lines = (list as Buffer).toString().split(/(?<=\n)/);
    // Only its line tells the tenant of a client at another gateway. The fields at its end are none that a client chooses.
    const ending = new RegExp(` owed=\\d+ tenant=${tenant.prefix.toString('hex')}(?: password=old)?\n$`);
    const isOwn = (line: string): boolean =>
      ending.test(line) || this.isOf(tenant, client, /^id=(\d+)/.exec(line)?.[1]);
    return Buffer.from(lines.filter(isOwn).join(''));
  }

  private isOf({ text }: Tenant, asking: Command['client'], id: string | undefined): boolean {
    const client = (asking as LinkedClient)[CLIENT_BY_ID](Number(id));
    return client !== undefined && this.owners.get(client)?.text === text;
  }
}
