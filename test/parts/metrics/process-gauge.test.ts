/**
 * The figures that ProcessGauge reads from open files, compared with those of Node.
 */
import { expect, test } from 'vitest';
import { ProcessGauge } from '../../../src/base';

test('every read gives the resident memory in bytes', () => {
  const gauge = new ProcessGauge();
  for (let i = 0; i < 3; i++) expect(gauge.memory().residentBytes / process.memoryUsage.rss()).toBeCloseTo(1, 0);
});
