/**
 * Without faults, the simulated disk behaves like the real one. The same random operations run on both, and the
 * results are compared.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CacheError, Random, realFiles, type Files, type WritableFile } from '../../src/base';
import { SimulatedDisk } from '../../src/testing/disk';
import { textOf } from '../base/files-conformance';
import { makeFolder } from '../harness/folder';
import { rounds } from '../rounds';

const PATHS = ['a', 'b', 'inner', 'inner/a', 'inner/b', 'none/a'];
const OPERATIONS = [
  'open',
  'create',
  'append',
  'cut',
  'size',
  'list',
  'makeDirectory',
  'rename',
  'remove',
  'syncDirectory',
] as const;

/**
 * Directories are never renamed or replaced. The simulated disk does not support that, and the project does not need
 * it.
 */
const step = fc
  .record({
    operation: fc.constantFrom(...OPERATIONS),
    path: fc.constantFrom(...PATHS),
    other: fc.constantFrom(...PATHS),
    amount: fc.nat(20),
  })
  .filter(({ operation, path, other }) => operation !== 'rename' || (path !== 'inner' && other !== 'inner'))
  .filter(({ operation, path }) => operation !== 'makeDirectory' || path === 'inner' || path === 'none/a');
type Step = typeof step extends fc.Arbitrary<infer S> ? S : never;

test('the same operations have the same results', async () => {
  await fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 30 }), (steps) => {
      const directory = makeFolder();
      const simulated = new SimulatedDisk(new Random(1), { directories: ['/data'] });
      realFiles.makeDirectory(`${directory}/inner`);
      simulated.makeDirectory('/data/inner');
      for (const each of steps) {
        expect(perform(simulated, '/data', each), JSON.stringify(each)).toEqual(perform(realFiles, directory, each));
      }
    }),
    { numRuns: rounds(50, 300) },
  );
});

/** The result of an operation, or the system's error code. */
function perform(files: Files, directory: string, { operation, path, other, amount }: Step): unknown {
  const fullPath = `${directory}/${path}`;
  try {
    if (operation === 'open') return textOf(files, fullPath);
    if (operation === 'create' || operation === 'append') return grow(files[operation](fullPath), amount);
    if (operation === 'cut') return cut(files.append(fullPath), amount);
    if (operation === 'rename') return files.rename(fullPath, `${directory}/${other}`);
    return files[operation](fullPath);
  } catch (error) {
    if (!(error instanceof CacheError)) throw error;
    return [error.code, (error.cause as NodeJS.ErrnoException).code];
  }
}

function grow(file: WritableFile, amount: number): number {
  file.write(Buffer.alloc(amount, `${amount} `), 0, amount);
  file.close();
  return file.size;
}

function cut(file: WritableFile, amount: number): number {
  file.truncate(Math.max(0, file.size - amount));
  file.sync();
  file.close();
  return file.size;
}
