/**
 * What the grammar does not say about a legal call: the values of its words, and the peculiarities of some commands.
 * A new command needs an entry here only if its usage has a new word, or if it refuses a call that its usage allows.
 */
import { createHash } from 'node:crypto';
import type { CommandSpec } from '../../../src/commands';
import { DATA_TYPES, type DataType, type Words } from './fixtures';

/** The value of a word in repetition `i` of a call of that size. */
export type Value = string | ((i: number, size: number) => string);

export interface Hints {
  readonly values?: Readonly<Record<string, Value>>;
  /** The calls are made again with each of these sets of values. */
  readonly otherValues?: readonly Readonly<Record<string, Value>>[];
  /** The values that a token asks for. */
  readonly valuesWith?: Readonly<Record<string, Readonly<Record<string, Value>>>>;
  /** Optional tokens that each call has. */
  readonly always?: Words;
  /** The token without which another one is not legal. */
  readonly needs?: Readonly<Record<string, string>>;
  /** Tokens with which nothing may be repeated. */
  readonly single?: Words;
  /** Tokens that get no call, because they do not change the work. */
  readonly skipped?: Words;
  /** Replaces the declared usage. */
  readonly usage?: string;
  readonly types?: readonly DataType[];
  /** The command works on all keys. */
  readonly readsKeyspace?: true;
  readonly elementsMax?: (size: number) => number;
  /** The elements of the key in a call with many arguments. */
  readonly wideElementsMax?: number;
  /** Commands that run before and after the call, on other connections. */
  readonly before?: readonly Words[];
  readonly after?: readonly Words[];
  /** The errors that a call gets although its arguments were understood. */
  readonly refusal?: RegExp;
}

const SCRIPT = 'return #KEYS + #ARGV';
const LIBRARY = `#!lua name=e0
redis.register_function{function_name='count', callback=function(k, a) return #k + #a end, flags={'no-writes'}}`;
/** What DUMP returns for the string "10". */
const PAYLOAD = '\x00\xc0\n\t\x00\xbem\x06\x89Z(\x00\n';

const whole: Value = (_, size) => String(size);
const each = (words: string, value: Value) => Object.fromEntries(words.split(/\s+/).map((word) => [word, value]));

/** Any bytes are legal for these words. */
export const FREE_WORDS: ReadonlySet<string> = new Set(
  `value compared-value element pivot field member member1 member2 consumer message text name channel arg argument
   section event shardchannel item pid iid`.split(/\s+/),
);

export const VALUES: Readonly<Record<string, Value>> = {
  ...each([...FREE_WORDS].join(' '), (i) => `e${i}`),
  ...each('username password clientname connection-name libname libver module-name library-name', (i) => `e${i}`),
  ...each('proof signature question replicationid address cluster node run-id stream', 'e0'),
  ...each('count limit len num-matches stop end', whole),
  ...each(
    'start offset cursor index index1 db ttl bit numreplicas numlocal min-idle-time min-match-len slot slots',
    '0',
  ),
  ...each('increment decrement rank weight ms frequency index2 destination-db entries-read version size', '1'),
  ...each('longitude latitude epoch round ceiling attempt hold number bits timeout', '1'),
  ...each('seconds milliseconds radius width height maxage entries-added', '10000000'),
  ...each('by-pattern get-pattern library-name-pattern', '*'),
  ...each('last-id lastid', '9999999-1'),
  ...each('command command-name', 'del'),
  pattern: (i) => (i === 0 ? '*' : `*e${i}`),
  prefix: (i) => `e${i}:`,
  rules: (i) => `user u ~e${i}`,
  rule: (i) => `~e${i}`,
  score: (i) => String(i),
  id: (i) => `${i + 1}-1`,
  'client-id': (i) => String(1e9 + i),
  'unix-time-seconds': '9000000000',
  'unix-time-milliseconds': '9000000000000',
  'max-deleted-id': '0-1',
  'serialized-value': PAYLOAD,
  'function-code': LIBRARY,
  function: 'count',
  script: SCRIPT,
  set: '0',
  sha1: createHash('sha1').update(SCRIPT).digest('hex'),
  digest: '0123456789abcdef',
  min: '-inf',
  max: '+inf',
  group: 'group',
  threshold: '1',
  encoding: 'u8',
  subcommand: 'GETREG',
  type: 'string',
  category: 'string',
  protover: '3',
  parameter: 'slowlog-max-len',
  ...each('float ratio json iterator data expansion', '1'),
  ...each('upperbound maxcount maxsize', '1000000000'),
  ...each('idmp-duration idmp-maxsize bytes', '50'),
  ...each('indent newline space', ' '),
  ...each('error error_rate', '0.01'),
  capacity: whole,
  lowerbound: '0',
  'stream-id': '1-1',
  path: '$',
  letters: 'r',
};

