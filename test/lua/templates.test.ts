/**
 * A chunk that shares the code of another one behaves as if it had its own.
 */
import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { describe, firstOf, LuaState, type LuaError } from '../../src/lua';
import * as parser from '../../src/lua/syntax/parser';
import { rounds } from '../rounds';

function outcomeOf(source: string, state = new LuaState()): string {
  const execution = state.newExecution({ memoryBytesMax: Infinity, isSliceOver: () => false });
  try {
    execution.start(state.compile(source, '=test'));
    return describe(execution.error?.value ?? firstOf(execution.results));
  } catch (error) {
    return describe((error as LuaError).value);
  }
}

test('chunks that differ in literals and comments are parsed twice in all, and each keeps its values', () => {
  const state = new LuaState();
  const parse = vi.spyOn(parser, 'parse');
  const chunks = [1, 2, 3, 4, 5].map((i) => state.compile(`-- call ${i}\nreturn 'k${i}:' .. ${i}0 + 1`, '=test'));
  expect(parse).toHaveBeenCalledTimes(2);
  parse.mockRestore();
  const execution = state.newExecution({ memoryBytesMax: Infinity, isSliceOver: () => false });
  expect(chunks.map((chunk) => execution.start(chunk) && execution.results)).toEqual([
    'k1:11',
    'k2:21',
    'k3:31',
    'k4:41',
    'k5:51',
  ]);
});

const FORMS = [
  'return @ .. @',
  'return @+-@',
  'return tostring(@ == @)',
  'local a1 = @ return a1..@',
  'local t = {[@] = 1, [(@)] = 2} return t.a',
  'local t = {} return t[@].x, @',
  'local s = @ error(@)',
  'local n = 0 for i = 1, 3, @ do n = n + @ end return n',
  'local function f() return @ end return f() .. tostring@',
  'return = @ @',
];
const LITERALS = [
  ['1', '2', '.5', '0x10', '1e+2', '1e999', '1x', `'a'`, '"b"', `'3'`, `'--'`, `'\\''`, `'a\\\nb'`, `'open`],
  ['[[a]]', '[=[\n\nb]=]', `'${'x'.repeat(300)}'`, `--'\n'a'`, '--[[\r\n\n]]1', 'nil', '\x001 0\0'],
].flat();

test('results, errors and their lines do not depend on the chunks that came before', async () => {
  const literal = fc.constantFrom(...LITERALS);
  const shared = new LuaState();
  await fc.assert(
    fc.property(fc.constantFrom(...FORMS), literal, literal, (form, first, second) => {
      const source = form.replace('@', first).replace('@', second);
      expect(outcomeOf(source, shared)).toBe(outcomeOf(source));
    }),
    { numRuns: rounds(600, 6000) },
  );
});
