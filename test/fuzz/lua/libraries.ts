/**
 * Random calls of library functions, with right and wrong arguments; and random scripts that use `redis`.
 *
 * A table that is encoded or replied has at most one key that is not in its list, because the order of keys is open.
 */
import type { Random } from '../../../src/base';
import { expand, lines, several, words, type Grammar } from './grammar';

const VALUES: Grammar = {
  int: words`1 0 1 2 2 3 4 5 8 (-1) (-2) (-5) 20 1.7 '2' nil`,
  num: [
    ...words`0 1 (-1) 0.5 1.5 2.5 0.125 9.5 99.5 127 128 (-33) (-129) 65536 (2^31) (-2^31) (2^32) (2^53) (2^63) (-2^63) 1e14 1e15
      123456789012345 1e100 1e-5 5e-324 math.huge (-math.huge)`,
    ...Array.from({ length: 8 }, () => '<double>'),
  ],
  double: [
    (random) => `(${(random.fraction() - 0.3) * 10 ** (random.below(40) - 20)})`,
    (random) => String(random.below(100_000) / 2 ** random.below(12)),
    (random) => String(random.below(100_000) / 10 ** random.below(6)),
  ],
  character: [...words`a a a b b c A 1 0 ( ) . - % ] ^ _ / " \n \r \0 \127 \200 \\`, ' '],
  characters: [several('<character>', 10)],
  str: ["'<characters>'"],
  wrong: words`nil true {} 'x' '3' 2 1 0`,
  wrongs: [several('<wrong>', 4, ', ')],
};

const STANDARD: Grammar = {
  ...VALUES,
  single: words`a a b . . %a %d %s %w %W %l %u %p %c %x %z %A %. %% [ab] [^a] [a-c] [%a_] []] [^%s] [a-] [%]-a] 1 \200`,
  repeat: ['', '', '*', '+', '-', '?'],
  item: [
    ...Array.from({ length: 8 }, () => '<single><repeat>'),
    ...words`(<item>) (<item><item>) (.-) () %1 %b() %baa %f[%w] %f[^a] <stray>`,
  ],
  stray: words`( ) [ [^ % %b %f %2 %0 ^ $ * \0`,
  items: [several('<item>', 4)],
  pattern: words`'<items>' '<items>' '^<items>' '<items>$'`,
  replacement: [...words`'' 'x' '%0%1' '%2' '%%' 'a%' '%a' 1.5 {a='A',b=false,[1]=2,c={}} out string.upper`],
  flag: ['-', '+', ' ', '#', '0'],
  flags: [several('<flag>', 3)],
  width: ['', '', '1', '8', '25'],
  precision: ['', '', '.', '.0', '.1', '.2', '.3', '.14', '.17', '.40', '.99'],
  conversion: words`d i o u x X c e E f f s q`,
  digit: [...words`0 1 1 7 9 . - + e E 0x f z p inf \t \0`, ' '],
  digits: [several('<digit>', 5)],
  small: words`1 2 3 4 5 6 7 8 9`,
  smalls: [several('<small>', 14, ', ')],
  exact: words`abs ceil floor sqrt frexp modf deg rad`,
  rounded: words`acos asin atan cos cosh exp log log10 sin sinh tan tanh`,
  order: words`< > <= ~=`,
  name: words`assert error getmetatable setmetatable ipairs pairs pcall xpcall rawequal rawget rawset select tonumber type
    unpack loadstring string.byte string.char string.find string.format string.gmatch string.gsub string.len string.lower
    string.match string.rep string.reverse string.sub ('x'):rep ('x'):find table.concat table.getn table.insert table.maxn
    table.remove table.setn table.sort table.foreach math.floor math.fmod math.ldexp math.max math.min math.pow
    coroutine.create coroutine.resume coroutine.status coroutine.wrap coroutine.yield`,
  body: lines`
    return <name>(<wrongs>)
    return <name>(<wrongs>)
    return string.find(<str>, <pattern>, <int>)
    return string.find(<str>, '<character>', <int>, <wrong>)
    return string.match(<str>, <pattern>)
    return string.gsub(<str>, <pattern>, <replacement>, <int>)
    for a, b in string.gmatch(<str>, <pattern>) do out(a, b) end
    return string.format('%<flags><width><precision><conversion>|', <num>)
    return string.format('%+0<width><precision>g %-<width><precision>G %#<precision>g', <num>, <num>, <small> / 8)
    return string.format('%<precision>f %<precision>e %<precision>g', <num>, <num>, <num>)
    return string.format('%<flags><width><precision>s%%%q', (<str>):rep(<int>), <str>)
    return string.format('%<flags><flags><width><width><character>', 65)
    return (<str>):sub(<int>, <int>), (<str>):byte(<int>, <int>)
    return (<str>):upper(), (<str>):lower(), (<str>):reverse(), <str> < <str>, (<str>):sub(<double>)
    return tostring(<num>), <num> .. '', tonumber('<digits>'), tonumber('<digits>', <small> * 4)
    local a, b = <num>, <num> return a % b, math.fmod(a, b), math.max(a, b), 10 ^ -<small>, math.<exact>(a)
    local x = math.<rounded>(<num>) return x ~= x or string.format('%.9g', x * math.pi), math.ldexp(<num>, <int>)
    local t = {<smalls>} table.insert(t, <int>, 'x') return t, table.maxn(t)
    local t = {<smalls>} return t, table.remove(t, <int>), #t, unpack(t, <int>, <int>)
    return table.concat({<smalls>}, <str>, <int>, <int>), select(<int>, 'a', 'b', 'c')
    local t = {<wrongs>} return #t, table.foreachi(t, out), unpack(t)
    local t = {<wrong> or 1, <smalls>} table.sort(t) return t
    local t = {<smalls>} table.sort(t, function(a, b) out(a, b) return a % 4 <order> b % 4 end) return t
    local t = {} for _, k in ipairs{<smalls>} do t[k] = not t[k] or nil t[-k] = t[k - 1] t['k' .. k] = t[-k] end return t`,
};

