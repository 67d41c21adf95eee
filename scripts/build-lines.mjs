/**
 * Packs the source maps of one format into one file, for `slotcache trace`. Only the changes of line are kept, and no names or
 * sources. As single files, the maps would take more room than the code.
 */
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { posix } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { decode, encode } from '@jridgewell/sourcemap-codec';

/** @param extension that of the files of the format, without its dot */
export function packLines(extension) {
  const maps = {};
  for (const found of readdirSync('dist', { recursive: true, encoding: 'utf8' }).sort()) {
    if (!found.endsWith(`.${extension}.map`)) continue;
    const name = found.slice(0, -'.map'.length).replaceAll('\\', '/');
    const { mappings, sources } = JSON.parse(readFileSync(`dist/${name}.map`, 'utf8'));
    maps[name] = { sources: sources.map(pathInRepository), mappings: encode(decode(mappings).map(changesOfLine)) };
    rmSync(`dist/${name}.map`);
    writeFileSync(`dist/${name}`, readFileSync(`dist/${name}`, 'utf8').replace(/\n?\/\/# sourceMappingURL=\S+$/, ''));
  }
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
  writeFileSync(`dist/lines.${extension}.br`, brotliCompressSync(JSON.stringify(maps), { params }));
}

/** What a plugin of the build has added has the built file as its source, with a path of the building machine. */
function pathInRepository(source) {
  return /^(?:\.\.\/)+((?:src|bin)\/.*\.ts)$/.exec(posix.normalize(source))?.[1] ?? '';
}

function changesOfLine(segments) {
  return segments
    .filter((segment) => segment.length > 1)
    .filter(([, source, line], i, all) => i === 0 || source !== all[i - 1][1] || line !== all[i - 1][2])
    .map(([column, source, line]) => [column, source, line, 0]);
}
