/**
 * `slotcache trace`: puts the lines of the source into a stack trace. scripts/build-lines.ts writes the table that it reads.
 */
import { readFileSync } from 'node:fs';
import { SourceMap, type SourceMapping, type SourceMapPayload } from 'node:module';
import { brotliDecompressSync } from 'node:zlib';
import { packagePath, VERSION } from '../../base';
import { EXIT, Failure } from './failure';

/** The first part is the path up to the folder `dist`. In a log of JSON, its backslashes are doubled. The bounds keep a long word from taking quadratic time. */
const PLACE = /(?<![^\s("'])[^\s("']*?\bdist[\\/]{1,8}([\w\\/-]{1,100})\.c?js:(\d+):(\d+)/g;

export function withSourceLines(text: string): string {
  const packed = readFileSync(packagePath('dist/lines.br'));
  const table = JSON.parse(String(brotliDecompressSync(packed))) as Record<string, SourceMapPayload>;
  const maps = new Map<string, SourceMap>();
  let count = 0;
  const result = text.replace(PLACE, (place, path: string, line: string, column: string) => {
    const name = path.replace(/\\+/g, '/');
    // The application may have a file with the name of an entry point. The name of a chunk has a hash of its code.
    if (!Object.hasOwn(table, name) || !/slotcache|-[A-Z\d]{8}\./.test(place)) return place;
    const map = maps.getOrInsertComputed(name, () => new SourceMap(table[name]));
    const entry: Partial<SourceMapping> = map.findEntry(Number(line) - 1, Number(column) - 1);
    if (!entry.originalSource) return place;
    count++;
    return `${entry.originalSource}:${entry.originalLine! + 1}`;
  });
  if (count === 0)
    throw new Failure(
      EXIT.refused,
      `the text names no file of slotcache ${VERSION}; use the version that has printed it`,
    );
  return result;
}
