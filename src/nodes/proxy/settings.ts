/**
 * The settings of the proxy. Their rows are in parts/settings, except those for fixed groups.
 *
 * The servers come from the config servers (`config-servers`), which push each change of the view. For tests, benches
 * and clusters that never change, `group` lines can name them instead: `group 1 10.0.0.1:6379 10.0.0.2:6379` is group
 * 1 with its master and a replica. The slots are spread evenly over the groups in the order of the lines.
 */
import {
  listItems,
  ofSetup,
  ofSupervisor,
  Refusal,
  Settings,
  type ScopedTable,
  type Setting,
  type Traits,
} from '../../base';
import { addressOf } from '../../net';
import { ClusterView, spread, type GroupParts } from '../../slots';
import { PROXY_ROWS } from '../../parts/settings';
import { checkAddresses, guardConfigServers } from '../../parts/views';
import { databaseModeSetting } from './routing/fixed-modes';

/** A group of the static view: its number, and its members as `host:port`, the master first. */
export interface StaticGroup {
  readonly id: number;
  readonly members: readonly string[];
}

export const PROXY_SETTINGS = {
  ...PROXY_ROWS,
  group: ofSupervisor(
    staticGroups({
      immutable: true,
      does: 'Instead of `config-servers`, a fixed group: its number, then host:port of its master and replicas. May be repeated.',
    }),
  ),
  'database-mode': ofSetup(
    databaseModeSetting({
      immutable: true,
      does: 'With `group`: a database, its mode (spread, split or whole), and for whole its group, by default the first. May be repeated.',
    }),
  ),
} satisfies ScopedTable;

export type ProxySettings = Settings<typeof PROXY_SETTINGS>;

/** Returns the settings of a proxy with their defaults. */
export function proxySettings(): ProxySettings {
  const settings = guardConfigServers(new Settings(PROXY_SETTINGS));
  // An application could otherwise make the proxy send the passwords of the cluster to a server of its own.
  settings.judgeTogether(['config-servers'], (proposed) =>
    proposed['config-password-file'] === '' && proposed['server-password-file'] === ''
      ? () => undefined
      : 'a proxy that has the passwords of the cluster from files gets other config servers only by a restart',
  );
  return settings;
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
      const items = listItems(given);
      const wrong = checkAddresses(items.filter((word) => !/^\d{1,4}$/.test(word)));
      if (wrong !== null) return new Refusal(`after the number of a group, each ${wrong}`);
      for (const word of items) {
        const last = groups.at(-1);
        if (/^\d{1,4}$/.test(word)) groups.push({ id: Number(word), members: [] });
        else if (last !== undefined) last.members.push(word);
        else return new Refusal('argument must be the number of a group and then host:port of its members');
      }
      if (groups.some(({ members }) => members.length === 0)) return new Refusal('a group needs a master');
      return repeated ? [...before, ...groups] : groups;
    },
    format,
    lines: (groups) => groups.map((group) => ({ words: line(group), forced: true })),
  };
}
