/**
 * Users of the proxies in plain terms: a level of access, keys and channels. The functions are pure.
 */
import { User } from './user';

export const ACCESS_LEVELS = ['full', 'write', 'read', 'off'] as const;
export type AccessLevel = (typeof ACCESS_LEVELS)[number];

const RULES = {
  /** Clients of Sentinel send ROLE, and job queues find their workers with CLIENT LIST. */
  full: '+@all -@admin +role +client|list +lastsave',
  write: '+@all -@admin +role -flushall -flushdb -swapdb -function',
  read: '-@all +@read +@connection +@transaction +@pubsub -publish -spublish +info +cluster +sentinel -@admin +role',
};

/**
 * Frameworks check the modules and the eviction policy, and turn on notifications. Only a proxy with `admin-user` keeps
 * its own settings from a user who has CONFIG.
 */
const GUARDED_RULES = '+module|list +config|get +config|set';

export interface UserDescription {
  readonly name: string;
  /** As in ACL LIST, without the passwords. */
  readonly rules: string;
  readonly access: AccessLevel | 'unrestricted' | 'custom';
  /** Patterns, separated by blanks. */
  readonly keys: string;
  readonly channels: string;
  /** It is null if the user needs no password. */
  readonly passwordCount: number | null;
}

/** A field that is left out stays as it is. */
export interface UserChange {
  readonly access?: AccessLevel | undefined;
  readonly keys?: readonly string[] | undefined;
  readonly channels?: readonly string[] | undefined;
  readonly password?: string | undefined;
}

export function commandRulesOf(level: keyof typeof RULES, hasAdminUser = false): string[] {
  return (level === 'full' && hasAdminUser ? `${RULES.full} ${GUARDED_RULES}` : RULES[level]).split(' ');
}

export function rulesOf({ access, channels, keys, password }: UserChange, hasAdminUser = false): string[] {
  const patterns = (reset: string, sign: string, all?: readonly string[]): string[] =>
    all === undefined ? [] : [reset, ...(all.includes('*') ? ['*'] : all).map((pattern) => sign + pattern)];
  const rules = [...patterns('resetkeys', '~', keys), ...patterns('resetchannels', '&', channels)];
  if (password !== undefined) rules.push('resetpass', `>${password}`);
  if (access === 'off') rules.push('off');
  else if (access !== undefined) rules.push('on', 'clearselectors', ...commandRulesOf(access, hasAdminUser));
  return rules;
}

/** @param line as in ACL LIST */
export function describeUser(line: string): UserDescription {
  const user = User.parse(line);
  const { channels, keys } = user.selectors[0].describe();
  const rules = line.split(' ').filter((word, i) => i >= 2 && !word.startsWith('#'));
  return {
    name: user.name,
    rules: rules.join(' '),
    access: levelOf(user),
    keys: keys.replace(/(^| )~/g, '$1'),
    channels: channels.replace(/(^| )&/g, '$1'),
    passwordCount: user.acceptsAnyPassword ? null : user.passwordHashes.length,
  };
}

function levelOf({ isEnabled, isUnrestricted, selectors }: User): UserDescription['access'] {
  if (!isEnabled) return 'off';
  if (isUnrestricted) return 'unrestricted';
  if (selectors.length > 1) return 'custom';
  const commands = selectors[0].describe().commands.replace(` ${GUARDED_RULES}`, '');
  return ACCESS_LEVELS.find((level) => level !== 'off' && RULES[level] === commands) ?? 'custom';
}
