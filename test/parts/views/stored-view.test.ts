import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { realFiles } from '../../../src/base';
import { StoredView } from '../../../src/parts/views/stored-view';
import { ClusterView } from '../../../src/slots';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';

test('a view counts as stored only after a write that has succeeded', async () => {
  const folder = join(makeFolder(), 'missing');
  const log = vi.fn();
  const stored = new StoredView({ files: realFiles, log }, join(folder, 'view'));
  stored.write(ClusterView.empty);
  await until(() => log.mock.calls.length > 0);
  expect(stored.doneVersion).toBe(-1);
  mkdirSync(folder);
  stored.retry();
  await until(() => stored.doneVersion === ClusterView.empty.version);
  expect(stored.read()).not.toBeNull();
});
