import { expect, test } from 'vitest';
import { infoCounts, infoEntries, infoField, parseInfo } from '../../../src/parts/metrics';

const TEXT = '# Replication\r\nmaster_host:::1\r\nhost:\r\n\r\n# Keyspace\r\ndb0:keys=5,expires=2\r\n';

test('a value may be empty or have colons', () => {
  const fields = { master_host: '::1', host: '', db0: 'keys=5,expires=2' };
  expect(Object.fromEntries(parseInfo(TEXT))).toEqual(fields);
  expect(Object.keys(fields).map((name) => infoField(TEXT, name))).toEqual(Object.values(fields));
});

test('a single field is found by its whole name, also in the first and the last line', () => {
  expect(['a', 'bc', 'b', 'c'].map((name) => infoField('a:1\r\nbc:2', name))).toEqual(['1', '2', null, null]);
});

test('entries have their section, and end at the limit', () => {
  expect([...infoEntries(TEXT)].map(({ section }) => section)).toEqual(['Replication', 'Replication', 'Keyspace']);
  expect([...infoEntries(TEXT, 2)]).toEqual([{ section: 'Replication', name: 'master_host', value: '::1' }]);
});

test('counts are numbers', () => {
  expect(Object.fromEntries(infoCounts('keys=5,expires=2'))).toEqual({ keys: 5, expires: 2 });
});
