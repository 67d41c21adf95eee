/**
 * A plan that gives history up says so.
 */
import { expect, test } from 'vitest';
import type { ClusterSpec, NodeRecord } from '../../../src/platform/admin/clusters/records';
import { warningsOf } from '../../../src/platform/admin/plans/checks';

const specOf = (groups: number, settings = {}) => ({ groups, settings }) as ClusterSpec;
const warnings = (before: ClusterSpec, spec: ClusterSpec, groups: number[] = []): string =>
  warningsOf(
    { before, spec, steps: [] },
    groups.map((group) => ({ kind: 'server', group }) as NodeRecord),
  ).join();

test('removed groups are named, and removed replicas are not', () => {
  expect(warnings(specOf(3), specOf(1), [1, 2, 2, 3, 3])).toContain('the history of groups 2, 3:');
  expect(warnings(specOf(3), specOf(3), [1, 2, 3])).toBe('');
  expect(warnings(specOf(2, { appendonly: 'no' }), specOf(1, { appendonly: 'no' }), [2])).toBe('');
});

test('a setting is compared with its former value, or with its default', () => {
  const week = specOf(1, { 'history-keep': '7d' });
  expect(warnings(specOf(1), week)).toBe('');
  expect(warnings(week, specOf(1))).toContain('older than 1d');
  expect(warnings(week, specOf(1, { 'history-keep': '0' }))).toContain('no mistake can be undone');
  expect(warnings(specOf(1), specOf(1, { appendonly: 'no' }))).toContain('no mistake can be undone');
});
