/** The judge of histories accepts what a single Redis could have answered, and names each kind of wrong answer. */
import { expect, test } from 'vitest';
import { ReplyError, type Reply } from '../../../../src/resp';
import { History, type KindName } from './history';

const CLOSED = new ReplyError('CLOSED no reply');
const REFUSED = new ReplyError('CLUSTERDOWN no master');
const [ONE, TWO] = ['value-1', 'value-2'];

interface Case {
  /** One client makes these calls one after the other. The nth has the value n. */
  readonly calls: readonly (readonly [KindName, Reply])[];
  readonly final?: { register?: string; counter?: string; log?: string[]; queue?: string[] };
  readonly breaks: readonly string[];
}

// prettier-ignore
const CASES: Record<string, Case> = {
  'an unknown write that has run': { calls: [['set', CLOSED], ['get', ONE]], final: { register: ONE }, breaks: [] },
  'an unknown write that has not run': { calls: [['set', CLOSED], ['get', null]], breaks: [] },
  'an unknown increment': { calls: [['increment', CLOSED], ['increment', 2]], final: { counter: '2' }, breaks: [] },
  'an unknown pop': { calls: [['job', [1, 1]], ['pop', CLOSED]], final: { log: [ONE] }, breaks: [] },
  'a lost value': { calls: [['append', 1]], breaks: ['lost', 'linearizable'] },
  'a lost job': { calls: [['job', [1, 1]]], final: { log: [ONE] }, breaks: ['lost'] },
  'an old value': { calls: [['set', 'OK'], ['set', 'OK'], ['get', ONE]], final: { register: TWO }, breaks: ['linearizable'] },
  'a value that vanishes': { calls: [['set', CLOSED], ['get', ONE]], breaks: ['linearizable'] },
  'a refused write that has run': { calls: [['set', REFUSED]], final: { register: ONE }, breaks: ['linearizable'] },
  'an increment that runs twice': { calls: [['increment', 1]], final: { counter: '2' }, breaks: ['linearizable'] },
  'a job that vanishes': { calls: [['job', CLOSED], ['pop', ['queue', ONE]]], breaks: ['shown'] },
  'a job that returns': { calls: [['job', [1, 1]], ['pop', ['queue', ONE]]], final: { log: [ONE], queue: [ONE] }, breaks: ['twice'] },
  'a late value': { calls: [['set', CLOSED], ['set', 'OK']], final: { register: ONE }, breaks: ['late'] },
  'a late element': { calls: [['append', CLOSED], ['append', 1]], final: { log: [TWO, ONE] }, breaks: ['late'] },
};

test.each(Object.entries(CASES))('%s', (_, { breaks, calls, final = {} }) => {
  let ids = 0;
  let nowMs = 0;
  const history = new History('tag', () => ++ids);
  for (const [kind, reply] of calls) history.end(history.begin(kind, 'client', ++nowMs), reply, ++nowMs);
  const { counter = null, log = [], queue = [], register = null } = final;
  expect(history.judge([register, counter, log, queue], nowMs + 1, () => false).map(({ rule }) => rule)).toEqual(
    breaks,
  );
});
