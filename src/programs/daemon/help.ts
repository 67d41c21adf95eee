import { REMOVED_SETTING, type Setting } from '../../base';
import type { Daemon } from './daemon';

const NAME_COLUMNS = 38;
/** As many words as fit beside the names in a line of 120 characters. */
const LINE = /\S.{0,79}(?= |$)|\S+/g;

/** The text of `--help`, which lists each setting that has an effect. */
export function helpText({ name, description, settings, ignoredSettings = [] }: Daemon): string {
  const working = Object.entries<Setting<unknown>>(settings.table).filter(
    ([each, setting]) => setting !== REMOVED_SETTING && !ignoredSettings.includes(each),
  );
  const list = (isTls: boolean): string => settingsHelp(working.filter(([each]) => each.startsWith('tls-') === isTls));
  return `Usage: ${name} [/path/to/${name}.conf] [--name value ...] [-]
       ${name} - (reads the configuration from standard input)
       ${name} -v or --version
       ${name} -h or --help

${description}

Settings with their defaults, in the file as "name value", here as "--name value":
${list(false)}
Settings of TLS:
${list(true)}
docs/reference/settings.md has the allowed values, and the settings that are accepted but have no effect.
`;
}

export function settingsHelp(settings: readonly [string, Setting<unknown>][]): string {
  return settings.map(entry).join('');
}

/** The default as a configuration file has it, such as `64mb`. */
export function defaultText(setting: Setting<unknown>): string {
  const lines = setting.lines(setting.initial, setting.initial);
  return lines.map(({ words }) => words.replace(/^"(\S+)"$/, '$1')).join(' ') || '""';
}

function entry([name, setting]: [string, Setting<unknown>]): string {
  const { does, takes = '' } = setting.traits;
  const text = /^(one|any) of /.test(takes) ? `${does} Takes ${takes}.` : does;
  const newLine = `\n${' '.repeat(NAME_COLUMNS)}`;
  const usage = `  ${name} ${defaultText(setting)}`;
  const start = usage.length + 2 > NAME_COLUMNS ? usage + newLine : usage.padEnd(NAME_COLUMNS);
  return `${start}${text.match(LINE)!.join(newLine)}\n`;
}
