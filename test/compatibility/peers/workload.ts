/**
 * Writes for any version of Redis, and a description of the data that is the same for all versions. DEBUG DIGEST is
 * not: versions differ in how they spell scores and whether they include expiries of fields.
 */
import { CacheError, Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import type { Reply } from '../../../src/resp';
import { datasetCommands } from '../../drill/dataset';
import { LARGE } from '../../drill/traffic';
import { isSpoken } from '../../fuzz/comparison';
import { manyElements } from '../../fuzz/many-elements';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { one } from '../../fuzz/words';
import type { Peer } from '../../nodes/server/replicas';

const COMMANDS = 2000;
const DATABASES = 3;
const FAR_MS = '4102444800000';
const WRITES = commands.all.filter((spec) => isSpoken(spec, 'ours') && spec.isWrite);
const SETS_FIELD_EXPIRY = /^H(P?EXPIRE|[GS]ETEX)/;
/** Our files keep what these commands do in a form that older versions lack. */
const NEEDS_REDIS_8_8 = /^X(?:NACK|CFGSET|IDMPRECORD|ADD .* IDMP)/is;
/** Redis 5 crashes at UNLINK of a stream whose groups were destroyed, and its INCRBYFLOAT loses the expiry on replicas. */
const BROKEN_IN_5 = ['UNLINK', 'INCRBYFLOAT'];

/** Writes values of every type and encoding, and random commands. The server refuses those that it does not know. */
export async function write(peer: Peer, seed: number, level: number): Promise<void> {
  const hasFieldExpiries = level >= 7.4;
  const random = new Random(seed);
  const specs = WRITES.filter(
    ({ name }) => (hasFieldExpiries || !SETS_FIELD_EXPIRY.test(name)) && (level >= 6 || !BROKEN_IN_5.includes(name)),
  );
  const sentences: Sentence[] = [...datasetCommands(seed, 0)];
  for (const hash of hasFieldExpiries ? ['0:3:hash', '0:150:hash', '0:3:long-field'] : []) {
    sentences.push(
      ['HSET', hash, 'number', '1'],
      ['HPEXPIREAT', hash, FAR_MS, 'FIELDS', '1', 'number'],
      ['HINCRBYFLOAT', hash, 'number', '0.5'],
    );
  }
  for (let i = 0; i < COMMANDS; i++) {
    const words = random.fraction() < 0.1 ? manyElements(random, LARGE) : randomSentence(random, one(random, specs));
    if (level < 8.8 && NEEDS_REDIS_8_8.test(words.join(' '))) continue;
    // Commands do not block in a transaction.
    if (!differsBetweenVersions(words)) sentences.push(['MULTI'], words, ['EXEC']);
  }
  await Promise.all(sentences.map((words) => peer.say(...words).catch(ignoreErrorReply)));
}

/** Commands on which two stock servers of different versions do not agree either. */
function differsBetweenVersions(words: Sentence): boolean {
  const line = words.join(' ');
  return (
    // Old versions overflow near the limits of 64 bits. New ones refuse hexadecimal floats and leading spaces.
    words.some((word) => /\d{15}|^0x|^ /.test(word)) ||
    // From 7.2 on, the index is cut to 32 bits.
    /^LSET \S* -?\d{10}/i.test(line) ||
    // Redis extends the string but does not propagate that.
    /^BITFIELD .* FAIL/i.test(line) ||
    // Redis 5 does not check the types of keys after a missing one.
    (/^SINTERSTORE/i.test(line) && words.length > 3)
  );
}

function ignoreErrorReply(error: unknown): void {
  if (!(error instanceof CacheError && error.code === 'REPLY')) throw error;
}

/** Describes every key. `level`: the version of Redis whose commands may be used for that. */
export async function contentsOf(peer: Peer, level: number): Promise<Record<string, string>> {
  const contents: Record<string, string> = {};
  for (let database = DATABASES - 1; database >= 0; database--) {
    await peer.say('SELECT', String(database));
    const describe = async (key: string): Promise<void> => {
      const expiry = level >= 7 ? Number(await peer.say('PEXPIRETIME', key)) : (await peer.say('PTTL', key)) !== -1;
      contents[`${database} ${key}`] = `${expiry} ${String(await valueOf(peer, key, level))}`;
    };
    await Promise.all(((await peer.say('KEYS', '*')) as string[]).map(describe));
  }
  return contents;
}

async function valueOf(peer: Peer, key: string, level: number): Promise<Reply> {
  switch (await peer.say('TYPE', key)) {
    case 'zset': {
      const pairs = (await peer.say('ZRANGE', key, '0', '-1', 'WITHSCORES')) as string[];
      return pairs.map((text, i) => (i % 2 === 0 || text.includes('inf') ? text : Number(text)));
    }
    case 'hash': {
      const fields = ((await peer.say('HKEYS', key)) as string[]).sort();
      const expiries =
        level >= 7.4 ? await peer.say('HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields) : [];
      return [fields, await peer.say('HMGET', key, ...fields), expiries];
    }
    case 'stream': {
      const groups = (await peer.say('XINFO', 'GROUPS', key)) as string[][];
      const lastIds = groups.map((group) => group[group.indexOf('last-delivered-id') + 1]);
      const pending = await Promise.all(groups.map(([, name]) => peer.say('XPENDING', key, name)));
      return [await peer.say('XRANGE', key, '-', '+'), lastIds, pending];
    }
    default:
      return peer.say('DEBUG', 'DIGEST-VALUE', key);
  }
}
