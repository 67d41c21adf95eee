/**
 * No test is forgotten: each file belongs to a suite, each suite is run by the gate or by a part of the release, and
 * contributors and the workflow know each part.
 */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { ROOT } from '../../harness/daemon';
import { MEDIUM_NAMES, SUITES, testNames } from '../../suites';
import { textOf } from '../installed/pages';

const [gate, release] = [textOf('.ci/run'), textOf('.ci/release')];
const parts = /^PARTS=\((.*)\)$/m.exec(release)![1].split(' ');
const suitesIn = (script: string): string[] => script.match(/(?<=^[^#\n]*\b(?:run_)?suite )\w+$/gm) ?? [];
const functionOf = (part: string): string => new RegExp(`^part_${part}\\(\\) {$.*?^}$`, 'ms').exec(release)![0];
const ofRelease = parts.flatMap((part) => suitesIn(functionOf(part)));
const ofGate = ['quick', ...suitesIn(gate)];
const playing = [...ofGate, ...ofRelease].filter((suite) => !SUITES[suite].isOnlyLoaded);

const missedBy = (suites: readonly string[], names: readonly string[]): string[] =>
  names.filter((name) => !suites.some((suite) => SUITES[suite].has(name)));

test('each test file is run by .ci/run or by .ci/release', () => {
  expect(gate).toContain('npm ci && npm test');
  const remedy = 'add its folder to the `slow(…)` of test/suites.ts whose part installs what it needs';
  expect(missedBy(playing, testNames()), remedy).toEqual([]);
});

test('a slow test in a new place is noticed', () => {
  expect(missedBy(playing, ['raft/new', 'raft/new-drill'])).toEqual(['raft/new-drill']);
});

test('each test file is also played with all its rounds', () => {
  const full = playing.filter((suite) => SUITES[suite].isFull);
  expect(missedBy(full, testNames())).toEqual([]);
});

test('the gate plays or loads each file once, and those with sockets once with each transport', () => {
  const countOf = (name: string): number => ofGate.filter((suite) => SUITES[suite].has(name)).length;
  const others = testNames().filter((name) => countOf(name) !== 1);
  expect(others.filter((name) => !SUITES.quick.has(name) || !SUITES.medium.has(name) || countOf(name) > 2)).toEqual([]);
});

test('each suite is run, and names only files that exist', () => {
  expect(new Set([...ofGate, ...ofRelease])).toEqual(new Set(Object.keys(SUITES)));
  expect(Object.keys(SUITES).filter((suite) => !testNames().some(SUITES[suite].has))).toEqual([]);
  expect(MEDIUM_NAMES.filter((name) => !existsSync(join(ROOT, 'test', `${name}.test.ts`)))).toEqual([]);
});

test('the workflow runs each part', () => {
  expect(parse(textOf('.github/workflows/release.yml')).jobs.part.strategy.matrix.part).toEqual(parts);
});

test('CONTRIBUTING.md has a row for each part, and names a part for each folder of the source', () => {
  const rows = [...textOf('CONTRIBUTING.md').matchAll(/^\| `\.ci\/release (\w+)` .*/gm)];
  expect(rows.map(([, part]) => part)).toEqual(parts);
  const isNamed = (folder: string): boolean => rows.some(([row]) => row.includes(`\`${folder}/`));
  const folders = readdirSync(join(ROOT, 'src')).map((name) => `src/${name}`);
  expect([...folders, 'bin', 'console', 'deploy', 'docs', 'native'].filter((folder) => !isNamed(folder))).toEqual([]);
});
