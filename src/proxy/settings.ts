/**
 * The settings of the proxy. A setting that Redis has too has Redis' name, default and bounds.
 *
 * The servers come from the config servers (`config-servers`), which push each change of the view. For tests, benches
 * and clusters that never change, `group` lines can name them instead: `group 1 10.0.0.1:6379 10.0.0.2:6379` is group
 * 1 with its master and a replica. The slots are spread evenly over the groups in the order of the lines.
 */
import { ACCESS_SETTINGS } from '../acl';
import {
  daemonSettings,
  integer,
  memory,
  Refusal,
  Settings,
  text,
  words,
  yesNo,
  type Setting,
  type Traits,
} from '../base';
import { addressOf, clientSettings, listenerSettings } from '../net';
import { ClusterView, SlotRules, spread, type GroupParts } from '../slots';
import { followerSettings, guardConfigServers, isAddress, serverAccessSettings } from '../views';
import { FEATURE_SETTINGS } from './settings-features';

const MEBIBYTE = 1024 * 1024;

/** A group of the static view: its number, and its members as `host:port`, the master first. */
export interface StaticGroup {
  readonly id: number;
  readonly members: readonly string[];
}

export const PROXY_SETTINGS = {
  ...listenerSettings(6380),
  ...clientSettings(),
  ...ACCESS_SETTINGS,
  ...FEATURE_SETTINGS,
  // With 511, a storm of connections loses SYN packets, which are repeated only after a second.
  'tcp-backlog': integer(4096, { immutable: true, does: 'How many connections may wait to be accepted.' }),
  'accept-rate-max': integer(0, { does: 'New clients per second; further ones wait. 0 for no limit.' }),
  'subscriber-output-limit': memory(32 * MEBIBYTE, {
    min: MEBIBYTE,
    does: 'As `client-output-limit`, for subscribers and monitors.',
  }),
  'client-output-limit': memory(256 * MEBIBYTE, {
    min: MEBIBYTE,
    does: 'Bytes of replies that may wait for a client before it is closed.',
  }),
  databases: integer(16, {
    min: 1,
    immutable: true,
    does: 'Number of databases of each server. A server with fewer is not used.',
  }),
  ...followerSettings(),
  announce: text('', {
    check: (address) => (address === '' || isAddress(address) ? null : 'argument must be host:port'),
    does: 'The host:port by which the config servers know this proxy; empty for the local address of the connection and `port`.',
  }),
  group: staticGroups({
    immutable: true,
    does: 'A group of servers that never changes: its number, then host:port of its master and replicas.',
  }),
  zone: text('', { does: 'The zone of this proxy.' }),
  ...serverAccessSettings(),
  'server-timeout': integer(5000, {
    does: 'Milliseconds of silence after which a server that owes replies is given up; 0 for never.',
  }),
  'in-flight-max': integer(20_000, {
    min: 1,
    does: 'How many replies one server connection may owe before further commands for it wait, and then are refused.',
  }),
  'breaker-timeout': integer(250, {
    does: 'Milliseconds of silence after which new commands for a server wait in the proxy; 0 for never.',
  }),
  'pinned-max': integer(1000, { min: 1, does: 'Connections to one server for clients that block or watch keys.' }),
  'slot-rules': words([], {
    immutable: true,
    check: SlotRules.check,
    does: 'With `group`: prefixes whose keys stay together, such as `bull:*:`.',
  }),
  'hold-timeout': integer(5000, {
    min: 1,
    does: 'Milliseconds that a command waits for a server that is not ready for commands, before it is refused.',
  }),
  'hold-bytes': memory(64 * MEBIBYTE, {
    does: 'Bytes of commands of all clients that may wait for servers; further ones are refused.',
  }),
  'hold-when-broken': yesNo(true, {
    does: 'Whether commands for an unreachable server wait for a new view. Applies only with `config-servers`.',
  }),
  ...daemonSettings(),
  dir: text('.', { immutable: true, does: 'Directory that files are relative to.' }),
};

export type ProxySettings = Settings<typeof PROXY_SETTINGS>;

/** Returns the settings of a proxy with their defaults. */
export function proxySettings(): ProxySettings {
  return guardConfigServers(new Settings(PROXY_SETTINGS));
}

/** Returns the view that the `group` lines describe; null if there are none. @throws CacheError BAD_VIEW */
export function staticView(
  groups: readonly StaticGroup[],
  zone: string,
  rules: readonly string[] = [],
): ClusterView | null {
  if (groups.length === 0) return null;
  const parts = groups.map(({ id, members }): GroupParts => ({
    id,
    epoch: 1,
    members: members.map((address, i) => ({
      ...addressOf(address),
      zone,
      role: i === 0 ? ('master' as const) : ('replica' as const),
    })),
  }));
  return new ClusterView({ version: 1, rules, groups: parts, slots: spread(groups.map(({ id }) => id)) });
}

/**
 * Parses `group` lines, which add up. A line has one or more groups: each number begins a group, and addresses
 * follow.
 */
function staticGroups(traits: Traits): Setting<readonly StaticGroup[]> {
  const line = ({ id, members }: StaticGroup): string => `${id} ${members.join(' ')}`;
  const format = (groups: readonly StaticGroup[]): string => groups.map(line).join(' ');
  return {
    initial: [],
    traits,
    takesWords: true,
    parse: (given, before, repeated) => {
      const groups: { id: number; members: string[] }[] = [];
      for (const word of given.flatMap((text) => text.split(' ').filter((part) => part !== ''))) {
        const last = groups.at(-1);
        if (/^\d{1,4}$/.test(word)) groups.push({ id: Number(word), members: [] });
        else if (last !== undefined && isAddress(word)) last.members.push(word);
        else return new Refusal('argument must be the number of a group and then host:port of its members');
      }
      if (groups.some(({ members }) => members.length === 0)) return new Refusal('a group needs a master');
      return repeated ? [...before, ...groups] : groups;
    },
    format,
    lines: (groups) => groups.map((group) => ({ words: line(group), forced: true })),
  };
}
