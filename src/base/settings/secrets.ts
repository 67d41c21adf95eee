/**
 * Secrets from files. Each secret setting `X` of a daemon has a setting `X-file`, so that a password stands neither in
 * the list of processes nor in the configuration file.
 *
 * The files are read when the settings are loaded. `X-file` is immutable, because otherwise a client could read any file
 * through CONFIG SET and CONFIG GET. A file that does not clearly hold one secret is an error, and never "no password".
 */
import { resolve } from 'node:path';
import { CacheError, systemReason } from '../errors';
import { decodeText, UNKNOWN_CHARACTER } from '../text-encoding';
import { text, type Setting } from './kinds';
import { readSettingsBytes } from './reader';
import { ofSetup, ofSupervisor, type Scoped } from './scopes';

const FILE_BYTES_MAX = 16 * 1024;

export interface Secret extends Scoped<Setting<string>> {
  readonly isSecret: true;
  /** For the description of `X-file`, if its user reads that file again. */
  readonly timeOfReading?: string;
}

type Table = Readonly<Record<string, Setting<unknown>>>;

export type SecretFiles<Given> = {
  readonly [Name in keyof Given & string as Given[Name] extends Secret ? `${Name}-file` : never]: Scoped<
    Setting<string>
  >;
};

/** A password, a token, or a URL that includes one. It is empty by default, and neither logs nor CONFIG GET show it. */
export function secret(traits: Parameters<typeof text>[1]): Secret {
  return { ...ofSetup(text('', { ...traits, sensitive: true })), isSecret: true };
}

/** Adds `X-file` after each secret `X`. */
export function withSecretFiles<Given extends Table>(table: Given): Given & SecretFiles<Given> {
  const all: Record<string, Setting<unknown>> = {};
  for (const [name, setting] of Object.entries(table)) {
    all[name] = setting;
    if (!('isSecret' in setting)) continue;
    const file = text('', {
      immutable: true,
      newerNames: (setting.traits.newerNames ?? []).map((newer) => `${newer}-file`),
      does: `File, relative to \`dir\`, from which \`${name}\` is read ${(setting as Secret).timeOfReading ?? 'at the start'}.`,
    });
    all[`${name}-file`] = setting.isOfSupervisor === true ? ofSupervisor(file) : ofSetup(file);
  }
  return all as Given & SecretFiles<Given>;
}

/** The secrets for which a file is set, each with the absolute path of that file. */
export function secretFilesOf(table: Table, values: Readonly<Record<string, unknown>>): Map<string, string> {
  const { dir = '.', ...paths } = values as Readonly<Record<string, string>>;
  const names = Object.keys(table).filter((name) => 'isSecret' in table[name] && paths[`${name}-file`]);
  return new Map(names.map((name) => [name, resolve(dir, paths[`${name}-file`])]));
}

/**
 * Returns the one line of a file, without its line end.
 * @param option the setting or flag that names the file, for errors
 * @throws CacheError BAD_SETTING, whose message has nothing of the content
 */
export function readSecretFile(path: string, option = 'the file'): string {
  const fault = (reason: string): CacheError => new CacheError('BAD_SETTING', `${option} '${path}' ${reason}`);
  let content;
  try {
    content = decodeText(readSettingsBytes(path, FILE_BYTES_MAX));
  } catch (error) {
    if (error instanceof RangeError) throw fault(`has more than ${FILE_BYTES_MAX} bytes`);
    throw fault(`cannot be read: ${systemReason(error)}`);
  }
  if (content.includes(UNKNOWN_CHARACTER) || /[^\P{Cc}\t\r\n]/u.test(content))
    throw fault('is not plain text: save it as UTF-8, or encode random bytes as hex');
  const lines = content.split(/[\r\n]/).filter((line) => line.trim() !== '');
  if (lines.length === 0) throw fault('is empty');
  if (lines.length > 1) throw fault('has several lines: it must have only the secret');
  // Nobody can tell whether clients will send these characters too.
  if (/^[\s\p{Cf}]|[\s\p{Cf}]$/u.test(lines[0]))
    throw fault('has blanks or invisible characters around the secret: remove them');
  return lines[0];
}
