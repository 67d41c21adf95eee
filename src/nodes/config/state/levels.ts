/**
 * The level of a cluster says which commands may enter its log.
 *
 * A config server stops at a command that it does not know, and gets another state if it ignores a field. So the level
 * in the state is raised only when all config servers know it (peers/level-keeper.ts), and they can be upgraded in any
 * order. slots/capabilities.ts says what each level brings.
 */
import { CacheError } from '../../../base';
import { CAPABILITY_LEVELS, plainRule } from '../../../slots';
import { isDatabaseCommand } from '../databases/records';
import { isFormingCommand } from '../forming/records';
import { DEFAULT_CLUSTER_SETTINGS, type ClusterSettingName, type ClusterSettings } from './cluster-settings';
import type { ConfigCommand } from './records';
import type { StateParts } from './state-parts';

/** The highest level that this version knows. */
export const LEVEL = 4;

/**
 * The author of the event that names a new cluster. It marks the cluster as one that gets the new defaults with its
 * level. An event is used because older config servers keep it too, so the mark survives any change of leader.
 */
export const FOUNDERS = 'the founders';

const COMMAND_LEVELS: Partial<Record<ConfigCommand['does'], number>> = {
  'confirm-members': 1,
  'set-common': 1,
  recover: 1,
  'note-member': CAPABILITY_LEVELS['in-sync'],
  'set-machine': CAPABILITY_LEVELS.machines,
  'mark-restore': CAPABILITY_LEVELS.restores,
  'set-proxy-setting': CAPABILITY_LEVELS.machines,
};
const SETTING_LEVELS = new Map<ClusterSettingName, number>([
  ['busy-limit-ms', 1],
  ['unwritable-after-ms', 1],
  ['strict-slots', 1],
  ['strict-scripts', 1],
  ['move-may-evict', 1],
  ['failover-wait-ms', CAPABILITY_LEVELS['in-sync']],
  ['strict-subscribers', CAPABILITY_LEVELS.machines],
  ['backup-every', CAPABILITY_LEVELS['backup-settings']],
  ['backup-keep', CAPABILITY_LEVELS['backup-settings']],
  ['backup-keep-last', CAPABILITY_LEVELS['backup-settings']],
]);

const DUAL_WRITE_FIELDS = ['kind', 'masterName', 'seeds', 'feed', 'skipsUnknownKeys', 'access'] as const;

/** Whether a dual write has fields without which an older node would do wrong. */
export function needsNewNodes(dualWrite: Partial<Record<(typeof DUAL_WRITE_FIELDS)[number], unknown>> | null): boolean {
  return DUAL_WRITE_FIELDS.some((name) => dualWrite?.[name] !== undefined);
}

/** The level that a cluster needs for this command. */
export function levelOf(command: ConfigCommand): number {
  if (isDatabaseCommand(command) || isFormingCommand(command)) return 1;
  if (command.does === 'set-dual-write') return needsNewNodes(command.after) || command.after?.checksName ? 1 : 0;
  if (command.does === 'set-slot-rules') return command.rules.some((rule) => rule !== plainRule(rule)) ? 1 : 0;
  return (command.does === 'set' ? SETTING_LEVELS.get(command.name) : COMMAND_LEVELS[command.does]) ?? 0;
}

/** @throws CacheError BAD_MESSAGE if this version does not know the level */
export function knownLevel(level: number): number {
  if (level <= LEVEL) return level;
  const message = `the cluster has the level ${level}, and this version knows ${LEVEL}; upgrade this config server`;
  throw new CacheError('BAD_MESSAGE', message);
}

/** The settings with other defaults. A value that an operator has set stays, even if it is the former default. */
export function withDefaults({ events, settings }: StateParts, defaults: Partial<ClusterSettings>): ClusterSettings {
  const isUntouched = (name: ClusterSettingName): boolean =>
    settings[name] === DEFAULT_CLUSTER_SETTINGS[name] && !events.some(({ text }) => text.startsWith(`SET ${name} `));
  const changed = Object.entries(defaults).filter(([name]) => isUntouched(name as ClusterSettingName));
  return { ...settings, ...Object.fromEntries(changed) };
}
