import { expect, test } from 'vitest';
import { simulateMachines, type MachineEvent, type Story } from './machines';
import { SURROUNDINGS } from './surroundings';

test.each<[string, Story]>([
  ['machine-small', { founders: 3, groups: 1, fill: 0.7, events: ['less memory', 'a restart', 'a new secret'] }],
  ['machine-down', { founders: 1, groups: 1, fill: 0.1, events: ['a new machine', 'a new machine', 'a lost machine'] }],
  ['machine-memory-low', { founders: 3, groups: 1, fill: 0.1, events: ['a greedy program'] }],
  ['recoveries', { founders: 3, groups: 2, fill: 0.4, events: ['a setting', 'a lost majority', 'a drain'] }],
  ['recoveries', { founders: 3, groups: 1, fill: 0.1, events: ['a lost majority, of which one returns'] }],
  ['recoveries', { founders: 3, groups: 1, fill: 0.1, events: ['a split that the majority wins'] }],
  ['recoveries', { founders: 3, groups: 1, fill: 0.1, events: ['a split that the recovered machine wins'] }],
])('an operator meets %s, follows the remedies, and loses no key', async (probe, story) => {
  const { fault, probes } = await simulateMachines(1, story);
  expect(fault).toBeNull();
  expect(probes.get(probe)).toBeGreaterThan(0);
});

test.each(Object.keys(SURROUNDINGS) as MachineEvent[])('a cluster outlasts %s', async (event) => {
  const groups = event.includes('upgrade') ? 3 : 1;
  expect((await simulateMachines(1, { founders: 3, groups, fill: 0.1, events: [event] })).fault).toBeNull();
});

test.each([
  ['status names a wrong clock of which only its machine has told', 25],
  ['a side that is given up leaves its view, although the other side has answered its last questions', 299],
  ['status names the recovery after the only config server has lost its disk', 554],
])('%s', async (_, seed) => {
  expect((await simulateMachines(seed)).fault).toBeNull();
});

test('keys that are evicted are noticed', async () => {
  const { fault } = await simulateMachines(1, { founders: 3, fill: 1.5, events: [] });
  expect(fault?.rule).toBe('keys');
});
