/**
 * The limits of a user. They are rules beside those of Redis, such as `memory=2gb`, so they are stored, listed and backed up
 * wherever users are. A value of this type never changes.
 */
import { isIP } from 'node:net';
import { formatMemory, MIB, parseMemory } from '../../base';

export const WHEN_FULL = ['evict', 'refuse'] as const;
export type WhenFull = (typeof WHEN_FULL)[number];

/** A number is Infinity if there is no limit. */
export interface UserLimits {
  /** The bytes of its keys in all groups. */
  readonly memory: number;
  /** Null if `maxmemory-policy` decides. */
  readonly whenFull: WhenFull | null;
  /** These two count at each proxy and data node. The rate is in commands per second. */
  readonly connections: number;
  readonly rate: number;
  /** The clients that are kept out, by their names and by the addresses of their hosts. */
  readonly deniedNames: readonly string[];
  readonly deniedHosts: readonly string[];
}

export const NO_LIMITS: UserLimits = {
  memory: Infinity,
  whenFull: null,
  connections: Infinity,
  rate: Infinity,
  deniedNames: [],
  deniedHosts: [],
};

/** A lower number was probably meant in another unit, and would evict all keys. */
const MEMORY_BYTES_MIN = MIB;
const DENIED_MAX = 100;
const NONE = 'none';

export const ONLY_AT_DATA_NODES =
  "the rules memory and when-full need the data nodes, which do not know the users of a proxy; use 'slotcache users set'";

/** Returns the change, or why the value is wrong. */
type Rule = (value: string, limits: UserLimits) => Partial<UserLimits> | string;

const RULES = new Map<string, Rule>(
  Object.entries({
    memory(value) {
      const memory = value.toLowerCase() === NONE ? Infinity : Number(parseMemory(value) ?? NaN);
      const isValid = memory === Infinity || (memory >= MEMORY_BYTES_MIN && Number.isSafeInteger(memory));
      return isValid ? { memory } : "The memory must be a whole size from 1mb on, such as 512mb or 2gb, or 'none'";
    },
    'when-full'(value) {
      const whenFull = WHEN_FULL.find((each) => each === value.toLowerCase()) ?? null;
      return whenFull !== null || value.toLowerCase() === NONE
        ? { whenFull }
        : "It must be 'evict', 'refuse' or 'none'";
    },
    connections: countRule('connections'),
    rate: countRule('rate'),
    'deny-name': (name, { deniedNames }) =>
      /^[!-~]+$/.test(name)
        ? adding('deniedNames', deniedNames, name)
        : 'A client name is printable, and has no blanks',
    'deny-host': (host, { deniedHosts }) =>
      isIP(host) === 0
        ? 'A host is an IP address without a port, as CLIENT LIST shows it'
        : adding('deniedHosts', deniedHosts, host.toLowerCase()),
    'allow-name': (name, { deniedNames }) => removing('deniedNames', deniedNames, name),
    'allow-host': (host, { deniedHosts }) => removing('deniedHosts', deniedHosts, host.toLowerCase()),
  } satisfies Record<string, Rule>),
);

export const LIMIT_RULE_NAMES = [...RULES.keys()];

/** Returns the new limits, or why the rule is wrong. It returns null for a rule that is not about limits. */
export function withRule(limits: UserLimits, rule: string): UserLimits | string | null {
  const [, name = '', value = ''] = /^([a-z-]+)=(.*)$/is.exec(rule) ?? [];
  const change = RULES.get(name.toLowerCase())?.(value, limits) ?? null;
  return change === null || typeof change === 'string' ? change : { ...limits, ...change };
}

export function rulesOfLimits({ connections, deniedHosts, deniedNames, memory, rate, whenFull }: UserLimits): string[] {
  return [
    ...(memory === Infinity ? [] : [`memory=${formatMemory(memory)}`]),
    ...(whenFull === null ? [] : [`when-full=${whenFull}`]),
    ...(connections === Infinity ? [] : [`connections=${connections}`]),
    ...(rate === Infinity ? [] : [`rate=${rate}`]),
    ...deniedNames.map((name) => `deny-name=${name}`),
    ...deniedHosts.map((host) => `deny-host=${host}`),
  ];
}

export function limitsKeys({ memory, whenFull }: UserLimits): boolean {
  return memory < Infinity || whenFull !== null;
}

export function limitsClients({ connections, deniedHosts, deniedNames, rate }: UserLimits): boolean {
  return connections < Infinity || rate < Infinity || deniedNames.length + deniedHosts.length > 0;
}

function countRule(name: 'connections' | 'rate'): Rule {
  return (value) => {
    if (value.toLowerCase() === NONE) return { [name]: Infinity };
    return /^[1-9]\d{0,8}$/.test(value) ? { [name]: Number(value) } : "It must be a whole number from 1 on, or 'none'";
  };
}

type ListName = 'deniedNames' | 'deniedHosts';

function adding(name: ListName, list: readonly string[], item: string): ReturnType<Rule> {
  const all = [...new Set([...list, item])];
  return all.length > DENIED_MAX
    ? `A user can keep out at most ${DENIED_MAX} names and as many hosts`
    : { [name]: all };
}

function removing(name: ListName, list: readonly string[], item: string): ReturnType<Rule> {
  return list.includes(item) ? { [name]: list.filter((each) => each !== item) } : 'The user does not keep that one out';
}