const REDIS: Grammar = {
  ...VALUES,
  scalar: words`1 true false cjson.null <num> <str> <str> ('x'):rep(300)`,
  data: words`<scalar> <scalar> {} {<data>,<data>} {<data>,nil,<data>} {[<str>]=<data>} {[5]=<data>} {[20]=1} {[0.5]=<data>} {type}`,
  escape: words`a b \\n \\" \\/ \\u00e9 \\u0000 \\u20AC \\ud83d\\ude00 \\ud83d \\udc00 \\u12 \\x \200 \n`,
  escapes: [several('<escape>', 3)],
  atom: [
    ...words`1 -0 1.5e3 01 0x10 1. - +1 .5 1e NaN -inf Infinity true false null nul "<escapes>" "<escapes>" " , : ] } \0`,
    ' 2 ',
  ],
  json: words`<atom> <atom> [] {} [<json>] [<json>,<json>] {"<escapes>":<json>} {"a":1,<json>:<json>} <json><atom>`,
  byte: [
    ...words`\0 \1 \1 \129 \146 \161 \255`,
    (random) => `\\${192 + random.below(32)}`,
    (random) => `\\${random.below(256)}`,
  ],
  bytes: [several('<byte>', 14)],
  option: [...words`b B h H l L T i I i2 I3 i7 I8 f d x c c3 c0 s > < ! !4 !3 i40 y`, ' '],
  format: [several('<option> ', 4)],
  packed: words`1 (-1) 300 70000 2.5 (-2^31) (2^40) (2^63) '12' '1234'`,
  bitwise: words`tobit bnot band bor bxor lshift rshift arshift rol ror bswap`,
  setting: words`encode_sparse_array encode_max_depth decode_max_depth encode_number_precision encode_invalid_numbers decode_invalid_numbers`,
  name: words`cjson.encode cjson.decode cmsgpack.pack cmsgpack.unpack cmsgpack.unpack_one cmsgpack.unpack_limit struct.pack
    struct.unpack struct.size bit.<bitwise> bit.tohex redis.sha1hex redis.error_reply redis.status_reply redis.acl_check_cmd`,
  body: lines`
    return <name>(<wrongs>)
    return cjson.encode(<data>)
    return cjson.decode('<json>')
    local c = cjson.new() out(c.<setting>(<wrong>)) out(pcall(c.encode, <data>)) return c.decode('<json>')
    return cmsgpack.unpack(out(cmsgpack.pack(<data>, <data>)))
    return cmsgpack.unpack('<bytes>')
    return cmsgpack.unpack_limit('<bytes>', <int>, <int>)
    local f = '<format>' return struct.unpack(f, out(struct.pack(f, <packed>, <packed>, <packed>)))
    return struct.unpack('<format>', '<bytes><bytes>', 2), struct.size('<format>')
    return bit.<bitwise>(<num>, <num>), bit.tohex(<num>, <int>)
    math.randomseed(<num>) return math.random(), math.random(1000), math.random(<int>, <int>)`,

  key: words`KEYS[1] KEYS[2] 'k'`,
  word: words`ARGV[1] <str> <num> 1 2`,
  command: [
    ...words`'get',<key> 'SET',<key>,<word> 'incrby',<key>,<word> 'del',<key> 'rpush',<key>,<word>,<word> 'lrange',<key>,0,-1
      'hset',<key>,'f',<word> 'hgetall',<key> 'sadd',<key>,'m' 'smembers',<key> 'zadd',<key>,1.5,'m' 'zscore',<key>,'m'
      'zrange',<key>,0,-1,'withscores' 'mget',<key>,<key> 'type',<key> 'lpop',<key>,2 'select',1 'ping' <refused>`,
  ],
  refused: words`'get' 'nothing' 'multi' 'object','x' 'get',{} 'eval','',0 unpack{}`,
  result: lines`
    <scalar>
    redis.call(<command>)
    redis.pcall(<command>)
    {pcall(redis.call, <command>)}
    {<result>, <result>}
    {<result>, nil, 1}
    {ok = <scalar>}
    {err = <scalar>, ok = 'x'}
    {double = 2.5}
    {big_number = <str>}
    {map = {[<str>] = <result>}}
    {set = {[<num>] = 1}}
    {verbatim_string = {format = <str>, string = <scalar>}}
    redis.error_reply(<str>)
    redis.status_reply(<str>)`,
  failure: lines`
    error(<str>)
    error({err = <str>})
    error(true)
    error(redis.error_reply(<str>))
    x = 1
    local x = missing
    redis.call = 1
    redis.setresp(<wrong>)
    table.sort({1, 'a'})
    setmetatable(_G, {})
    coroutine.wrap(function() redis.call(<command>) end)()`,
  step: [
    'redis.pcall(<command>)',
    'redis.pcall(<command>)',
    'redis.call(<command>)',
    'redis.setresp(3)',
    '',
    '<failure>',
  ],
  shebang: ['', '', '', '', '#!lua\n', '#!lua flags=no-writes\n'],
};

const CALLS = `local out = ...${'\nout(pcall(function() <body> end))'.repeat(3)}`;

export const standardLibraryProgram = (random: Random): string => expand(STANDARD, CALLS, random, 7);
export const redisLibraryProgram = (random: Random): string => expand(REDIS, CALLS, random, 5);
/** Redis 7.0 writes the numbers in a command with 17 digits, so it gets most of them as strings. */
const REDIS_7_0 = { ...REDIS, word: words`ARGV[1] <str> tostring(<num>) 1 2` };
export const redisScript = (random: Random, isForRedis72 = false): string =>
  expand(isForRedis72 ? REDIS : REDIS_7_0, '<shebang><step>\n<step>\nreturn <result>', random, 4);
