/**
 * A whole database counts at its home, in the figures of the platform and in its plans.
 */
import { expect, test } from 'vitest';
import { keysOf } from '../../../src/platform/admin/clusters/probe-keys';
import { DEFAULT_SPEC } from '../../../src/platform/admin/clusters/spec';
import { fullestBytes, fullestShare, restoredWholes } from '../../../src/platform/admin/plans/databases';
import { mergeHotKeys } from '../../../src/platform/admin/traffic/hot-keys';
import { Analyzer } from '../../../src/platform/analysis';
import { SLOT_COUNT } from '../../../src/slots';
import { fileOfKeys } from '../analysis/analyse';
import { viewOf } from '../../nodes/proxy/cluster';

const VIEW = viewOf([1, 2]).with({ databases: [{ database: 0, mode: 'whole', home: 7 }] });

test('hot keys and analyses name the home', () => {
  const rows = ['a', 'k'.repeat(512)].map((key) => ({
    key,
    database: 0,
    requests: 1,
    bytes: 1,
    writes: 0,
    samples: 3,
    cached: 0,
    'all-requests': 2,
  }));
  expect(mergeHotKeys(rows, 2, [], VIEW).map(({ slot }) => slot)).toEqual([7, 7]);
  const analyzer = new Analyzer({ nowMs: 0, databases: VIEW.databases.entries });
  analyzer.feed(fileOfKeys(['a', 'd']));
  expect(analyzer.finish().slots.keys[7]).toBe(2);
});

test('probes reach every group although a rule covers their hash tags', () => {
  expect(keysOf(viewOf([1, 2]).with({ rules: ['_*:{}'] }), '__check:', 1).map(({ group }) => group)).toEqual([1, 2]);
});

test('a scale-in needs room for a whole database in one group', () => {
  const bytes = Array.from({ length: SLOT_COUNT }, (_, slot) => ({ 0: 10, 7: 70, 1000: 20 })[slot] ?? 0);
  expect(fullestShare(VIEW, { bytes, load: [] }, [{ slots: '7', from: 1, to: 2 }])).toBe(0.9);
});

test('a restore into fewer groups places whole databases by their sizes', () => {
  const spec = { ...DEFAULT_SPEC, name: 'a', groups: 3, databases: { 0: 'whole', 1: 'whole', 2: 'whole' } } as const;
  const wholeDatabases = [20, 30, 60].map((bytes, database) => ({ database, group: database + 1, bytes }));
  const backup = { id: '', spec, createdAtMs: 0, rules: [], usedBytes: 130, files: [], wholeDatabases };
  expect(fullestBytes(backup.usedBytes, 2, restoredWholes(backup, { ...spec, groups: 2 }))).toBe(70);
});
