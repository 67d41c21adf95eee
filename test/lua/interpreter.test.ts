/**
 * The first call of a chunk without loops is interpreted, and the second is compiled. Nobody can tell them apart.
 */
import * as fc from 'fast-check';
import { expect, onTestFinished, test, vi } from 'vitest';
import { describe, LuaState, type LuaFunction } from '../../src/lua';
import * as statements from '../../src/lua/compiler/statements';
import { allOf } from '../../src/lua/runtime/values';
import { rounds } from '../rounds';

/** `m` has all metamethods, and each call is noted in `trace`. */
const GLOBALS = `
trace, g, t = '', nil, {1, 2, x = 3}
function show(...)
  local text = ''
  for i = 1, select('#', ...) do
    local v = select(i, ...)
    if type(v) == 'table' then
      text = text .. '#' .. #v
      for key, each in pairs(v) do text = text .. (tonumber(key) or type(key) == 'string' and key or '?') .. type(each) end
    else text = text .. (type(v) == 'function' and 'f' or tostring(v)) .. ',' end
  end
  trace = trace .. text .. ';'
  return ...
end
function slow(...) for i = 1, 5000 do end return show(...) end
function blame() error('blamed', 2) end
local meta = {}
for name in ('add sub mul div mod pow unm concat eq lt le index newindex call'):gmatch('%a+') do
  meta['__' .. name] = function(...) show(name, ...) return m, 2 end
end
m, n = setmetatable({}, meta), setmetatable({}, meta)`;

const ATOMS = `nil false 0 2 2.5 '3' 's' a b c g t m n m n m n show() blame`.split(' ');
const EXPRESSIONS = [
  '+ - * / % ^ .. == ~= < <= > >= and or'.split(' ').map((operator) => `@ ${operator}\n@`),
  ['- @', 'not @', '#@', '(@)', '(@).x', 'a[@]', 't[@]', 'show(@, @)', 'slow(@, @)', '(@)(@)', '(@)\n:rep(@)'],
  ['{}', '{@, @}', '{x = @, y = @}', '{@, [@] = @}', '{[1] = @, @}', `{${'1, '.repeat(49)}@, [50] = 0, @}`],
].flat();
const STATEMENTS = [
  ['local a, b = @', 'local c = @, @', 'a, b = @, @', 'a[@], a, g = @, @', 'm.x, t[@] = @', 'show(@)'],
  ['do local a = @ b = a end', 'if @ then c = @ elseif @ then return @ else return end', 'do return @, @ end'],
].flat();

const filled = (forms: string[], part: fc.Arbitrary<string>) =>
  fc
    .tuple(fc.constantFrom(...forms), part, part, part, part)
    .map(([form, ...parts]) => form.replaceAll('@', () => parts.pop()!));
const expression = (depth: number): fc.Arbitrary<string> =>
  depth === 0 ? fc.constantFrom(...ATOMS) : fc.oneof(expression(0), filled(EXPRESSIONS, expression(depth - 1)));

test('results, effects, errors and their lines are the same, also across pauses', async () => {
  const state = new LuaState();
  const reset = state.compile(GLOBALS, '=globals');
  const compiler = vi.spyOn(statements, 'compileFunction');
  onTestFinished(() => compiler.mockRestore());
  const run = (chunk: LuaFunction) => {
    const execution = state.newExecution({ memoryBytesMax: Infinity, isSliceOver: () => true });
    for (let isDone = execution.start(chunk); !isDone;) isDone = execution.resume();
    return execution;
  };
  const outcomeOf = (chunk: LuaFunction) => {
    run(reset);
    const { error, results } = run(chunk);
    if (error === null) run(() => (state.globals.get('show') as LuaFunction)(...allOf(results)));
    return [state.globals.get('trace'), error && describe(error.value), error?.site.line];
  };
  let number = 0;
  await fc.assert(
    fc.property(fc.array(filled(STATEMENTS, expression(2)), { minLength: 1, maxLength: 3 }), (lines) => {
      compiler.mockClear();
      const source = ['local a, b, c = m, 1', ...lines, 'return slow(a, b, c, g, t)'].join(';\n');
      const chunk = state.compile(source, `=chunk ${number++}`);
      const interpreted = outcomeOf(chunk);
      expect(compiler).not.toHaveBeenCalled();
      expect(outcomeOf(chunk)).toEqual(interpreted);
      expect(compiler).toHaveBeenCalledOnce();
    }),
    { numRuns: rounds(500, 5000) },
  );
});
