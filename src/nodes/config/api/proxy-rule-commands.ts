/**
 * The commands for rules that all proxies apply: slot rules and users. commands.ts adds them to its table.
 */
import { limitsKeys, rulesOfLimits, User } from '../../../parts/acl';
import { decodeUtf8, encodeUtf8 } from '../../../base';
import { CONTENT_BYTES_MAX } from '../../../parts/peers';
import type { ClusterStatus } from './cluster-status';
import type { Declaration } from './commands';
import { error, printable, propose, value, type ConfigReply } from './config-reply';
import { refusalBeforeUpgrade } from './upgrades';
import { whyRulesStay } from '../state/cluster-clients';
import type { ConfigState } from '../state/state';
import { userLineOf } from '../state/state-changes';

/** Each view carries all users. */
const USER_CHARS_MAX = 16 * 1024;
const UNKNOWN_PASSWORD =
  "ERR the config servers do not know the proxies' requirepass; begin the first change of default with resetpass >password, or nopass";

export const PROXY_RULE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'SLOTS RULES': {
    usage: '[EXACT]',
    does: 'The prefixes whose keys stay in one slot without a hash tag. EXACT: with {} after each rule that covers keys with braces.',
    isRead: true,
    run: ({ options, state }) => value(options.has('EXACT') ? state.view.rules.texts : state.view.rules.plainTexts),
  },
  'SLOTS SET-RULES': {
    usage: '[rule ...] [FORCE] [EXACT]',
    does:
      'Replaces the slot rules. Moves no data, so it needs FORCE once slots have owners. A new rule covers keys with ' +
      'braces, and a present one keeps its meaning. EXACT: only the rules that end with {} cover them.',
    run({ args: rules, options, state }) {
      const fixed = whyRulesStay(state.view, rules);
      if (fixed !== null) return error(`REFUSED ${fixed}`);
      const command = { does: 'set-slot-rules', rules, force: options.has('FORCE') } as const;
      return propose(options.has('EXACT') ? command : { ...command, added: 'covering' });
    },
  },
  'USER LIST': {
    usage: '',
    does: 'The users of the proxies, as ACL LIST shows them.',
    isRead: true,
    run: ({ state }) => value(state.view.users.map(decodeUtf8)),
  },
  'USER SET': {
    usage: 'name [rule ...]',
    does: 'Creates or changes a user of the proxies, with the rules of ACL SETUSER.',
    run: ({ args, state, status }) => setUser(state, status, args.map(encodeUtf8)),
  },
  'USER DELETE': {
    usage: 'name',
    does: 'Deletes a user, and closes its clients.',
    run({ args, state }) {
      const name = encodeUtf8(args[0]);
      return propose({ does: 'set-user', name, before: userLineOf(state.view, name), after: '' });
    },
  },
};

/** The rules are applied here and not by the state machine, because their meaning depends on the version. */
function setUser(state: ConfigState, status: ClusterStatus, [name, ...rules]: readonly string[]): ConfigReply {
  const { view } = state;
  if (!User.isValidName(name)) return error('ERR a user needs a name without spaces');
  const before = userLineOf(view, name);
  const user = before === '' ? firstStateOf(name, rules) : User.parse(before);
  if (user === null) return error(UNKNOWN_PASSWORD);
  const refused = user.change(rules);
  if (refused !== null)
    return error(
      `ERR rule '${printable(refused.rule.replace(/([<>]).*/s, '$1***'))}': ${refused.reason ?? 'Unmatched parenthesis'}`,
    );
  const obstacle = rules.some((rule) => /^[a-z-]+=/i.test(rule)) ? obstacleToLimits(state, status, user) : null;
  if (obstacle !== null) return error(obstacle);
  const after = String(user);
  if (after.length > USER_CHARS_MAX) return error('ERR the rules of this user are too long');
  const growth = forwardedBytesOf([after]) - forwardedBytesOf([before]);
  if (
    growth > 0 &&
    !rules.every((rule) => rule.toLowerCase() === 'off') &&
    forwardedBytesOf(view.users) + growth > CONTENT_BYTES_MAX
  )
    return error(`ERR the rules of all users together may have ${CONTENT_BYTES_MAX} bytes as JSON`);
  return propose({ does: 'set-user', name, before, after });
}

function obstacleToLimits(state: ConfigState, status: ClusterStatus, { limits, ownPatterns }: User): string | null {
  const stock = state.view.groups.find(({ engine, members }) => engine !== 'slotcache' && members.length > 0);
  if (limitsKeys(limits) && stock !== undefined)
    return `REFUSED memory and when-full need cache-servers, and group ${stock.id} has Redis or Valkey`;
  if (limitsKeys(limits) && ownPatterns.length === 0)
    return 'REFUSED this user may write no keys, so it has none to limit; give it a pattern such as ~shop:* and commands';
  return rulesOfLimits(limits).length === 0 ? null : refusalBeforeUpgrade('a user can have limits', state, status);
}

/**
 * The user to which the first rules of a name apply. As in Redis, `default` is on and may do everything, unless the
 * rules define it in full. Returns null if they would silently drop the password that its clients use.
 */
function firstStateOf(name: string, rules: readonly string[]): User | null {
  const has = (pattern: RegExp): boolean => rules.some((rule) => pattern.test(rule));
  if (name !== 'default' || (has(/^(?:on|off)$/i) && has(/^(?:[+(]|allcommands$)/i))) return new User(name);
  return has(/^(?:reset|resetpass|nopass|off)$/i) || (has(/^on$/i) && has(/^[>#]/))
    ? User.parse('user default on ~* &* +@all')
    : null;
}

/** The leader sends a view to another config server as JSON, within the JSON of an answer, within that of a payload. */
function forwardedBytesOf(lines: readonly string[]): number {
  return Buffer.byteLength(JSON.stringify(JSON.stringify(JSON.stringify(lines))));
}
