/**
 * docs/reference/errors.md must explain each error code that the daemons add to those of Redis, and each text of
 * CLUSTERDOWN.
 *
 * Errors have no table in the source, so they are found by their form: a string that begins with a word in capitals and
 * goes on as a sentence, or the field `code` of a refusal. A new word fails the test until it is on the page or in one
 * of the two lists below.
 */
import { READ_ONLY } from '../../../src/commands';
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { ranInPart } from '../../../src/nodes/proxy/error-replies';
import { notAcknowledged } from '../../../src/nodes/server/error-replies';
import { repeatersOf } from '../../harness/client-retries';

/** These codes mean what they mean in Redis. */
const AS_IN_REDIS = `BUSY BUSYGROUP BUSYKEY DENIED EXECABORT INVALIDOBJ IOERR LOADING MASTERDOWN MISCONF NOAUTH NOGROUP
  NOMASTERLINK NOPROTO NOSCRIPT NOTBUSY READONLY REDIRECT TESTFAILED UNKILLABLE WRONGPASS WRONGTYPE`.split(/\s+/);
/** These words begin log lines, events or help texts, or name errors of the system. */
const NOT_CODES =
  `ADDR AOF ASYNC BGSAVE CAPA CLIENT COMMAND CONFIG CPU DEBUG DEL DROP DUALWRITE ENOSPC EOF ETIMEDOUT EVENTS
  EXEC FAILOVER FIELDS FLAGS FLUSHDB HTTP IDLE INFO JSON KEYS KIND LADDR LFU MACHINE MASTER MAXAGE MIRROR MODE NAME POSIX PROXY PXAT RDB REPLICAOF
  RESP SEEDS SET SLOTCACHE STORE SWAPDB SYNC TCP TLS USER`.split(/\s+/);
/** These folders hold no daemon that answers in RESP. */
const OTHER_FOLDERS = /^(?:operations|platform|programs\/(?:ctl|local)|sim|testing)\b/;
const COMMENT_OR_USAGE = /^\s*(?:\/?\*|\/\/).*|\busage:\s+.*/gm;

const root = resolve(import.meta.dirname, '../../..');
const source = readdirSync(join(root, 'src'), { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts') && !OTHER_FOLDERS.test(name))
  .map((name) => readFileSync(join(root, 'src', name), 'utf8').replace(COMMENT_OR_USAGE, ''))
  .join('\n');
const page = readFileSync(join(root, 'docs/reference/errors.md'), 'utf8');

test('the page has the error codes of the source, and no others', () => {
  const listed = firstCells(/^## Error codes$.*?^## /ms).map((cell) => cell.split(' ')[0]);
  const ours = codesIn(source).filter((code) => !AS_IN_REDIS.includes(code) && !NOT_CODES.includes(code));
  expect(new Set(listed)).toEqual(new Set(ours));
});

test('each code has one outcome, and libraries repeat only what has not run', () => {
  const rows = page.match(/^## Has the command run.*?^## /ms)![0].match(/^\|.*`.*/gm)!;
  const [repeated, ...others] = rows.map((row) => row.match(/[A-Z]{3,}/g)!);
  const codes = [...new Set(codesIn(source))].filter((code) => !NOT_CODES.includes(code)).sort();
  expect([...repeated, ...others.flat()].sort()).toEqual(codes);
  expect(codes.filter((code) => repeatersOf(`${code} text`).length > 0)).toEqual([...repeated]);
  const texts = source.match(/(?<=['"`])(?:UNKNOWNOUTCOME|IOERR|NOTRUN) .+/g)!;
  const composed = [ranInPart(READ_ONLY), `NOTRUN ${READ_ONLY}`, `UNKNOWNOUTCOME ${notAcknowledged(1, 0, 1, 1)}`];
  expect([...texts, ...composed].flatMap(repeatersOf)).toEqual([]);
});

test('the page has the texts of CLUSTERDOWN, and no others', () => {
  const listed = firstCells(/^## CLUSTERDOWN$.*?^#/ms);
  const texts = source.match(/(?<=['"`]CLUSTERDOWN ).+/g) ?? [];
  expect(texts.filter((text) => !listed.some((part) => text.includes(part)))).toEqual([]);
  expect(listed.filter((part) => !texts.some((text) => text.includes(part)))).toEqual([]);
});

test('a code is found in each form that the source uses', () => {
  const sample = `error('ONE no room'); \`-TWO \${why}\`; "THREE Can't"; { code: 'FOUR' }; send('CONFIG GET')`;
  expect(codesIn(sample)).toEqual(['ONE', 'TWO', 'THREE', 'FOUR']);
});

function codesIn(text: string): string[] {
  return text.match(/(?<=['"`]-?)[A-Z]{3,}(?= (?:[A-Z]?[a-z]|\$\{))|(?<=\bcode: ')[A-Z]+(?=')/g) ?? [];
}

/** The inline code with which the table rows of a section begin. */
function firstCells(section: RegExp): string[] {
  return page.match(section)?.[0].match(/(?<=^\| `)[^`]+/gm) ?? [];
}
