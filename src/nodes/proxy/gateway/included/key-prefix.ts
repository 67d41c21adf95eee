/**
 * keyPrefix: confines each tenant to the keys and channels that begin with its prefix. parts/tenants has the rule for each command.
 */
import { CacheError, checkOptions } from '../../../../base';
import { CATEGORY_READ, CATEGORY_WRITE, commands } from '../../../../commands';
import { confine, isHarmless, replyChangeOf, type Tenant } from '../../../../parts/tenants';
import { ReplyError, type Reply } from '../../../../resp';
import {
  CLIENT_BY_ID,
  TENANT,
  type Command,
  type CommandChange,
  type LinkedClient,
  type Middleware,
} from '../middleware';
import { TenantList } from './tenant-list';

const SCRIPT_COMMANDS = [
  ...'+@read +@write -migrate -pfdebug +publish +spublish +echo +ping +select +time'.split(' '),
  ...commands.all
    .filter(({ categories }) => (categories & (CATEGORY_READ | CATEGORY_WRITE)) !== 0)
    .filter(({ firstKey, movableKeys, subcommands }) => firstKey === 0 && !movableKeys && subcommands === null)
    .map(({ lowerCaseName }) => `-${lowerCaseName.replace(' ', '|')}`),
];

const scriptRules = new WeakMap<Tenant, readonly string[]>();

/**
 * Middleware that gives each tenant its own keys and channels, and refuses the commands that would reach beyond them.
 * @param prefixOf returns the prefix for a command, or null to pass it unchanged. A prefix that overlaps with another is refused.
 * @param options with `transparent`, scripts do not see the prefix either, and FLUSHDB, DBSIZE and keyspace events work
 * @example
 * keyPrefix(({ user }) => `{${user}}:`, { transparent: true });
 */
export function keyPrefix(
  prefixOf: (command: Command) => string | null,
  options: { readonly transparent?: boolean } = {},
): Middleware {
  if (typeof prefixOf !== 'function')
    throw new CacheError('BAD_SETTING', "keyPrefix() takes a function, such as ({ user }) => user + ':'");
  checkOptions('keyPrefix()', options, ['transparent']);
  const isTransparent = Boolean(options.transparent);
  const tenants = new TenantList(isTransparent);
  const clients = new TenantClients();
  const tenantOf = (command: Command): Tenant | null => {
    const text = prefixOf(command);
    const tenant = text === null ? null : tenants.tenantOf(text, command.user);
    if (isTransparent) clients.note(command.client, tenant);
    return tenant;
  };
  const middleware: Middleware = async (command, next) => {
    const { client, name } = command;
    // A connection asks for its id in order to be found by another one.
    const tenant = isHarmless(name) && !(isTransparent && name === 'CLIENT ID') ? null : tenantOf(command);
    if (tenant === null || name === 'CLIENT ID') return next(command);
    // Other tenants need the cached scripts, and no client can rely on their absence.
    if (isTransparent && name === 'SCRIPT FLUSH') return 'OK';
    if (isTransparent && name === 'CLIENT LIST') return clients.ownLines(await next(command), client, tenant);
    const change = clients.redirectsToOthers(command, tenant) ? null : confine(command, tenant);
    if (change === null)
      throw new ReplyError(`NOPERM this gateway cannot confine this ${name} to the keys of a tenant`);
    if (name.endsWith('SUBSCRIBE') || name === 'CLIENT TRACKING') clients.stripPushes(client, tenant);
    try {
      const reply = await next({ ...change, ...limitsOf(name, tenant) });
      return replyChangeOf(name, tenant)?.(reply) ?? reply;
    } catch (error) {
      const { code, message } = error as CacheError;
      throw code === 'REPLY' ? new ReplyError(tenant.stripError(message)) : error;
    }
  };
  return Object.assign(middleware, { [TENANT]: tenantOf });
}

function limitsOf(name: string, tenant: Tenant): CommandChange & { [TENANT]?: Tenant } {
  if (tenant.isTransparent) return { [TENANT]: tenant };
  if (!/^(?:EVAL|FCALL)/.test(name)) return {};
  const pattern = tenant.addToPattern().toString();
  if (!scriptRules.has(tenant)) scriptRules.set(tenant, [`~${pattern}`, `&${pattern}`, ...SCRIPT_COMMANDS]);
  return { scriptRules: scriptRules.get(tenant)! };
}

/** Which connections belong to which tenant. */
class TenantClients {
  private readonly owners = new WeakMap<Command['client'], Tenant | null>();
  private readonly listeners = new WeakMap<Command['client'], Tenant>();

  note(client: Command['client'], tenant: Tenant | null): void {
    if (this.owners.get(client) !== tenant) this.owners.set(client, tenant);
  }

  stripPushes(client: Command['client'], tenant: Tenant): void {
    const { listeners } = this;
    if (!listeners.has(client)) client.onPush((values) => listeners.get(client)!.stripPush(values));
    listeners.set(client, tenant);
  }

  redirectsToOthers({ args, client, name }: Command, tenant: Tenant): boolean {
    const words = name === 'CLIENT TRACKING' ? args.map((word) => word.toString('latin1', 0, 32).toUpperCase()) : [];
    return words.some((word, i) => word === 'REDIRECT' && !this.isOf(tenant, client, words[i + 1]));
  }

  ownLines(list: Reply, client: Command['client'], tenant: Tenant): Buffer {
    const lines = (list as Buffer).toString().split(/(?<=\n)/);
    return Buffer.from(lines.filter((line) => this.isOf(tenant, client, /^id=(\d+)/.exec(line)?.[1])).join(''));
  }

  private isOf({ text }: Tenant, asking: Command['client'], id: string | undefined): boolean {
    const client = (asking as LinkedClient)[CLIENT_BY_ID](Number(id));
    return client !== undefined && this.owners.get(client)?.text === text;
  }
}
