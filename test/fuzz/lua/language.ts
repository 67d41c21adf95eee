/**
 * Random programs that use the whole language: scopes, closures, loops, several results, metatables, coroutines and
 * errors. The first letter of a variable is its type, so most operations succeed. `tick` limits loops and calls.
 *
 * They avoid what Lua leaves open or what is listed as different: `#` of a table with holes, the order of `pairs`, a
 * yield within `pcall`, and constant expressions, whose folding in Lua 5.1 confuses 0 and −0.
 */
import type { Random } from '../../../src/base';
import { expand, lines, pick, several, words, type Grammar } from './grammar';

const PRELUDE = `local out, tick, short = ...
local n1, n2, n3, s1, s2, x1, x2, l1, t1, mt = 1, 2.5, -3, 'a', '10', nil, false, {3, 1, 2}, {a = 1}, {}
local o1, o2 = setmetatable({}, mt), setmetatable({a = 2}, mt)
local function f1(...) return ... end local f2 = f1
`;

const GRAMMAR: Grammar = {
  nvar: words`n1 n2 n3`,
  svar: words`s1 s2`,
  xvar: words`x1 x2`,
  fvar: words`f1 f2`,
  obj: words`o1 o2 t1`,
  numeral: words`1 2 3 7 0.5 0.1 1e3 0x10 .25 3. 255 2147483648 1e15 1e308`,
  literal: [...words`'' 'a' "b" '10' '0x1f' '1e1' '\65\n' [[c]] [==[]]]==] '\255' "it's"`, "' 5 '", '[[\nd\r\ne]]'],
  key: words`'a' 'b' 1 2 3 true 1.5 <nvar> <svar> <xvar>`,
  arithmetic: words`+ - * / %`,
  order: words`< <= > >=`,
  event: words`__add __sub __mul __div __mod __pow __unm __concat __eq __lt __le __index __newindex __call __len`,
  num: lines`
    <nvar>
    <nvar>
    <nvar> <arithmetic> <numeral>
    (<numeral> <arithmetic> <num>)
    <num> <arithmetic> <num>
    (<num> <arithmetic> <num>)
    - <num>
    #<svar>
    #l1
    2 ^ #<svar>
    (<bool> and <num> or <numeral>)
    select('#', <list>)
    (tonumber((<any>)) or 4)`,
  str: lines`
    <svar>
    <literal>
    short(<str> .. <str>)
    short(<num> .. <str> .. <numeral> )
    type((<any>))
    <svar>:upper()
    (<literal>):rep(2)`,
  bool: lines`
    <nvar> <order> <numeral>
    <num> <order> <num>
    <str> <order> <str>
    (<any>) == (<any>)
    <operand> ~= <operand>
    not (<any>)
    (<bool> and <bool> or <bool>)`,
  operand: words`o1 o2 o1 o2 <xvar> <svar> <nvar> t1.b <obj>[<key>] missing <fvar>(<xvar>) (<xvar>)`,
  any: lines`
    <xvar>
    <num>
    <str>
    <bool>
    nil
    <operand>
    <operand> and <any>
    <operand> or <any>
    <call>
    (<call>)
    ...
    {<fields>}
    l1[<num>]`,
  risky: lines`
    <operand> <arithmetic> <operand>
    <operand> <order> <operand>
    short(<operand> .. <operand> .. <operand>)
    - <operand>
    o1 ^ <operand>
    <operand>.a.b
    <operand>(<list>)
    <operand>:a(<list>)
    {[<xvar>] = <any>}
    assert(<any>, <str>)
    error(<str>)
    error(<str>, 2)
    error({<any>})`,
  call: lines`
    <fvar>(<list>)
    <fvar>{<fields>}
    <fvar><literal>
    out(<list>)
    unpack(l1)
    select(2, 1, <list>)
    pcall(<function>, <list>)
    pcall(function(...) return <risky> end)
    xpcall(function(...) out(<risky>) end, function(x1) return {x1, <nvar>} end)`,
  list: ['<any>', '<any>, <any>', '<any>, <any>, <any>'],
  fields: [several('<field>', 4, ', ')],
  field: ['<any>', '<any>', 'a = <any>', 'b = <any>', '[2] = <any>', '[<svar>] = <any>'],
  function: lines`
    function(x1, ...) return <obj>[x1] end
    function(x1, ...) tick() return <operand> end
    function(x1, x2) local x3 = x1 if x1 == x2 then x3 = <nvar> end return x3, o1.b end
    function(x1, ...) return arg end
    function(x1, ...) tick() <block> end
    function(x2, x1, ...) tick() <block> return <list> end
    function(...) tick() <nvar> = <num> return <nvar>, ... end`,
  block: ['<statement>;', '<statement>; <statement>;', '<statement>; <statement>; <statement>;'],
  loop: ['tick(); <block>', 'tick(); <block> if <bool> then break end; <statement>;'],
  statement: lines`
    out(<list>)
    out(<list>)
    <nvar> = <num>
    <svar> = <str>
    local <nvar> = <num>
    local <svar>, <nvar>, <xvar> = <str>, <num>
    local x1, x2 = <list>
    x1, t1.b, x2 = <list>
    n1, n2, n3 = <nvar>, <nvar>, <num>
    t1[s1], s1, t1[s2], s2 = <any>, <str>, <any>, s1
    <obj>[<key>] = <any>
    l1[#l1 + 1] = <num>
    l1[#l1] = nil
    <fvar> = <function>
    local function <fvar>(x1, ...) tick() <block> return <list> end
    function t1:a(...) tick() return self == t1, <list> end
    <meta>
    out(pcall(function(...) return <risky> end))
    out(pcall(function(...) <block> local x = <risky> end))
    do <block> end
    if <any> then <block> end
    if <bool> then <block> elseif <any> then <block> else <block> end
    if <bool> and <bool> then return <list> end
    for <nvar> = 1, 3 do <loop> end
    for <nvar> = <num>, '4', <num> do <loop> if <bool> then break end end
    for <nvar> = 1, -1, -0.7 do <loop> end
    for n1, n2 in ipairs(l1) do <loop> end
    for x1, x2, x3 in <function>, <list> do out(x3); <loop> break end
    do local i = 1 while i < 4 and <bool> do i = i + 1; <loop> end end
    do local i = 1 repeat local j = i; i = i + 1; <loop> until j > 2 or <bool> end
    do local c = {} for k, v in pairs(t1) do c[k] = v t1[k] = nil end out(c, next(t1)) end
    do local c = {} for n1 = 1, 2 do c[n1] = <function> end out(c[1](), c[2](), c[1]()) end
    do local c = coroutine.create(<coroutine>) for i = 1, 3 do out(coroutine.resume(c, <list>)) out(coroutine.status(c)) end end
    do local c = coroutine.wrap(<coroutine>) out(c(<list>)) out(pcall(c, <list>)) out(pcall(c)) end
    for x1 in coroutine.wrap(<coroutine>) do <loop> end`,
  coroutine: lines`
    function(...) out(coroutine.yield(<list>)); <block> return <list> end
    function(...) for n1 = 1, 2 do x1 = coroutine.yield(n1, <any>) end out(<risky>) end
    function(...) out(coroutine.resume(coroutine.running())) return coroutine.yield(...) end`,
  meta: lines`
    mt.<event> = function(x1, x2, ...) tick() out(x1, x2, ...) return <any> end
    for _, e in ipairs{'<event>', '<event>', '<event>', '<event>'} do mt[e] = function(...) return out(e, ...) end end
    mt.__index, mt.__newindex = t1, t1`,
};

