/** What `slotcache node rename` does to the record of a machine, and what it refuses. */
import { expect, test } from 'vitest';
import { realFiles, realWorld } from '../../../src/base';
import { readRecord, writeRecord, type MachineRecord } from '../../../src/programs/machine/record';
import { listFor, renameMachine } from '../../../src/programs/machine/renaming';
import { makeFolder } from '../../harness/folder';

const HOSTS = ['a', 'b', 'c'];

function machine() {
  const dir = makeFolder();
  const configs = HOSTS.map((host, i) => ({ host, id: i + 1 }));
  writeRecord(realFiles, dir, {
    host: 'a',
    peers: HOSTS,
    hosts: HOSTS,
    configs,
    cluster: '1',
  } as unknown as MachineRecord);
  const rename = (line: string): string => renameMachine(realWorld(), dir, line.split(' '));
  return { dir, rename, record: () => readRecord(realFiles, dir)! };
}

test('a list can be repeated and corrected until the cluster has it, and is harmless afterwards', () => {
  const { dir, record, rename } = machine();
  expect([rename('a=b b=a'), rename('a=b b=a'), rename('A=Z,b=y')]).toEqual(['b', 'b', 'z']);
  expect(record()).toMatchObject({ peers: ['z', 'y', 'c'], hosts: ['c', 'y', 'z'], renaming: { isDone: false } });
  writeRecord(realFiles, dir, { ...record(), renaming: { ...record().renaming!, isDone: true } });
  expect([rename('a=z b=y'), record().renaming!.isDone]).toEqual(['z', true]);
});

test('the list that a refused start names corrects a mistyped one', () => {
  const { record, rename } = machine();
  expect(listFor(record(), 'z')).toBe('a=z');
  rename('a=typo b=y');
  expect(listFor(record(), 'z')).toBe('a=z b=y');
  expect(rename(listFor(record(), 'z'))).toBe('z');
});

test.each([
  ['z', 'not of the form'],
  ['a=z d=y', 'there is no machine d, only a, b, c'],
  ['a=b', 'two machines would have the name b'],
  ['a=z b=z', 'two machines would have the name z'],
  ['a=z a=y', 'named twice'],
  ['b=y', 'It needs no command'],
  ['a=z:6380', 'z:6380'],
])('%s is refused', (line, cause) => {
  const { record, rename } = machine();
  expect(() => rename(line)).toThrow(cause);
  expect(record().host).toBe('a');
});
