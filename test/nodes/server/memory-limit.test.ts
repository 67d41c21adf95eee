import { totalmem } from 'node:os';
import { expect, test } from 'vitest';
import { loadSettings, MIB, parseCommandLine, realWorld, settingsFromDisk } from '../../../src/base';
import { rewriteSettingsText } from '../../../src/base/settings/rewrite';
import { DataNode, serverSettings, warnOfMemoryLimit } from '../../../src/nodes/server';

function nodeWithin(limit: string, more: Record<string, string> = {}) {
  const warnings: string[] = [];
  const world = realWorld({ log: (level, text) => void (level === 'warning' && warnings.push(text)) });
  const settings = serverSettings();
  const commandLine = parseCommandLine(['--maxmemory', 'auto', '--memory-limit', limit]);
  loadSettings(settings, commandLine, settingsFromDisk, { warn: (text) => warnings.push(text) });
  settings.assign(more);
  const { values } = new DataNode(world, settings).settings;
  warnOfMemoryLimit(settings, world.log);
  return { settings, values, warnings };
}

test.each([
  ['192Mi', {}, 15, 24],
  ['256Mi', {}, 55, 32],
  ['512Mi', {}, 257, 64],
  ['512Mi', { 'repl-diskless-load': 'swapdb' }, 128, 64],
  ['512Mi', { 'repl-backlog-size': '190mb' }, 111, 64],
  ['512Mi', { 'client-output-buffer-limit': 'replica 10mb 0 0' }, 257, 10],
  ['1Gi', {}, 670, 128],
  ['4Gi', {}, 3321, 256],
  ['100Gi', {}, 24_576, 256],
])('auto within %s and %o is %i MiB, with %i MiB for replicas', (limit, more, data, replicas) => {
  const { values, warnings } = nodeWithin(limit, more);
  expect(values.maxmemory / MIB).toBe(data);
  expect(values['client-output-buffer-limit'].replica.hardBytes / MIB).toBe(replicas);
  expect(warnings).toEqual([]);
});

test('a negative size does not mean auto', () => {
  expect(() => serverSettings().assign({ maxmemory: -1 })).toThrow('must be a memory value');
});

test('auto never means unlimited', () => {
  expect(nodeWithin('0').values.maxmemory).toSatisfy((bytes: number) => bytes > 0 && bytes < totalmem());
  expect(() => nodeWithin('128Mi')).toThrow('raise the memory limit to 188mb');
  const { settings, values } = nodeWithin('128Mi', { maxmemory: '1mb' });
  expect(settings.change(['maxmemory', 'auto'], false)).toContain('no room');
  expect(values.maxmemory).toBe(MIB);
});

test('clients see bytes, the file keeps auto, and a size that does not fit is a warning', () => {
  const { settings, warnings } = nodeWithin('512Mi', { maxmemory: '400mb' });
  expect(warnings.splice(0)).toEqual([expect.stringContaining('400mb does not fit into the memory limit of 512mb')]);
  const announced = new Set<number>();
  settings.onChange('maxmemory', (bytes) => announced.add(bytes));
  const file = 'memory-limit 512mb\nmaxmemory auto\n';
  expect(settings.change(['maxmemory', 'AUTO'], false)).toBeNull();
  expect([...announced, settings.getText('maxmemory')]).toEqual([257 * MIB, String(257 * MIB)]);
  expect(rewriteSettingsText(settings, file)).toBe(file);
  expect(settings.change(['maxmemory', '258mb'], false)).toBeNull();
  expect(rewriteSettingsText(settings, file)).toBe(file.replace('auto', '258mb'));
  expect(warnings).toHaveLength(1);
});
