/**
 * Packs the source maps into one file, for `slotcache trace`. Only the changes of line are kept, and no names or sources.
 * As single files, the maps would take more room than the code.
 */
import { writeFileSync } from 'node:fs';
import type { SourceMapPayload } from 'node:module';
import { posix } from 'node:path';
import { brotliCompressSync, constants } from 'node:zlib';
import { decode, encode, type SourceMapSegment } from '@jridgewell/sourcemap-codec';

export type Lines = Pick<SourceMapPayload, 'mappings' | 'sources'>;

export function linesOf(sourceMap: string): Lines {
  const { mappings, sources } = JSON.parse(sourceMap) as Lines;
  return { sources: sources.map(pathInRepository), mappings: encode(decode(mappings).map(changesOfLine)) };
}

/** @param lines by the path of a file in dist/ without its ending, because both formats have the same lines */
export function packLines(lines: ReadonlyMap<string, Lines>): void {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5 };
  writeFileSync('dist/lines.br', brotliCompressSync(JSON.stringify(Object.fromEntries(lines)), { params }));
}

/** The source of a bundled library is not in the repository. */
function pathInRepository(source: string | null): string {
  return /^(?:\.\.\/)+((?:src|bin)\/.*\.ts)$/.exec(posix.normalize(source ?? ''))?.[1] ?? '';
}

function changesOfLine(segments: SourceMapSegment[]): SourceMapSegment[] {
  return segments
    .filter((segment) => segment.length !== 1)
    .filter(([, source, line], i, all) => i === 0 || source !== all[i - 1][1] || line !== all[i - 1][2])
    .map(([column, source, line]) => [column, source, line, 0]);
}