const ALL_NAMES = { min: '-', max: '+', start: '-', stop: '+', end: '+' };

/** All rows whose pattern matches the name of a command apply to it. */
const HINTS: readonly (readonly [RegExp, Hints])[] = [
  [/^(INCR|DECR)/, { elementsMax: () => 1 }],
  [/^INCREX$/, { needs: { ENX: 'EX' } }],
  // The work is the product of both lengths, by definition.
  [/^LCS$/, { elementsMax: (size) => Math.floor(10 * Math.sqrt(size)) }],
  [/^(SETRANGE|[SG]ETBIT|BITFIELD)/, { values: { value: '1', offset: (i, size) => String(8 * (size + i)) } }],
  // The digest of an element costs as much as ten commands.
  [/^DEBUG DIGEST-VALUE$/, { elementsMax: (size) => Math.ceil(size / 10) }],
  [/^GEO/, { skipped: ['KM', 'FT', 'MI', 'DESC', 'WITHHASH'] }],
  [/SUBSCRIBE$|NUMSUB$/, { refusal: /channel is longer than 1 MiB/ }],
  [/^BITOP$/, { single: ['NOT'] }],
  [/^B[LRZ]/, { values: { timeout: '0.001' } }],
  [/RAND(MEMBER|FIELD)$/, { otherValues: [-1, 0.2, 0.9].map(shareOfElements) }],
  [/^SPOP$/, { otherValues: [0.2, 0.9].map(shareOfElements) }],
  [/^ZADD$/, { single: ['INCR'] }],
  [/LEX|^X(REV)?RANGE$|^XPENDING$/, { values: ALL_NAMES }],
  [
    /^ZRANGE(STORE)?$/,
    { values: { min: '0', max: whole }, valuesWith: { BYLEX: ALL_NAMES }, needs: { LIMIT: 'BYSCORE' } },
  ],
  [/^(XADD|XTRIM)$/, { values: { id: '9999999-1' }, needs: { LIMIT: '~' } }],
  [/^XADD$/, { valuesWith: { IDMP: { id: '*' }, IDMPAUTO: { id: '*' } } }],
  [/^XCFGSET$/, { always: ['IDMP-DURATION'] }],
  // A polygon needs three corners, and the work is the product of corners and members.
  [/^GEOSEARCH/, { refusal: /BYPOLYGON/, wideElementsMax: 2 }],
  [/^BF\./, { types: ['bloom'], refusal: /item exists|not found|received bad data|invalid offset|filter is full/ }],
  [/^JSON\./, { types: ['json'], values: { json: '"a"' }, otherValues: [{ path: '$[*]' }] }],
  // Each path is applied to the whole document, by definition.
  [/^JSON\.(GET|MSET)$/, { wideElementsMax: 2 }],
  [/^JSON\.M?SET$/, { refusal: /at the root|wrong static path/ }],
  // Without a path these meet the root, which is an array.
  [/^JSON\.(STR|OBJ)/, { refusal: /(expected|not an?) (string|object)/ }],
  [/^XREAD/, { always: ['BLOCK'], values: { milliseconds: '1', id: '0' } }],
  [/^XREAD$/, { otherValues: [{ id: '$' }] }],
  [/^XREADGROUP$/, { otherValues: [{ id: '>' }] }],
  [/^X(AUTO)?CLAIM$/, { values: { consumer: 'other' } }],
  [/^XGROUP CREATE$/, { values: { group: 'other' } }],
  [/^(COPY|DEL|UNLINK|DUMP|MOVE|RENAME|MEMORY USAGE|DEBUG (OBJECT|DIGEST-VALUE))$/, { types: DATA_TYPES }],
  [/^(KEYS|SCAN|RANDOMKEY|FLUSH.*|SWAPDB|SAVE|DEBUG (DIGEST|RELOAD)|MEMORY STATS)$/, { readsKeyspace: true }],
  // Each GET pattern is applied to each element, by definition, so only one of the two numbers is large.
  [/^SORT/, { types: ['list', 'set', 'sorted-set'], always: ['ALPHA'] }],
  [/^(COPY|RESTORE.*|MIGRATE|FUNCTION LOAD)$/, { always: ['REPLACE'] }],
  [/^MIGRATE$/, { refusal: /Target instance replied with error: (ERR AUTH|WRONGPASS)/ }],
  [/^MOVE$/, { values: { db: '1' } }],
  [/^OBJECT FREQ$/, { refusal: /LFU maxmemory policy/ }],
  [/^(AUTH|HELLO)$/, { refusal: /WRONGPASS|without any password/ }],
  [/^CLIENT CACHING$/, { refusal: /tracking mode/ }],
  // The declared usage repeats ids within repeated filters.
  [
    /^CLIENT (KILL|LIST)$/,
    { usage: 'ID client-id... | (ID client-id | NAME name | USER username | FLAGS letters)...' },
  ],
  [/^CLIENT IMPORT/, { refusal: /import mode/ }],
  [/^MODULE (UN)?LOAD/, { refusal: /not allowed/ }],
  [/^HOTKEYS START$/, { always: ['CPU', 'NET'], values: { count: '2', seconds: '1' }, after: [['HOTKEYS', 'STOP']] }],
  [/^CLIENT (KILL|LIST)$/, { values: { username: 'default' }, refusal: /No such client/ }],
  [
    /^CLIENT TRACKING$/,
    { needs: { PREFIX: 'BCAST' }, refusal: /redirect to does not exist|may track 1000 prefixes|must not overlap/ },
  ],
  [/^(BG|SAVE)/, { refusal: /in progress|is active/ }],
  [/^COMMAND GETKEYS/, { usage: 'command argument...' }],
  [/^SHUTDOWN$/, { usage: 'ABORT', refusal: /No shutdown in progress/ }],
  [/^FAILOVER$/, { refusal: /requires connected replicas|No failover/ }],
  [/^(REPLICAOF|SLAVEOF)$/, { after: [['REPLICAOF', 'NO', 'ONE']] }],
  [/^REPLCONF$/, { usage: '(CAPA capability)...', values: { capability: (i) => `e${i}` } }],
  [/^CONFIG SET$/, { usage: '(parameter number)...', refusal: /duplicate parameter/ }],
  [/^(CONFIG REWRITE|ACL (LOAD|SAVE)|DEBUG LOADAOF)$/, { refusal: /(config|ACL|append-only) file/ }],
  [/^DEBUG ERROR$/, { refusal: /^-/ }],
  [/^DEBUG RELOAD$/, { refusal: /load the RDB dump/ }],
  [/^DEBUG SLEEP$/, { values: { seconds: '0' } }],
  [/^ACL DRYRUN$/, { usage: 'username command arg...', values: { username: 'default' } }],
  [/^ACL SETUSER$/, { after: [['ACL', 'DELUSER', 'e0']] }],
  [/^LATENCY GRAPH$/, { refusal: /No samples/ }],
  [
    /^SLOTCACHE/,
    {
      values: { end: '1', first: '0', id: '1000000000', group: '1', milliseconds: '1' },
      refusal: /config servers|Only a proxy/,
    },
  ],
  [/^SLOTCACHE HISTORY$/, { refusal: /does not have this file/ }],
  [/^SLOTCACHE KILL$/, { usage: '(ID client-id | NAME name)...', refusal: /No such client/ }],
  [/^PROXY REMOVE-TENANT$/, { refusal: /no tenant has the prefix/ }],
  [/^(EXEC|DISCARD)$/, { refusal: /without MULTI/ }],
  [/^(EVALSHA|SCRIPT SHOW)/, { before: [['SCRIPT', 'LOAD', SCRIPT]] }],
  [/^(FCALL|FUNCTION)/, { before: [['FUNCTION', 'LOAD', 'REPLACE', LIBRARY]] }],
  [/^FUNCTION RESTORE$/, { refusal: /not a function/ }],
  [/^(FUNCTION|SCRIPT) KILL$/, { refusal: /NOTBUSY/ }],
  [/^SCRIPT DEBUG$/, { refusal: /debugger/ }],
];

function shareOfElements(share: number): Record<string, Value> {
  return { count: (_, size) => String(Math.floor(share * size)) };
}

export function hintsOf({ name }: CommandSpec): Hints {
  const hints: Hints = {};
  for (const [pattern, row] of HINTS) if (pattern.test(name)) Object.assign(hints, row);
  return hints;
}
