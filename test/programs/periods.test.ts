/** Each reader of a period refuses `6M`, stores weeks and years as days, and still takes what version 0.6.0 has stored. */
import { expect, test } from 'vitest';
import { MINUTE_MS, periodMs } from '../../src/base';
import { serverSettings } from '../../src/nodes/server';
import { checked } from '../../src/platform/admin/api/inputs';
import { DEFAULT_SPEC, SPEC, specOf } from '../../src/platform/admin/clusters/spec';
import { configurationText, settingOf } from '../../src/platform/agent/node-settings';
import type { NodeSpec } from '../../src/platform/agent/protocol';
import { machineSettings } from '../../src/programs/machine/settings';

function stored(settings: ReturnType<typeof serverSettings | typeof machineSettings>, name: string, text: string) {
  const reason = settings.set(name, [text], 'file');
  if (reason !== null) throw new Error(reason);
  return settings.getText(name);
}

const specWith = (fields: object) => specOf(DEFAULT_SPEC, checked(SPEC, { name: 'shop', ...fields }));

test.each<[string, (text: string) => unknown]>([
  ['a data node', (text) => stored(serverSettings(), 'history-keep', text)],
  ['a machine', (text) => stored(machineSettings(), 'backup-keep', text)],
  ['a field of a spec', (text) => specWith({ 'backup-keep': text })['backup-keep']],
  ['a setting in a spec', (text) => specWith({ settings: { 'history-keep': text } }).settings['history-keep']],
])('%s', (_, read) => {
  expect(['6m', '6H', '4w', '1y', '27Y'].map(read)).toEqual(['6m', '6h', '28d', '365d', '9855d']);
  expect(() => read('6M')).toThrow('write 6m or 180d');
  for (const text of ['28y', '30', '1.5h', '']) expect(() => read(text)).toThrow('must be a time such as');
});

test('a stored 6M stays six minutes', () => {
  expect(periodMs('6M')).toBe(6 * MINUTE_MS);
  const changed = specOf({ ...DEFAULT_SPEC, settings: { 'history-keep': '6M' } }, { name: 'shop', groups: 2 });
  expect(changed.settings['history-keep']).toBe('6m');
  const node = { kind: 'server', port: 7001, settings: { 'history-keep': ['6M'] } } as unknown as NodeSpec;
  expect(settingOf(node, 'history-keep')).toBe('6m');
  expect(configurationText(node, '127.0.0.1', '/data')).toContain('history-keep "6m"');
});
