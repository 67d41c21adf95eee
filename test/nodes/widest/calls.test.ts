/** The generator of widest calls knows every command. The drills beside this file run the calls. */
import { expect, test } from 'vitest';
import { commands, CommandSpec } from '../../../src/commands';
import { widestCalls } from './calls';

const OPTIONS = { peerPort: 1, keyPrefix: 'k' };

test('each command has calls, and one that fills the size if it repeats an argument', () => {
  const lacking = commands.all.filter((spec) => {
    const widths = widestCalls(spec, OPTIONS).map((call) => call.words(100).length);
    const widthMin = spec.declaration.usage.includes('...') ? 95 : 1;
    return spec.container === null && !(Math.max(...widths) >= widthMin && Math.max(...widths) <= 100);
  });
  expect(lacking.map(({ name }) => name)).toEqual([]);
});

test('a command with an unknown word is not passed over', () => {
  const declaration = { ...commands.byName('GET')!.declaration, usage: 'key [WITH colour]' };
  const spec = new CommandSpec(0, 'PAINT', declaration, 'string', null, null);
  expect(() => widestCalls(spec, OPTIONS)).toThrow('no value for "colour" of PAINT');
});
