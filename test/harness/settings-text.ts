import { loadSettings, parseCommandLine, type Settings, type SettingsTable } from '../../src/base';
import type { LoadOptions, SettingsReader } from '../../src/base/settings/file';

/** Applies a text in the format of redis.conf, as a daemon does that gets it on its standard input. */
export function loadSettingsText<Table extends SettingsTable>(
  settings: Settings<Table>,
  text: string,
  reader: SettingsReader,
  options?: LoadOptions,
): void {
  loadSettings(settings, parseCommandLine(['-']), { ...reader, readStdin: () => text }, options);
}
