import { AggregatorRegistry } from 'prom-client';
import { expect, test } from 'vitest';
import { familiesOf, familiesText, metricsText } from '../../../src/parts/prometheus';

test('a metric outside the catalogue is described by its name, and samples with equal labels add up', () => {
  const sample = ['my_total', 2, { a: '"' }] as const;
  expect(metricsText([sample, sample])).toBe(
    '# HELP my_total my total\n# TYPE my_total counter\nmy_total{a="\\""} 4\n',
  );
});

test('the families of workers are joined as by prom-client, which workers of older versions use', async () => {
  const workers = [1, 2].map((worker) => familiesOf([['redis_up', true]], { worker }));
  const text = familiesText(workers.flat());
  expect(text).toContain('# HELP redis_up Whether');
  expect(text).toBe(await AggregatorRegistry.aggregate(workers).metrics());
});
