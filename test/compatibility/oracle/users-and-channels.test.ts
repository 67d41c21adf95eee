/**
 * Random rules of users and random subscriptions, on a data node and on redis-server.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import { hasNewerOption, isSpoken } from '../../fuzz/comparison';
import { randomSentence } from '../../fuzz/sentences';
import { one } from '../../fuzz/words';
import { TextClient } from '../../net/text-client';
import { rounds } from '../../rounds';
import { OwnPeer, RedisPeer, stopAll, stopLater } from '../../nodes/server/replicas';
import { oracleVersion, SEED } from './oracle-stage';

const RULES =
  `+@all,+@all,+@read,+@write,-@slow,-@string,+@hash,-set,+object|encoding,-xinfo,~*,~{t}s*,~*1,%R~*,%W~*,%R~*[23],%W~{t}?2,resetkeys,allchannels,&a*,(+@read ~*2),(+@all %W~*),clearselectors,+nothing,%X~a`.split(
    ',',
  );
const NAMES = ['a', 'ab', 'b', 'a*', '?', '""'];
const LINES = [
  'SUBSCRIBE # #',
  'UNSUBSCRIBE #',
  'SSUBSCRIBE #',
  'SUNSUBSCRIBE #',
  'PSUBSCRIBE a*',
  'PUNSUBSCRIBE #',
  'PUBSUB NUMSUB # #',
  'PUBSUB SHARDNUMSUB #',
  'PUBSUB NUMPAT',
  'PING',
  'GET #',
  'CLIENT TRACKING ON',
  'CLIENT TRACKING ON OPTIN',
  'CLIENT CACHING YES',
  'CLIENT GETREDIR',
];
const WRITES = ['PUBLISH # #', 'PUBLISH a #', 'SPUBLISH # #', 'SET # #'];

afterEach(stopAll);

describe.skipIf(oracleVersion === null)('a data node and redis-server', () => {
  const random = new Random(SEED);
  const start = async () => [stopLater(await OwnPeer.start()), stopLater(await RedisPeer.start())];

  test('allow the same commands', async () => {
    const peers = await start();
    const specs = commands.all.filter((spec) => isSpoken(spec) || spec.family === 'pubsub');
    // The two versions word a denial differently.
    const both = (words: string[]) =>
      Promise.all(
        peers.map((peer) =>
          peer.say(...words).then(
            (reply) => reply === 'OK',
            () => 'error',
          ),
        ),
      );
    for (let round = 0; round < rounds(40, 400); round++) {
      const rules = Array.from({ length: 4 }, () => one(random, RULES));
      const [isSet, isSetThere] = await both(['ACL', 'SETUSER', 'u', 'reset', '+@all', ...rules]);
      expect(isSet, rules.join(' ')).toBe(isSetThere);
      for (let i = 0; i < 50; i++) {
        const sentence = randomSentence(random, one(random, specs));
        // 7.0 has another arity for ZRANK, and checks no keys of a PFMERGE without sources or after an invalid count.
        // Its `%R~*` does not match the empty key.
        if (hasNewerOption(sentence) || /RANK$|PFMERGE|^Z.*STORE/.test(sentence[0]) || sentence.includes('')) continue;
        const [ours, theirs] = await both(['ACL', 'DRYRUN', 'u', ...sentence]);
        // Here these also need the right to all keys.
        if (ours === false && /^(?:FLUSH|FUNCTION|RANDOMKEY|SWAPDB)/.test(sentence[0])) continue;
        expect(ours, `${rules.join(' ')}: ${sentence.join(' ')}`).toBe(theirs);
      }
    }
  });

  test.each([2, 3])('push the same messages in RESP%i', async (protocol) => {
    const peers = await start();
    const [readers, writers] = [0, 1].map(() => peers.map(({ port }) => new TextClient(port)));
    for (const reader of readers) await reader.ask(`HELLO ${protocol}`, 'modules');
    for (let round = 0; round < rounds(100, 1000); round++) {
      const [clients, lines] = round % 2 === 0 ? [readers, LINES] : [writers, WRITES];
      const pipeline = Array.from({ length: 5 }, () =>
        one(random, lines).replaceAll('#', () => one(random, NAMES)),
      ).join('; ');
      const [ours, theirs] = await Promise.all(clients.map((client) => client.ask(`${pipeline}; PING end`, ' end')));
      expect(ours, pipeline).toBe(theirs);
    }
  });
});
