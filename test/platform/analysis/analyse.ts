/**
 * Analyses of files in memory, for tests.
 */
import { Analyzer, type Analysis, type AnalysisOptions, type PrefixNode } from '../../../src/platform/analysis';
import { rdbString } from '../../storage/rdb/old-forms';
import { rdbFile } from '../../storage/rdb/rdb-files';

export const NOW_MS = 1_800_000_000_000;

export function analyse(file: Uint8Array, options: Partial<AnalysisOptions> = {}, chunkBytes = Infinity): Analysis {
  const analyzer = new Analyzer({ nowMs: NOW_MS }, options);
  for (let at = 0; at < file.length; at += chunkBytes) analyzer.feed(file.subarray(at, at + chunkBytes));
  return analyzer.finish();
}

export function text(value: string | Buffer): Buffer {
  return rdbString(Buffer.from(value));
}

export function stringItem(key: string | Buffer, value = 'value'): Buffer {
  return Buffer.concat([Buffer.from([0]), text(key), text(value)]);
}

export function fileOfKeys(keys: readonly (string | Buffer)[]): Buffer {
  return rdbFile(10, Buffer.concat(keys.map((key) => stringItem(key))));
}

/** The keys of each prefix. */
export function countsOf({ children }: PrefixNode, counts: Record<string, number> = {}): Record<string, number> {
  for (const child of children) {
    counts[child.prefix] = child.keys;
    countsOf(child, counts);
  }
  return counts;
}
