/**
 * The decisions of the agent that need no process.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { agentSettings, type AgentCommand, type NodeSpec } from '../../../src/platform/agent';
import { restartDelayMs, isCrashLoop, withEnd } from '../../../src/platform/agent/supervised-node';
import { checkCommand } from '../../../src/platform/agent/command-checks';
import { changedSettings, configurationText } from '../../../src/platform/agent/node-settings';
import { Queues } from '../../../src/platform/agent/queues';
import { splitArguments } from '../../../src/base';

const spec: NodeSpec = { id: 'a', kind: 'server', port: 1, metricsPort: 2, release: '', chargeBytes: 0, settings: {} };

describe('back-off', () => {
  const endsAt = (seconds: number[]): number[] =>
    seconds.reduce((ends, at) => withEnd(ends, at * 1000), [] as number[]);

  test('doubles up to 30 s, and starts again after two quiet minutes', () => {
    const seconds = [0, 40, 80, 120, 160, 200, 240, 280, 320, 441];
    const delays = seconds.map((_, i) => restartDelayMs(endsAt(seconds.slice(0, i + 1))) / 1000);
    expect(delays).toEqual([0.5, 1, 2, 4, 8, 16, 30, 30, 30, 0.5]);
  });

  test.each([
    [[0, 1, 2, 3], false],
    [[0, 1, 2, 3, 120], true],
    [[0, 1, 2, 3, 121], false],
    [[0, 100, 200, 201, 202, 203], true],
  ])('ends at %j s are a crash loop: %s', (seconds, expected) => {
    expect(isCrashLoop(endsAt(seconds))).toBe(expected);
  });
});

describe('settings of a node', () => {
  test('any words stay words of their directive', async () => {
    await fc.assert(
      fc.property(fc.array(fc.string({ unit: 'binary' }), { minLength: 1 }), (words) => {
        const lines = configurationText({ ...spec, settings: { name: words } }, '::1', '/a b').split('\n');
        const parsed = lines.slice(1, -1).map((line) => splitArguments(Buffer.from(line))!.map(String));
        expect(parsed.slice(0, 4)).toEqual([
          ['name', ...words],
          ['bind', '::1'],
          ['port', '1'],
          ['dir', '/a b'],
        ]);
      }),
    );
  });

  test('only new and changed directives are changes', () => {
    const before = { ...spec, settings: { same: ['1'], changed: ['1'], removed: ['1'] } };
    const after = { ...spec, settings: { same: ['1'], changed: ['1', '2'], save: [] } };
    expect(changedSettings(before, after)).toEqual([
      ['changed', '1 2'],
      ['save', ''],
    ]);
  });
});

const ensure = (changes: object): object => ({ does: 'ensure', spec: { ...spec, ...changes } });
const fault = { does: 'begin-fault', drill: 'd', nodes: ['a'], fault: { kind: 'kill' }, durationMs: 1 };

test.each([
  [null, 'invalid command'],
  [{ does: 'reboot' }, 'does not know the command "reboot"'],
  [{ does: 'remove', node: '..' }, 'invalid node'],
  [{ does: 'remove' }, 'invalid node'],
  [{ does: 'log', node: 'a', lines: -1 }, 'invalid lines'],
  [{ does: 'busy-ports', ports: ['/tmp/socket'] }, 'invalid ports'],
  [ensure({ id: 'a/b' }), 'invalid node id'],
  [ensure({ kind: '../x' }), 'invalid kind'],
  [ensure({ port: '1\nbind' }), 'invalid port'],
  [ensure({ settings: { 'a\nb': [] } }), 'invalid directive'],
  [ensure({ settings: { include: ['x'] } }), 'invalid directive "include"'],
  [ensure({ settings: { save: 'x' } }), 'invalid directive "save"'],
  [ensure({ kind: 'balancer' }), 'invalid engine'],
  [ensure({ kind: 'balancer', balancer: { engine: 'haproxy', backends: [{}] } }), 'invalid backends'],
  [{ ...fault, durationMs: 2 ** 31 }, 'invalid durationMs'],
  [{ ...fault, fault: { kind: 'partition' } }, 'invalid fault'],
])('the command %j is refused', (command, message) => {
  expect(() => checkCommand(command as AgentCommand)).toThrow(message);
});

test.each(['0.0.0.0', '::', '0::0', '::ffff:0.0.0.0', '*', 'localhost'])('the agent does not bind to %s', (address) => {
  expect(agentSettings().set('bind', [address], 'line')).toContain('one IP address');
});

test('tasks of one key run in order, also after a failure, and other keys do not wait', async () => {
  const queues = new Queues();
  const done: string[] = [];
  let fail!: (error: Error) => void;
  const first = queues.run('a', () => new Promise((_, reject) => (fail = reject)));
  const second = queues.run('a', async () => done.push('a'));
  await queues.run('b', async () => done.push('b'));
  fail(new Error('failed'));
  await expect(first).rejects.toThrow('failed');
  await second;
  expect(done).toEqual(['b', 'a']);
});
