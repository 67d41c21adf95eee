/**
 * Lists the replies in which two servers may differ, and the commands that are not compared, each with the reason.
 * Every new exception needs a reason.
 */
import { tipsOf } from '../../src/commands/replies';
import { type CommandSpec } from '../../src/commands';
import { sortReply } from '../compatibility/transcripts/reply';
import type { Sentence } from './sentences';

/** Families of commands that work on data. */
const FAMILIES: ReadonlySet<string> = new Set([
  'string',
  'hash',
  'list',
  'set',
  'sorted-set',
  'stream',
  'geo',
  'bitmap',
  'hyperloglog',
  'generic',
]);

/** Commands that are not sent, and why. */
export const SKIPPED: ReadonlyMap<string, string> = new Map([
  ['RANDOMKEY', 'chance'],
  ['SPOP', 'chance: the keyspaces would differ'],
  ['WAIT', 'waits'],
  ['WAITAOF', 'waits'],
  ['OBJECT FREQ', 'depends on the policy'],
  ['OBJECT IDLETIME', 'time'],
  ['OBJECT HELP', 'text'],
  ['OBJECT REFCOUNT', 'Redis shares small integers in some cases only'],
  ['XINFO CONSUMERS', '7.2 tells more than 7.0'],
  ['XSETID', '7.2 does not set what 7.0 sets after deletions'],
  ['ZREMRANGEBYLEX', 'scores differ here, and then ranges by name are whatever the tree says'],
  ['XGROUP HELP', 'text'],
  ['XINFO HELP', 'text'],
  ['PFDEBUG', 'about the insides'],
  ['PFSELFTEST', 'takes a second'],
  ['DUMP', 'compression may differ: payloads are compared by what they restore to'],
  ['RESTORE', 'needs a payload: see above'],
  ['RESTORE-ASKING', 'needs a payload too'],
  ['MIGRATE', 'would connect to a random host'],
]);

/** Commands that block if there is no data. They are sent inside MULTI, where they do not block. */
export function mustNotWait(spec: CommandSpec): boolean {
  return (
    (spec.name.startsWith('B') && spec.name.includes('POP')) ||
    spec.name.startsWith('BLMOVE') ||
    spec.name.startsWith('XREAD')
  );
}

/** The first version of Redis whose new commands are not sent to other servers, because the installed one is older. */
const TOO_NEW_FROM = 7.4;

/** Whether random commands include this one. `servers`: who gets them. */
export function isSpoken(spec: CommandSpec, servers: 'ours' | 'any' = 'any'): boolean {
  if (servers === 'any' && Number.parseFloat(spec.declaration.since) >= TOO_NEW_FROM) return false;
  return FAMILIES.has(spec.family) && !SKIPPED.has(spec.name) && spec.subcommands === null;
}

/** Options of Redis 8 and Valkey, which older servers refuse. */
const NEWER_OPTIONS: ReadonlySet<string> = new Set(
  'IFEQ IFNE IFDEQ IFDNE KEEPREF DELREF ACKED DIFF DIFF1 ANDOR ONE CLAIM NOSCORES BYPOLYGON IDMP IDMPAUTO MAXCOUNT MAXSIZE'.split(
    ' ',
  ),
);

/** Whether a sentence has an option that only a newer Redis knows. */
export function hasNewerOption(sentence: Sentence): boolean {
  return sentence.some((word) => NEWER_OPTIONS.has(word.toUpperCase())) || /AGGREGATE COUNT/i.test(sentence.join(' '));
}

/** Commands with random replies. Only the structure of the reply is compared. */
const BY_CHANCE: ReadonlySet<string> = new Set(['SRANDMEMBER', 'HRANDFIELD', 'ZRANDMEMBER']);

/** Commands whose replies contain the age or the remaining lifetime of something. */
const TELLS_TIME: ReadonlySet<string> = new Set([
  'TTL',
  'PTTL',
  'EXPIRETIME',
  'PEXPIRETIME',
  'XPENDING',
  'XINFO',
  'XAUTOCLAIM',
  'XREADGROUP',
]);
/** Maximum difference between times of the two servers, in ms or s. */
const TOLERANCE = 2000;

/** Commands whose replies are pairs without a defined order. */
const PAIRED: ReadonlySet<string> = new Set(['HGETALL']);

/** Prepares a reply for the comparison. Elements without a defined order are sorted. */
export function comparable(spec: CommandSpec | undefined, reply: string): string {
  if (spec === undefined) return reply;
  if (BY_CHANCE.has(spec.name)) return reply.replace(/"(?:[^"\\]|\\.)*"/g, '"…"');
  if (PAIRED.has(spec.name)) return sortReply(reply, 'pairs');
  const tips = tipsOf(spec);
  if (tips.includes('nondeterministic_output_order') || tips.includes('nondeterministic_output'))
    return sortReply(reply, 'deep');
  return reply;
}

