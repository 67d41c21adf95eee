/**
 * The settings of the data node. Their rows are in parts/settings, except the one that needs the catalogue of commands.
 */
import { ofSetup, Settings, type ScopedTable } from '../../../base';
import { SERVER_ROWS } from '../../../parts/settings';
import { guardConfigServers } from '../../../parts/views';
import { renameCommandSetting } from './renamed-commands';

export { SERVER_DIRECTIVES } from './directives';

/** Every setting of the data node, by name. */
export const SERVER_SETTINGS = {
  ...SERVER_ROWS,
  'rename-command': ofSetup(renameCommandSetting),
} satisfies ScopedTable;

export type ServerSettings = Settings<typeof SERVER_SETTINGS>;

/** Settings of a data node, all at their defaults. */
export function serverSettings(): ServerSettings {
  return guardConfigServers(new Settings(SERVER_SETTINGS));
}
