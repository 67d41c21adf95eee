/**
 * The login hook of a gateway: a function of the program decides who a client is, in place of the passwords of the users.
 *
 * AUTH and HELLO wait for it just before they are dispatched. Its verdict is left in the session, where AccessControl takes it.
 */
import { asBuffer, checkOptions, decodeUtf8, encodeUtf8 } from '../../../base';
import { parseAuth, parseHello, type Credentials } from '../../../commands';
import { Guest, type User } from '../../../parts/acl';
import { ReplyError } from '../../../resp';
import type { ProxyNode } from '../proxy-node';
import type { Message } from './message';
import type { Command } from './middleware';
import { checkedLimits, type TenantLimits } from './tenants/limits';

type Verdict =
  | string
  | {
      readonly user: string;
      readonly rules?: readonly string[];
      /** They replace those of the same names that `keyPrefix` has for its tenant. */
      readonly limits?: TenantLimits;
      /** The connection is closed after this time, unless the client has logged in again. */
      readonly ttlMs?: number;
    }
  | null
  | undefined;

/** What a login has given to a connection. */
export interface Admission {
  readonly user: User;
  readonly limits?: TenantLimits;
  readonly ttlMs?: number | undefined;
}

/**
 * Decides about each AUTH, and each HELLO with a password. It returns the name of a user of the gateway, or a `user` that
 * exists only for this connection, with its ACL `rules`. Null refuses the client, and undefined leaves it to `isValid`.
 */
export type Login = (attempt: {
  /** It is `default` if the client has sent only a password. */
  readonly user: string;
  readonly password: string;
  /** Whether the gateway has such a user with this password. */
  readonly isValid: boolean;
  readonly client: Command['client'];
}) => Verdict | Promise<Verdict>;

const GUEST_RULES = ['~*', '&*', '+@all', '-@admin', '+client|list', '+role'];
const LOGIN_BYTES_MAX = 1024 * 1024;

/** Returns null if the command is no attempt to log in. */
export function credentialsIn({
  bytes: { argc, buffer, commandEnd, ends, starts },
  name,
}: Message): Credentials | null {
  if ((name !== 'AUTH' && name !== 'HELLO') || commandEnd > LOGIN_BYTES_MAX) return null;
  const words = Array.from({ length: argc - 1 }, (_, i) =>
    asBuffer(buffer).toString('latin1', starts[i + 1], ends[i + 1]),
  );
  const parsed = name === 'AUTH' ? parseAuth(words, true) : parseHello(words);
  return typeof parsed === 'string' ? null : 'credentials' in parsed ? parsed.credentials : parsed;
}

/** Resolves with null if the client is refused. Rejects if the hook does, or if its result is unusable. */
export async function admissionFor(
  node: ProxyNode,
  client: Command['client'],
  credentials: Credentials,
): Promise<Admission | null> {
  // An open user, as `default` is at first, would let everybody past the hook.
  const owner = (): User | null => {
    const user = node.access.find(credentials)?.user;
    return user?.acceptsAnyPassword === false ? user : null;
  };
  const [user, password] = [credentials.user, credentials.password].map(decodeUtf8);
  const verdict = await node.login!({ user, password, isValid: owner() !== null, client });
  if (verdict === undefined) return admissionOf(owner());
  if (!verdict) return null;
  if (typeof verdict !== 'string') return admitGuest(node, verdict, owner());
  const known = node.users.get(encodeUtf8(verdict));
  if (known === undefined)
    throw new Error(`login() has returned the unknown user '${verdict}'; return { user } for such a one`);
  return admissionOf(known.isEnabled ? known : null);
}

function admissionOf(user: User | null): Admission | null {
  return user && { user };
}

/** @param proven the user of the gateway whose password the client has given */
function admitGuest(node: ProxyNode, verdict: Extract<Verdict, object>, proven: User | null): Admission {
  // A mistyped or missing list of rules must not give all rights.
  checkOptions('the result of login()', verdict, ['user', 'rules', 'limits', 'ttlMs']);
  const { limits, rules, ttlMs } = verdict;
  if ('rules' in verdict && !Array.isArray(rules)) throw new TypeError('login() has returned `rules` that are no list');
  if (ttlMs !== undefined && (typeof ttlMs !== 'number' || Number.isNaN(ttlMs)))
    throw new TypeError('login() has returned a `ttlMs` that is no number');
  if (limits !== undefined && !node.middleware?.length)
    throw new TypeError('login() has returned `limits`, which need keyPrefix()');
  if (ttlMs !== undefined && ttlMs <= 0) throw new ReplyError('WRONGPASS this login has expired');
  const user = guestOf(verdict.user, rules);
  // Middleware knows users only by their names. Whoever registers the account `default` would get what it grants to that user.
  const isTaken = node.users.get(user.name) !== undefined || user.name === node.users.adminUser?.name;
  if (isTaken && proven?.name !== user.name && node.middleware?.length)
    throw new Error(
      `login() has returned { user } with the name of the gateway's user '${verdict.user}'; return the name alone if the client is that user`,
    );
  return { user, ttlMs, ...(limits !== undefined && { limits: checkedLimits('the limits of login()', limits) }) };
}

function guestOf(name: unknown, rules: readonly string[] = GUEST_RULES): User {
  // The name becomes a word in the lines of CLIENT LIST and SLOTCACHE CALLER.
  if (typeof name !== 'string' || !/^[^\s\p{C}]+$/u.test(name))
    throw new TypeError('login() must return a name, { user } with a name without blanks, or null');
  const user = new Guest(encodeUtf8(name));
  const error = user.change(['on', ...rules.map((rule) => encodeUtf8(rule))]);
  if (error !== null) throw new TypeError(`login() has returned the invalid rule '${error.rule}'`);
  return user;
}