/** Commands that are sent, but whose replies are not compared because 7.2 changed them. */
const NEWER_REPLIES: ReadonlyMap<string, string> = new Map([
  ['XGROUP CREATECONSUMER', 'XREADGROUP, XCLAIM and XAUTOCLAIM make the consumer in any case (7.2)'],
  ['XGROUP DELCONSUMER', 'the same'],
  ['XINFO GROUPS', 'the same; and lag'],
  ['XINFO STREAM', '8.6 tells more'],
  ['ZLEXCOUNT', 'scores differ here, and then ranges by name are whatever the tree says'],
  ['ZRANGEBYLEX', 'the same'],
  ['ZREVRANGEBYLEX', 'the same'],
]);

function commandName(sentence: Sentence): string {
  const name = sentence[0].toUpperCase();
  return NEWER_REPLIES.has(name) ? name : `${name} ${sentence[1]?.toUpperCase()}`;
}

/**
 * Iterating commands. The server chooses how many elements a call returns, so only complete results of one call are
 * compared.
 */
const WALKS: ReadonlySet<string> = new Set(['SCAN', 'HSCAN', 'SSCAN', 'ZSCAN']);
const isWhole = (reply: string): boolean => reply.startsWith('1) "0"');

/** Whether two prepared replies to a sentence are equivalent. */
export function areSame(sentence: Sentence, ours: string, theirs: string): boolean {
  if (ours === theirs) return true;
  const name = sentence[0].toUpperCase();
  if (WALKS.has(name) && !(sentence[name === 'SCAN' ? 1 : 2] === '0' && isWhole(ours) && isWhole(theirs))) return true;
  // Redis truncates some of its errors at a zero byte, like a C string.
  if (sentence.some((word) => word.includes('\0')) && ours.includes('(error)') && theirs.includes('(error)'))
    return true;
  if (NEWER_REPLIES.has(commandName(sentence))) return true;
  // Which of two times is later can depend on a millisecond.
  if (name.includes('EXPIRE') && sentence.some((word) => /^(GT|LT)$/i.test(word))) return true;
  // Redis allocates memory for as many IDs as COUNT specifies.
  if (name === 'XAUTOCLAIM' && theirs.includes('COUNT too high')) return true;
  // WITHSCORE is new in 7.2.
  if ((name === 'ZRANK' || name === 'ZREVRANK') && theirs.includes('wrong number of arguments')) return true;
  // 7.2 includes the name of the command.
  if (ours.includes('ERR Unbalanced') && theirs.includes('ERR Unbalanced')) return true;
  // 7.2 rejects values that overflow in 7.0.
  if (ours.includes('ERR timeout is out of range') && theirs.includes('ERR timeout is negative')) return true;
  if (name.startsWith('XREAD') && ours.includes('ERR timeout is out of range')) return true;
  if (name.startsWith('SORT') && leavesOrder(sentence)) {
    return sentence.some((word) => /^limit$/i.test(word)) || sortReply(ours, 'deep') === sortReply(theirs, 'deep');
  }
  // Since 7.4, these two check their arguments before they look at the key.
  if (/^BIT(COUNT|POS)$/.test(name) && ours.startsWith('(error) ERR') && /WRONGTYPE|\(integer\) (0|-1)$/.test(theirs))
    return true;
  // 7.4 knows the id "+".
  if (name.startsWith('XREAD') && sentence.includes('+')) return true;
  if (name === 'LPOS' && ours.includes('value must between')) return true;
  if (name === 'OBJECT' && isNewerEncoding(ours, theirs)) return true;
  if (HAS_DOUBLES.test(name) && haveSameNumbers(name, ours, theirs)) return true;
  return TELLS_TIME.has(name) && haveNearTimes(ours, theirs);
}

/** 7.2 writes doubles with as few digits as possible, 7.0 with 17 digits. */
const HAS_DOUBLES = /^(B?Z|GEO)/;

function haveSameNumbers(name: string, ours: string, theirs: string): boolean {
  return inOneSpelling(name, ours) === inOneSpelling(name, theirs);
}

/**
 * Writes all numbers of a reply in the same way. The result for ZSCAN is sorted, because the two servers may have
 * sorted by different texts.
 */
function inOneSpelling(name: string, reply: string): string {
  const parts = [...reply.matchAll(/"((?:[^"\\]|\\.)*)"|\([a-z]+\)[^\n]*/g)].map(([whole, text]) =>
    text === undefined || text === '' || Number.isNaN(Number(text)) ? whole : String(Number(text)),
  );
  return (name === 'ZSCAN' ? parts.sort() : parts).join('\n');
}

/** Whether a SORT has a BY pattern without a star. The order of the members of a set is then undefined. */
function leavesOrder(sentence: Sentence): boolean {
  return sentence.some((word, i) => /^by$/i.test(word) && sentence[i + 1]?.includes('*') === false);
}

/** 7.2 uses a listpack for small lists and sets, 7.0 does not. */
function isNewerEncoding(ours: string, theirs: string): boolean {
  return ours === '"listpack"' && (theirs === '"quicklist"' || theirs === '"hashtable"');
}

function haveNearTimes(ours: string, theirs: string): boolean {
  const [a, b] = [ours, theirs].map((text) => text.split(/(\d+)/));
  return (
    a.length === b.length &&
    a.every((part, i) => part === b[i] || (i % 2 === 1 && Math.abs(Number(part) - Number(b[i])) <= TOLERANCE))
  );
}