const TOKENS = [
  ...words`and break do else elseif end for function if in local nil not repeat return then until while x 1 1..2 0x 1e+ 'a' " '
    [[ ]] [=[ [= --[[ -- ( ) { } [ ] ; : , . .. ... = == ~ ~= # \ '\300' @ ''`,
  '\n',
  '\r',
  ' \0',
  '\x01',
  '\xe9',
];

export function languageProgram(random: Random): string {
  const body = expand(GRAMMAR, '<meta>; <block> <block>', random, 3 + random.below(4));
  // Line breaks test the lines in messages. Before a parenthesis or within a string they would be errors.
  const broken = body.replace(/ (?![(5'])/g, () => (random.below(8) === 0 ? '\n' : ' '));
  return `${PRELUDE}${broken} return n1, n2, n3, s1, s2, x1, x2, l1, t1, o1`;
}

/** A program with a few wrong tokens. It is only compiled. */
export function damagedProgram(random: Random): string {
  const tokens = expand(GRAMMAR, '<block>', random, 3).split(/\b/);
  for (let changes = random.below(3); changes >= 0; changes--) {
    tokens.splice(
      random.below(tokens.length + 1),
      random.below(3),
      pick([' ', '', '\n'], random) + pick(TOKENS, random),
    );
  }
  return `--compile\n${tokens.join('')}`;
}
