/**
 * The scripts of a gateway's tenant see no prefix: it is taken from KEYS, added in each `redis.call`, and taken from the replies.
 * So a script may build the names of its keys from ARGV, or from what it has stored.
 */
import { asBuffer, type Random } from '../../../base';
import { findKeys, KeyPositions, type CommandSpec } from '../../../commands';
import { Table, type LuaValue } from '../../../lua';
import { withoutLeases } from '../../../parts/loading';
import { confine, hasOnlyKeys, isHarmless, replyChangeOf, SWEEPS, type Tenant } from '../../../parts/tenants';
import type { ReceivedCommand, Reply } from '../../../resp';

/** A command that runs in place of a call. */
export interface Substitute {
  readonly words: LuaValue[];
  readonly reply?: ((reply: Reply) => Reply) | undefined;
  /** Gives a second command, after the reply to this one was seen. */
  readonly next?: () => Substitute | null;
}

const found = new KeyPositions();

/** Lua's strings have one character per byte. */
const textOf = (word: Buffer | string): string => (typeof word === 'string' ? word : word.toString('latin1'));

/** Returns the names for KEYS, or null if one of them is not of this tenant. */
export function ownKeysOf({ byteString: own, routingKey }: Tenant, declared: Table, count: number): Table | null {
  const keys = new Table();
  if (routingKey !== null && count === 1 && declared.get(1) === textOf(routingKey)) return keys;
  for (let i = 1; i <= count; i++) {
    const key = declared.get(i) as string;
    if (!key.startsWith(own)) return null;
    keys.set(i, key.slice(own.length));
  }
  return keys;
}

/**
 * Returns null if the call cannot be confined to the tenant.
 * @param command the encoded `words`, whose number must suit the command
 */
export function substituteOf(
  tenant: Tenant,
  spec: CommandSpec,
  command: ReceivedCommand,
  words: LuaValue[],
  random: Random,
): Substitute | null {
  const { name } = spec;
  const isUsual = hasOnlyKeys(spec);
  if (!isUsual && isHarmless(name)) return { words };
  const count = Math.max(0, findKeys(spec, command, found));
  const prefixed = words.slice();
  for (let i = 0; i < count; i++) {
    const at = found.positions[i];
    prefixed[at] = tenant.byteString + (words[at] as string | number);
  }
  if (isUsual) return { words: prefixed };
  const positions = [...found.positions.subarray(0, count)];
  const all = words.map((_, i) => asBuffer(command.buffer).subarray(command.starts[i], command.ends[i]));
  const first = name.includes(' ') ? 2 : 1;
  const change = confine({ name, args: all.slice(first), keys: positions.map((at) => all[at]) }, tenant);
  if (change === null || name === 'FLUSHALL') return null;
  if (SWEEPS.includes(name)) return sweepOf(tenant, name, random);
  const strip = replyChangeOf(name, tenant);
  return {
    words: change.args === undefined ? prefixed : [...words.slice(0, first), ...change.args.map(textOf)],
    reply: name === 'KEYS' || name === 'SCAN' ? (keys) => strip!(withoutLeases(keys)) : strip,
  };
}

function sweepOf(tenant: Tenant, name: string, random: Random): Substitute {
  const words = ['KEYS', textOf(tenant.addToPattern())];
  let keys: Buffer[] = [];
  return {
    words,
    reply(reply) {
      keys = (name === 'FLUSHDB' ? reply : withoutLeases(reply)) as Buffer[];
      if (name === 'RANDOMKEY') return keys.length === 0 ? null : tenant.strip(keys[random.below(keys.length)]);
      return name === 'DBSIZE' ? keys.length : 'OK';
    },
    next: () =>
      name === 'FLUSHDB' && keys.length > 0 ? { words: ['UNLINK', ...keys.map(textOf)], reply: () => 'OK' } : null,
  };
}
