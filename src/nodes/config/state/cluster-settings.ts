/**
 * The settings of the cluster, which operators change with `cachectl settings set`: one table with default, limits and
 * description.
 *
 * The type, the checks and the table in docs/reference/settings.md are derived from it. A new setting is one more entry here,
 * with a level that is not released yet.
 *
 * Each config server must get the same state from one log, whatever its version. So a state begins with the `former` values,
 * and the command that raises its level brings today's defaults.
 */
import { CacheError, ENDLESS_MINUTES } from '../../../base';

interface ClusterSetting {
  /** The first level whose config servers all know it; see levels.ts. An older one would refuse it, and keep another state. */
  readonly level: number;
  readonly initial: number;
  /** The value that a state begins with, if that is not the default. */
  readonly former?: number;
  readonly least: number;
  readonly most: number;
  readonly does: string;
}

export const CLUSTER_SETTINGS = {
  'down-after-ms': {
    level: 0,
    initial: 3000,
    former: 1000,
    least: 300,
    most: 600_000,
    does: 'Silence in milliseconds after which a config server considers a server down.',
  },
  'lease-ms': {
    level: 0,
    initial: 800,
    least: 100,
    most: 480_000,
    does: 'How long a lease lasts, in milliseconds from the sending of its renewal; at most 0.8 × `down-after-ms`.',
  },
  'busy-limit-ms': {
    level: 1,
    initial: 30_000,
    least: 0,
    most: 3_600_000,
    does: 'Milliseconds for which one command may keep a cache-server from answering before it is considered down.',
  },
  'unwritable-after-ms': {
    level: 1,
    initial: 5000,
    least: 0,
    most: 3_600_000,
    does: 'Milliseconds after which a master that answers but cannot write is replaced by a healthy replica; 0: never.',
  },
  'lag-limit-bytes': {
    level: 0,
    initial: 0,
    least: 0,
    most: Number.MAX_SAFE_INTEGER,
    does: 'A replica that is known to lack more bytes than this is not promoted automatically; 0: no limit.',
  },
  'failover-wait-ms': {
    level: 2,
    initial: 0,
    least: 0,
    most: 86_400_000,
    does: 'Milliseconds after which a group stops waiting for members with newer data, and goes on with older data, unless its `write-quorum` is 1 or more; 0: never.',
  },
  'failover-interval-ms': {
    level: 0,
    initial: 60_000,
    least: 0,
    most: 86_400_000,
    does: 'Milliseconds between automatic failovers of one group, unless the process of the new master is gone.',
  },
  'failovers-at-once-percent': {
    level: 0,
    initial: 50,
    least: 1,
    most: 100,
    does: 'Percentage of the groups that may fail over at the same time.',
  },
  'switch-timeout-ms': {
    level: 0,
    initial: 2000,
    least: 10,
    most: 60_000,
    does: 'Milliseconds after which a planned switch is given up; commands are held back for as long.',
  },
  'moves-at-once': {
    level: 0,
    initial: 4,
    least: 1,
    most: 64,
    does: 'How many batches of slots may be copied at the same time.',
  },
  'move-batch-slots': {
    level: 0,
    initial: 64,
    least: 1,
    most: 1024,
    does: 'The most slots that move together.',
  },
  'move-batch-mb': {
    level: 0,
    initial: 256,
    least: 1,
    most: 1_048_576,
    does: 'The most megabytes that move together, unless one slot has more.',
  },
  'move-hold-ms': {
    level: 0,
    initial: 200,
    least: 10,
    most: 5000,
    does: 'Milliseconds after which a hand-over is put off at first; commands for its slots are held back for as long.',
  },
  'move-may-evict': {
    level: 1,
    initial: 0,
    former: 1,
    least: 0,
    most: 1,
    does: '1: slots also move to a group that must evict keys to take them.',
  },
  'move-latency-percent': {
    level: 0,
    initial: 150,
    least: 101,
    most: 10_000,
    does: 'A move slows down if the latency of a busy master exceeds this percentage of what it was before.',
  },
  'move-pending-mb': {
    level: 0,
    initial: 256,
    least: 1,
    most: 65_536,
    does: 'Megabytes of changes that may wait at the source of a move. Above that, the batch is halved.',
  },
  'restore-placement': {
    level: 4,
    initial: 1,
    former: 0,
    least: 0,
    most: 1,
    does: '1: after an absence, the machines of `slotcache node` move copies back to separate zones, and spread the masters by planned switches.',
  },
  'backup-every': {
    level: 4,
    initial: 0,
    least: 0,
    most: ENDLESS_MINUTES,
    does: 'The time between two backups of `slotcache node`, as in `6h`, `1d` or `never`. JSON has it in minutes. 0: as the flags of the machines say.',
  },
  'backup-keep': {
    level: 4,
    initial: 0,
    least: 0,
    most: ENDLESS_MINUTES,
    does: 'How long `slotcache node` keeps a backup, as in `30d` or `forever`. JSON has it in minutes. 0: as the flags of the machines say.',
  },
  'backup-keep-last': {
    level: 4,
    initial: 3,
    least: 1,
    most: 100_000,
    does: 'So many of the newest backups of `slotcache node` always stay, even on a full disk.',
  },
} as const satisfies Record<string, ClusterSetting>;

