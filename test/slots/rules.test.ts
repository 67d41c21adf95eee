/**
 * Slot rules, and how the state of the cluster stores them.
 */
import { expect, test } from 'vitest';
import { ConfigState } from '../../src/nodes/config';
import { JOB_QUEUE_RULES, NEW_CLUSTER_RULES, slotOf, SlotRules } from '../../src/slots';

test.each([
  ['bull:mail:wait', 'bull:mail:'],
  ['bq:mail:a:b', 'bq:mail:'],
  ['bull:mail', 'bull:mail'],
  ['bull:mail:{tag}', 'tag'],
  ['bully:a:b', 'bully:a:b'],
  ['', ''],
])('%s is hashed as %s', (key, hashed) => {
  expect(new SlotRules(JOB_QUEUE_RULES).slotOf(Buffer.from(`..${key}b:`), 2, 2 + key.length)).toBe(slotOf(hashed));
});

test.each([
  ['bull:mail:{"user":1}', 'bull:mail:'],
  ['bull:mail:a:b', 'bull:mail:'],
  ['bull:{mail}:{"user":1}', 'mail'],
  ['bull:{a:b}:wait', 'a:b'],
])('with a rule that covers braces, %s is hashed as %s', (key, hashed) => {
  expect(new SlotRules(NEW_CLUSTER_RULES).slotOf(Buffer.from(key), 0, key.length)).toBe(slotOf(hashed));
});

test.each(['bull', '*:', 'a*', 'a*::', '{a*}', 'a *:'])('"%s" is no rule', (rule) => {
  expect(() => new SlotRules([rule])).toThrow('such as bull:*:');
});

test.each([
  [[], 1],
  [['a*:'], 2],
])('a state with the rules %j has the form %i', (rules, form) => {
  const text = JSON.stringify(ConfigState.empty.with({ view: ConfigState.empty.view.with({ rules }).withGroup(1) }));
  expect([JSON.parse(text).v, ConfigState.parse(text).view.rules.texts]).toEqual([form, rules]);
});
