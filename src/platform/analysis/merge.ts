/**
 * Adds the analyses of several files, such as those of the groups of a cluster.
 *
 * All sums stay exact, except in the prefix tree: what one file has under `(other)` stays there, also if another file
 * lists that prefix. So a prefix is too small by at most the `(other)` beside and above it.
 */
import { CacheError } from '../../base';
import { countSkipped } from '../../storage';
import { Ranking } from './counters';
import { mergeTrees } from './prefix-rows';
import type { Analysis, Bucket, LargeKey, TypeAmount } from './results';

/** @throws CacheError BAD_SETTING if they were made with different options */
export function merge(a: Analysis, b: Analysis): Analysis {
  requireAlike(a, b);
  const top = (measure: 'bytes' | 'elements', keys: readonly LargeKey[]): LargeKey[] => {
    const ranking = new Ranking(measure, Math.min(a.options.top, b.options.top));
    for (const key of keys) ranking.add(key);
    return ranking.list();
  };
  const sum = (name: keyof Analysis['totals']): number => a.totals[name]! + b.totals[name]!;
  const knowsMemory = a.totals.usedMemoryBytes !== null && b.totals.usedMemoryBytes !== null;
  const skipped = new Map(Object.entries(a.skippedKeys ?? {}));
  for (const [type, count] of Object.entries(b.skippedKeys ?? {})) countSkipped(skipped, type, count);
  return {
    options: a.options,
    models: [...new Set([...a.models, ...b.models])],
    files: a.files + b.files,
    savedAtMs: Math.max(a.savedAtMs, b.savedAtMs),
    totals: {
      keys: sum('keys'),
      bytes: sum('bytes'),
      fileBytes: sum('fileBytes'),
      usedMemoryBytes: knowsMemory ? sum('usedMemoryBytes') : null,
      keysWithoutTtl: sum('keysWithoutTtl'),
      expiredKeys: sum('expiredKeys'),
      expiredBytes: sum('expiredBytes'),
    },
    prefixes: mergeTrees([a.prefixes, b.prefixes]),
    types: mergeTypes([...a.types, ...b.types]),
    ...(skipped.size > 0 && { skippedKeys: Object.fromEntries(skipped) }),
    ttls: addBuckets(a.ttls, b.ttls),
    sizes: addBuckets(a.sizes, b.sizes),
    idleTimes: a.idleTimes === null ? b.idleTimes : addBuckets(a.idleTimes, b.idleTimes),
    frequencies: a.frequencies === null ? b.frequencies : addBuckets(a.frequencies, b.frequencies),
    topByBytes: top('bytes', [...a.topByBytes, ...b.topByBytes]),
    topByElements: top('elements', [...a.topByElements, ...b.topByElements]),
    slots: {
      keys: a.slots.keys.map((keys, slot) => keys + b.slots.keys[slot]),
      bytes: a.slots.bytes.map((bytes, slot) => bytes + b.slots.bytes[slot]),
    },
  };
}

/** Otherwise their prefixes would mean different things. */
export function requireAlike(a: Analysis, b: Analysis): void {
  const name = (['depth', 'delimiters', 'prefix'] as const).find((each) => a.options[each] !== b.options[each]);
  if (name !== undefined) throw new CacheError('BAD_SETTING', `the analyses differ in the option '${name}'`);
}

export function mergeTypes(amounts: readonly TypeAmount[]): TypeAmount[] {
  const byName = new Map<string, TypeAmount>();
  for (const each of amounts) {
    const name = `${each.type} ${each.encoding}`;
    const { bytes = 0, elements = 0, keys = 0 } = byName.get(name) ?? {};
    byName.set(name, {
      ...each,
      keys: keys + each.keys,
      bytes: bytes + each.bytes,
      elements: elements + each.elements,
    });
  }
  return [...byName.values()].sort((a, b) => b.bytes - a.bytes);
}

function addBuckets(a: readonly Bucket[], b: readonly Bucket[] | null): readonly Bucket[] {
  return b?.map(({ bytes, keys, label }, i) => ({ label, keys: keys + a[i].keys, bytes: bytes + a[i].bytes })) ?? a;
}
