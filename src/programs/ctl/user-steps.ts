/**
 * The steps of `slotcache users`, at a cluster or at a single server.
 * For a managed cluster, the admin looks for clients that a change would lock out, because its console must too.
 */
import { CacheError, decodeUtf8, encodeUtf8, jsonOrNull, realTimers, sleep, within } from '../../base';
import { readLoad } from '../../operations/load';
import { checkedRules } from '../../operations/lock-out';
import { logIn } from '../../operations/login';
import { LIMIT_RULE_NAMES, rulesOfLimits, User } from '../../parts/acl';
import { bytesText, printable } from '../../parts/documents';
import { LOAD_REPORT, type UsageRow } from '../../parts/sessions';
import type { Reply } from '../../resp';
import { EXIT, Failure } from './failure';
import { checkedAddress, serverAccessOf } from './login';
import { textOf } from './present';
import { usageTableOf } from './usage';
import { lockOutContextOf } from './user-verbs';
import { showVersion, valuesOf, type VerbContext, type VerbOptions } from './verb';

/** A proxy begins to report a second after the first request. */
const PROXIES_MS_MAX = 2500;
const POLL_MS = 250;

export async function listUsers(context: VerbContext, options: VerbOptions): Promise<void> {
  const lines = await linesOf(context, options);
  const users = lines.map((line) => User.parse(encodeUtf8(line)));
  const isTeam = ({ limits, ownPatterns }: User): boolean =>
    rulesOfLimits(limits).length > 0 || ownPatterns.some((pattern) => pattern !== '*');
  const usage = !context.isJson && users.some(isTeam) ? [usageText(await readUsage(context, options))] : [];
  context.show(lines, [textOf(lines), ...usage].join('\n\n'));
}

export async function showUsage(context: VerbContext, options: VerbOptions): Promise<void> {
  const usage = await readUsage(context, options);
  context.show(usage, usageText(usage));
}

export async function setUser(context: VerbContext, options: VerbOptions): Promise<void> {
  const [name, ...typed] = context.args;
  const values = valuesOf(options);
  const ofOptions = LIMIT_RULE_NAMES.flatMap((rule) => {
    const value = values[rule.replace(/-(\w)/, (_, letter: string) => letter.toUpperCase())];
    return value === undefined ? [] : `${rule}=${value}`;
  });
  const rules = [...typed, ...ofOptions];
  if (rules.length === 0) throw new Failure(EXIT.usage, 'give an option such as --memory 2gb, or rules after --');
  if (rules.some(isLimit)) await checkLimits(context, options, name, rules, typed.length > 0);
  if (options.standalone !== undefined) return setAtServer(context, options, name, rules);
  const given = options.force === true ? [...rules, 'FORCE'] : rules;
  const checked = context.login === null ? given : await checkedRules(lockOutContextOf(context), name, given);
  showVersion(context, await context.control.change('USER SET', name, ...checked));
}

function isLimit(rule: string): boolean {
  return LIMIT_RULE_NAMES.some((name) => rule.toLowerCase().startsWith(`${name}=`));
}

/** A mistyped name would make a new user, and a mistyped size would evict nearly all keys of a team. */
async function checkLimits(
  context: VerbContext,
  options: VerbOptions,
  name: string,
  rules: readonly string[],
  mayCreate: boolean,
) {
  const lines = await linesOf(context, options);
  const line = lines.find((each) => each.split(' ')[1] === name);
  if (line === undefined && !mayCreate && name !== 'default') {
    const known = lines.map((each) => each.split(' ')[1]).join(', ');
    throw new Failure(
      EXIT.refused,
      `there is no user ${printable(name)}${known && `, only ${known}`}. Give a new one its rules after --`,
    );
  }
  const user = line === undefined ? new User(name) : User.parse(encodeUtf8(line));
  const before = user.limits;
  const error = user.change(rules.map(encodeUtf8));
  if (error !== null && isLimit(error.rule))
    throw new Failure(EXIT.usage, `${printable(decodeUtf8(error.rule))}: ${error.reason}`);
  const { memory, whenFull } = user.limits;
  if (error !== null || memory === Infinity || (memory >= before.memory && whenFull === before.whenFull)) return;
  const { rows } = await readUsage(context, options, 0);
  const bytesOf = (kind: string, whose: string) =>
    rows.find((row) => row.kind === kind && row.name === whose)?.bytes ?? 0;
  const bytes = user.ownPatterns.includes('*') ? bytesOf('rest', '') : bytesOf('user', name);
  if (bytes <= memory) return;
  const effect = {
    evict: 'will be evicted',
    refuse: 'must be deleted before it can write again',
    none: 'will be evicted if maxmemory-policy allows that, or else its writes are refused',
  };
  context.say(
    `${printable(name)} has ${bytesText(bytes)}, so ${bytesText(bytes - memory)} of its keys ${effect[whenFull ?? 'none']}.`,
  );
  await context.confirm(options, {
    question: 'Set this limit?',
    yesDoes: 'sets the limit',
    declined: 'nothing was changed',
  });
}

async function setAtServer(
  context: VerbContext,
  options: VerbOptions,
  name: string,
  rules: readonly string[],
): Promise<void> {
  await askServer(context, options, 'ACL', 'SETUSER', name, ...rules);
  const [, aclFile] = (await askServer(context, options, 'CONFIG', 'GET', 'aclfile')) as string[];
  const failure = await askServer(context, options, ...(aclFile ? ['ACL', 'SAVE'] : ['CONFIG', 'REWRITE'])).then(
    () => null,
    (error: Error) => error.message,
  );
  if (failure !== null)
    context.say(
      `This lasts only until the server restarts. Give it a configuration file or an aclfile to keep it: ${failure}`,
    );
  context.show({ isStored: failure === null }, 'done');
}

async function linesOf(context: VerbContext, options: VerbOptions): Promise<readonly string[]> {
  if (options.standalone === undefined) return context.control.read('USER LIST');
  return (await askServer(context, options, 'ACL', 'LIST')) as string[];
}

interface Usage {
  readonly rows: readonly UsageRow[];
  /** The nodes that are not counted. */
  readonly missing: readonly string[];
}

async function readUsage(context: VerbContext, options: VerbOptions, waitMsMax = PROXIES_MS_MAX): Promise<Usage> {
  if (options.standalone !== undefined) {
    const report = jsonOrNull(LOAD_REPORT, String(await askServer(context, options, 'SLOTCACHE', 'LOAD')));
    return { rows: report?.usage.toSorted((a, b) => b.bytes - a.bytes) ?? [], missing: [] };
  }
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const { missing, usage } = await readLoad(context.control);
    if (missing.length === 0 || waitedMs >= waitMsMax) return { rows: usage, missing };
    await sleep(realTimers, POLL_MS);
  }
}

function usageText({ missing, rows }: Usage): string {
  return textOf(usageTableOf(rows)) + (missing.length === 0 ? '' : `\n\nnot counted: ${missing.join(', ')}`);
}

async function askServer({ login, timeoutMs }: VerbContext, options: VerbOptions, ...words: string[]): Promise<Reply> {
  const address = String(options.standalone);
  try {
    const access = { ...checkedAddress(address), ...serverAccessOf(login!, options, null) };
    const client = await logIn(realTimers, access, { protocol: 2, limitMs: timeoutMs });
    return await within(realTimers, timeoutMs, address, client.command(...words)).finally(() => client.close());
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    const remedy = /\b(?:NOAUTH|WRONGPASS)\b/.test(error.message) ? '; give its password with --password-file' : '';
    throw new Failure(EXIT.refused, error.message + remedy);
  }
}
