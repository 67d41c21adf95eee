/**
 * `slotcache tenants`: PROXY TENANTS and PROXY REMOVE-TENANT, at proxies that it finds and logs in to as a restore does.
 */
import { CacheError, decodeUtf8, groupBy, sum, within } from '../../base';
import { bytesText, printable } from '../../parts/documents';
import type { CommandArgument, Reply } from '../../resp';
import { EXIT, Failure } from './failure';
import { checkedAddress } from './login';
import { countText } from './move-texts';
import { textOf } from './present';
import { read, valuesOf, type Verb, type VerbContext, type VerbOptions } from './verb';

/** The keys of a large cluster are searched in steps. */
const REMOVAL_MS_MAX = 3_600_000;

/** It also has the bytes in each group, the other limits, and their refusals. */
type Row = { readonly prefix: string; readonly limit_bytes?: number } & Readonly<
  Record<'keys' | 'bytes' | 'evicted_keys' | 'connections' | 'commands', number>
>;

export const TENANTS_VERB: Verb = read('tenants', '', 'the tenants of keyPrefix with their usage, the largest first', {
  options: [
    ['--remove <prefix>', 'instead: close the clients of that tenant, and delete its keys'],
    ['-y, --yes', 'do not ask'],
    ['--proxy <address>', 'ask only this proxy (default: all that are registered)'],
    ['--proxy-password-file <file>', 'its password, if it differs (env: CACHECTL_PROXY_PASSWORD_FILE)'],
  ],
  async steps(context, _words, options) {
    if (context.login === null) throw new Failure(EXIT.usage, 'send PROXY TENANTS to a proxy of this cluster');
    const { remove } = valuesOf(options);
    const { answered, rows } = await listAtAllProxies(context, options);
    if (remove === undefined) return context.show(rows, rows.length === 0 ? 'no tenants' : textOf(rows.map(shown)));
    const row = rows.find(({ prefix }) => prefix === remove);
    if (row === undefined)
      throw new Failure(EXIT.refused, `no tenant has the prefix '${printable(remove)}'; see 'slotcache tenants'`);
    const question = `Delete the ${countText(row.keys)} keys of this tenant?`;
    await context.confirm(options, { question, yesDoes: 'deletes its keys', declined: 'nothing was deleted' });
    const keys = (await ask(context, answered, REMOVAL_MS_MAX, 'REMOVE-TENANT', remove)) as number;
    context.show({ keys }, `deleted ${countText(keys)} keys`);
  },
});

/** Each proxy has its own connections and commands. `answered` are the options that name one which has answered. */
async function listAtAllProxies(
  context: VerbContext,
  options: VerbOptions,
): Promise<{ answered: VerbOptions; rows: Row[] }> {
  const { registeredProxies } = await import('./dump/steps');
  const { askProxyOf } = await import('./relay');
  const { timeoutMs } = context;
  const login = context.login!;
  const usesMachines = options.proxy === undefined && login.proxy !== undefined;
  const proxies = options.proxy === undefined ? new Set(await registeredProxies(context)) : [String(options.proxy)];
  const all = Array.from(proxies, (proxy) => ({ ...options, proxy }));
  const rowsAt = async (each: (typeof all)[number]): Promise<Row[]> => {
    if (!usesMachines) return ((await ask(context, each, timeoutMs, 'TENANTS')) as Reply[][]).map(rowOf);
    const rows = (await askProxyOf(login, checkedAddress(each.proxy).host, ['PROXY', 'TENANTS'], timeoutMs)) as Row[];
    // A machine passes each byte of a text on as one character.
    return rows.map((row) => ({ ...row, prefix: decodeUtf8(row.prefix) }));
  };
  const results = await Promise.allSettled(all.map(rowsAt));
  const first = all.find((_, i) => results[i].status === 'fulfilled');
  if (first === undefined) throw (results[0] as PromiseRejectedResult).reason;
  const answered = usesMachines ? options : first;
  for (const [i, result] of results.entries())
    if (result.status === 'rejected')
      context.say(`the clients of ${all[i].proxy} are not counted: ${(result.reason as Error).message}`);
  const rows = results.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  return { answered, rows: Array.from(groupBy(rows, ({ prefix }) => prefix).values(), merged) };
}

function merged(rows: readonly Row[]): Row {
  const all = rows as readonly unknown[] as readonly Record<string, number>[];
  const counts = all.flatMap(Object.keys).filter((name) => /^(?:connections|commands|refused_)/.test(name));
  const sums = counts.map((name) => [name, sum(all, (row) => row[name] ?? 0)]);
  return Object.assign({}, ...rows, Object.fromEntries(sums)) as Row;
}

async function ask(
  context: VerbContext,
  options: VerbOptions,
  limitMs: number,
  ...words: CommandArgument[]
): Promise<Reply> {
  const { askForPassword, targetOf } = await import('./dump/steps');
  try {
    const { connect, world } = await targetOf(context, options);
    const client = await connect();
    return await within(world.timers, limitMs, 'the proxy', client.command('PROXY', ...words)).finally(() =>
      client.close(),
    );
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    const remedy = /cannot confine/.test(error.message)
      ? "; let keyPrefix return null for this user, or give the proxies 'admin-user yes'"
      : '';
    return askForPassword(
      options,
      'the proxy',
      '--proxy-password-file',
    )(new Failure(EXIT.refused, error.message + remedy));
  }
}

function rowOf(pairs: readonly Reply[]): Row {
  return Object.fromEntries(pairs.flatMap((name, i) => (i % 2 === 0 ? [[name as string, pairs[i + 1]]] : []))) as Row;
}

function shown(row: Row): Record<string, string> {
  const named = (pattern: RegExp): [string, number][] =>
    Object.entries(row).flatMap(([field, value]) =>
      pattern.test(field) ? [[field.split('_')[1], value as number]] : [],
    );
  return {
    prefix: printable(row.prefix),
    keys: countText(row.keys),
    bytes: bytesText(row.bytes),
    limit: row.limit_bytes === undefined ? '' : bytesText(row.limit_bytes),
    groups: named(/^group_/)
      .map(([id]) => id)
      .join(),
    evicted: countText(row.evicted_keys),
    connections: countText(row.connections),
    commands: countText(row.commands),
    refused: named(/^refused_/)
      .flatMap(([name, count]) => (count > 0 ? `${name} ${countText(count)}` : []))
      .join(', '),
  };
}
