/**
 * Reads configuration files from the disk, for `loadSettings`.
 *
 * The pattern of an `include` may have wildcards in every part of the path. As in a shell and in Redis, the files are
 * taken in alphabetical order, and a wildcard does not match a dot at the beginning of a name.
 */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { globMatch, isGlob } from '../glob';
import type { SettingsReader } from './file';
import { decodeText } from '../text-encoding';

export const settingsFromDisk: SettingsReader = {
  readFile: (path) => decodeText(readFileSync(path)),
  readStdin: () => decodeText(readFileSync(0)),
  list: filesMatching,
};

/**
 * Paths of the files that match a pattern, sorted. Directories that cannot be read have none. A path without wildcards
 * matches itself if the file exists.
 */
function filesMatching(pattern: string): string[] {
  const isAbsolute = pattern.startsWith('/');
  let found = [isAbsolute ? '/' : ''];
  for (const part of pattern.split('/').filter((name) => name !== '')) {
    found = found.flatMap((folder) => namesMatching(folder, part).map((name) => `${folder}${name}/`));
  }
  return found.map((path) => path.slice(0, -1)).filter(isFile);
}

function namesMatching(folder: string, part: string): string[] {
  const pattern = Buffer.from(part);
  if (!isGlob(pattern)) return [part];
  return namesIn(folder === '' ? '.' : folder)
    .filter((name) => !name.startsWith('.') || part.startsWith('.'))
    .filter((name) => {
      const text = Buffer.from(name);
      return globMatch(pattern, 0, pattern.length, text, 0, text.length, false);
    })
    .sort();
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}

function isFile(path: string): boolean {
  try {
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
