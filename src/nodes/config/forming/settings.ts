/**
 * The settings of a config server that describe a new cluster. They have no effect on a cluster that has a shape and slots.
 */
import { CacheError, commaList, integer, ofSupervisor, shownWord, yesNo, type Settings } from '../../../base';
import { DATABASE_MODES, DATABASES_WITH_MODE_MAX, GROUP_MEMBERS_MAX, GROUPS_MAX } from '../../../slots';
import { DEFAULT_CLUSTER_SETTINGS, withSettings } from '../state/cluster-settings';
import { refuse } from '../state/state-parts';
import type { InitialCluster } from './records';

export const FORMING_SETTINGS = {
  groups: ofSupervisor(
    integer(0, {
      max: GROUPS_MAX,
      immutable: true,
      does: 'A new cluster spreads its slots when the groups 1 to this have their nodes; 0 leaves that to the operator.',
    }),
  ),
  replicas: ofSupervisor(
    integer(-1, {
      min: -1,
      max: GROUP_MEMBERS_MAX - 1,
      immutable: true,
      does: 'Replicas of each group that a new cluster waits for, and the most that may join; -1 for any number.',
    }),
  ),
  'database-modes': commaList([], {
    immutable: true,
    check: (items) => faultOf(() => parseModes(items)),
    does: 'Modes that the databases have when a cluster forms by itself, such as `0=whole,1=split`.',
  }),
  'cluster-clients': ofSupervisor(
    yesNo(false, {
      immutable: true,
      does: 'A new cluster hashes keys as Redis Cluster does, so that clients of that can go straight to the data nodes. The same on all founders.',
    }),
  ),
  'cluster-settings': commaList([], {
    immutable: true,
    check: (items) => faultOf(() => parseClusterSettings(items)),
    does: 'Settings that a cluster has when it forms by itself, such as `down-after-ms=2000,moves-at-once=2`.',
  }),
} as const;

/** @throws CacheError BAD_SETTING if a setting would have no effect */
export function initialCluster(values: Settings<typeof FORMING_SETTINGS>['values']): InitialCluster {
  const { groups, replicas, 'database-modes': modes, 'cluster-settings': settings } = values;
  if (groups === 0 && (replicas >= 0 || modes.length + settings.length > 0))
    throw new CacheError(
      'BAD_SETTING',
      "'replicas', 'database-modes' and 'cluster-settings' need the setting 'groups'",
    );
  return {
    shape: groups === 0 ? null : { groups, replicas: replicas < 0 ? null : replicas },
    modes: parseModes(modes),
    settings: parseClusterSettings(settings),
  };
}

function parseModes(items: readonly string[]): InitialCluster['modes'] {
  const modes = items.map((item) => {
    const [, number, word] = /^(\d+)=(\w+)$/.exec(item) ?? [];
    const mode = DATABASE_MODES.find((each) => each === word);
    if (mode === undefined) refuse(`argument must be database=${DATABASE_MODES.join('|')}, not ${shownWord(item)}`);
    if (Number(number) >= DATABASES_WITH_MODE_MAX)
      refuse(`only the databases 0 to ${DATABASES_WITH_MODE_MAX - 1} can have a mode`);
    return { database: Number(number), mode };
  });
  if (new Set(modes.map(({ database }) => database)).size < modes.length) refuse('a database is named twice');
  return modes;
}

function parseClusterSettings(items: readonly string[]): InitialCluster['settings'] {
  const entries = items.map((item) => {
    const match = /^([a-z-]{1,64})=(\d+)$/.exec(item) ?? refuse(`argument must be name=number, not ${shownWord(item)}`);
    return [match[1], Number(match[2])] as const;
  });
  const settings = Object.fromEntries(entries);
  withSettings(DEFAULT_CLUSTER_SETTINGS, settings);
  return settings;
}

function faultOf(parse: () => unknown): string | null {
  try {
    parse();
    return null;
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return error.message;
  }
}
