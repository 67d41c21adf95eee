/**
 * The level of a cluster says which commands may enter its log.
 *
 * A config server stops at a command that it does not know, and gets another state if it ignores a field. So the level
 * in the state is raised only when all config servers know it (peers/level-keeper.ts), and they can be upgraded in any
 * order. slots/capabilities.ts says what each level brings.
 */
import { CacheError } from '../../../base';
import { DATABASE_COMMAND_LEVELS } from '../databases/records';
import { FORMING_COMMAND_LEVELS } from '../forming/records';
import { MOVE_COMMAND_LEVELS } from '../moves/records';
import {
  FORMER_CLUSTER_SETTINGS,
  STORED_SETTINGS,
  type ClusterSettingName,
  type ClusterSettings,
} from './cluster-settings';
import type { ConfigCommand } from './records';
import type { StateParts } from './state-parts';

/** The highest level that this version knows. */
export const LEVEL = 5;

/**
 * The author of the event that names a new cluster. It marks the cluster as one whose level may rise at once.
 * An event is used because older config servers keep it too, so the mark survives any change of leader.
 */
export const FOUNDERS = 'the founders';

/**
 * The commands that this version can apply, each with the first level whose config servers all know it. The compiler finds
 * a missing one. A new command needs a level that is not released yet.
 */
export const COMMAND_LEVELS: Readonly<Record<ConfigCommand['does'], number>> = {
  'create-group': 0,
  'delete-group': 0,
  'add-member': 0,
  'remove-member': 0,
  'identify-member': 0,
  'raise-level': 0,
  'note-stream': 0,
  'assign-slots': 0,
  'spread-slots': 0,
  'register-proxy': 0,
  'deregister-proxy': 0,
  'begin-failover': 0,
  'end-failover': 0,
  'abandon-failover': 0,
  'pause-failover': 0,
  'resume-failover': 0,
  set: 0,
  'set-slot-rules': 0,
  'set-user': 0,
  'set-dual-write': 0,
  'register-worker': 0,
  'name-cluster': 0,
  'add-config': 0,
  'remove-config': 0,
  'confirm-members': 1,
  recover: 1,
  'set-common': 1,
  'note-member': 2,
  'set-proxy-setting': 3,
  'set-machine': 3,
  'mark-restore': 3,
  'reserve-stop': 4,
  'rename-hosts': 4,
  'note-confirmers': 5,
  'note-deletion': 5,
  ...MOVE_COMMAND_LEVELS,
  ...DATABASE_COMMAND_LEVELS,
  ...FORMING_COMMAND_LEVELS,
};

/** The level that a cluster needs for this command. */
export function levelOf(command: ConfigCommand): number {
  // An unknown setting is refused when it is applied.
  if (command.does === 'set' && Object.hasOwn(STORED_SETTINGS, command.name))
    return STORED_SETTINGS[command.name].level;
  return COMMAND_LEVELS[command.does];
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
    settings[name] === FORMER_CLUSTER_SETTINGS[name] && !events.some(({ text }) => text.startsWith(`SET ${name} `));
  const changed = Object.entries(defaults).filter(([name]) => isUntouched(name as ClusterSettingName));
  return { ...settings, ...Object.fromEntries(changed) };
}