const REMOVED = { initial: 1, former: 0, least: 0, most: 1, does: '' };

/** The state also has three settings that nothing reads here. Stored logs set them, and 0.6.0 has them in its state. */
export const STORED_SETTINGS = {
  ...CLUSTER_SETTINGS,
  'strict-slots': { ...REMOVED, level: 1 },
  'strict-scripts': { ...REMOVED, level: 1 },
  'strict-subscribers': { ...REMOVED, level: 3 },
} satisfies Record<string, ClusterSetting>;

export type ClusterSettingName = keyof typeof STORED_SETTINGS;
export type ClusterSettings = { readonly [Name in ClusterSettingName]: number };

const ROWS = Object.entries<ClusterSetting>(STORED_SETTINGS);

export const CLUSTER_SETTING_NAMES = Object.keys(STORED_SETTINGS) as ClusterSettingName[];

export const DEFAULT_CLUSTER_SETTINGS = Object.fromEntries(
  ROWS.map(([name, { initial }]) => [name, initial]),
) as ClusterSettings;

/** The values that a state begins with. */
export const FORMER_CLUSTER_SETTINGS = Object.fromEntries(
  ROWS.map(([name, { former, initial }]) => [name, former ?? initial]),
) as ClusterSettings;

/** The defaults that differ from those values, except for the settings that `chosen` has. */
export function renewedDefaults(chosen: Partial<ClusterSettings> = {}): Partial<ClusterSettings> {
  const renewed = ROWS.filter(([name, { former }]) => former !== undefined && !Object.hasOwn(chosen, name));
  return Object.fromEntries(renewed.map(([name, { initial }]) => [name, initial]));
}

export function isRemovedSetting(name: string): boolean {
  return Object.hasOwn(STORED_SETTINGS, name) && !Object.hasOwn(CLUSTER_SETTINGS, name);
}

/** As a share of `down-after-ms`: a lease must have lapsed before a replica is promoted. */
const LEASE_SHARE_MAX = 0.8;

/**
 * The settings with one of them changed. `lease-ms` follows `down-after-ms`: if it was as long as allowed, it stays so.
 * @throws CacheError BAD_VIEW: there is no such setting, or the value is out of range
 */
export function withSetting(settings: ClusterSettings, name: ClusterSettingName, value: number): ClusterSettings {
  if (!Object.hasOwn(STORED_SETTINGS, name)) throw new CacheError('BAD_VIEW', `there is no setting '${String(name)}'`);
  const { least, most } = STORED_SETTINGS[name];
  if (!Number.isSafeInteger(value) || value < least || value > most) {
    throw new CacheError('BAD_VIEW', `${name} is ${least} to ${most}`);
  }
  const leaseMsMax = longestLeaseMs(name === 'down-after-ms' ? value : settings['down-after-ms']);
  if (name === 'lease-ms' && value > leaseMsMax) {
    throw new CacheError('BAD_VIEW', `lease-ms is at most 0.8 times down-after-ms, ${leaseMsMax}`);
  }
  if (name !== 'down-after-ms') return { ...settings, [name]: value };
  const wasLongest = settings['lease-ms'] === longestLeaseMs(settings['down-after-ms']);
  const leaseMs = wasLongest ? leaseMsMax : Math.min(settings['lease-ms'], leaseMsMax);
  return { ...settings, 'down-after-ms': value, 'lease-ms': leaseMs };
}

/** Changes several settings. `lease-ms` comes last, because its limit depends on another. @throws CacheError BAD_VIEW */
export function withSettings(settings: ClusterSettings, changes: Partial<ClusterSettings>): ClusterSettings {
  const { 'lease-ms': leaseMs, ...others } = changes;
  const changed = Object.entries(others).reduce(
    (each, [name, value]) => withSetting(each, name as ClusterSettingName, value),
    settings,
  );
  return leaseMs === undefined ? changed : withSetting(changed, 'lease-ms', leaseMs);
}

/** Older config servers do not know these. */
export function isMoveSetting(name: string): boolean {
  return Object.hasOwn(CLUSTER_SETTINGS, name) && name.startsWith('move');
}

function longestLeaseMs(downAfterMs: number): number {
  return Math.floor(LEASE_SHARE_MAX * downAfterMs);
}
