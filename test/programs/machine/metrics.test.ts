import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { realFiles } from '../../../src/base';
import { causeInLog } from '../../../src/platform/agent/node-log';
import { logLine } from '../../../src/programs/daemon/log';
import { joinMetrics } from '../../../src/programs/machine/metrics';
import { makeFolder } from '../../harness/folder';

test('the samples of a metric stand together, each with its daemon', () => {
  const head = (name: string) => `# HELP ${name} Text.\n# TYPE ${name} gauge\n`;
  const text = `${head('a')}a 1\n${head('b')}b_sum{key="x {y"} 2\n\n`;
  expect(joinMetrics(['p', 'q'].map((daemon) => [daemon, text]))).toBe(
    `${head('a')}a{daemon="p"} 1\na{daemon="q"} 1\n${head('b')}b_sum{daemon="p",key="x {y"} 2\nb_sum{daemon="q",key="x {y"} 2\n`,
  );
});

test.each(['legacy', 'json', 'logfmt'] as const)('the cause of an end is found in a log in %s', (format) => {
  const path = join(makeFolder(), 'node.log');
  const values = { loglevel: 'notice', 'log-format': format } as const;
  writeFileSync(path, logLine(values, 'notice', 'Starting') + logLine(values, 'warning', 'The file is damaged'));
  expect(causeInLog(realFiles, path, 0)).toBe('The file is damaged');
});
