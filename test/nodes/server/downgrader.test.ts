/**
 * While an older replica is connected, the journal has only words that it knows, and a replay gives the same data.
 */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { commands } from '../../../src/commands';
import { knowsVersion, OLDEST_RELEASE, RELEASES } from '../../../src/parts/replication';
import { Downgrader } from '../../../src/nodes/server/replication/downgrader';
import { isKnownTo } from '../../../src/nodes/server/replication/known-commands';
import { StreamReader } from '../../../src/parts/replication/stream-reader';
import { LARGE } from '../../drill/traffic';
import { isSpoken } from '../../fuzz/comparison';
import { manyElements } from '../../fuzz/many-elements';
import { randomSentence } from '../../fuzz/sentences';
import { one } from '../../fuzz/words';
import { EFFECTS } from '../../compatibility/oracle/effects';
import { SEED } from '../../compatibility/oracle/oracle-stage';
import { IS_FULL_RUN, rounds } from '../../rounds';
import { contentsOf, JournaledNode, replayed } from './journaled';

const SPECS = commands.all.filter((spec) => isSpoken(spec) && spec.isWrite);

/** Fields of XINFO STREAM, with their values. */
const NEWER_FIELDS =
  /(entries-added|entries-read|lag|max-deleted-entry-id|recorded-first-entry-id)\r\n(:-?\d+|\$-1|\$\d+\r\n[^\r]+)/g;

/** A node whose journal must be readable for Redis 5. */
function olderNode(seed = 1): JournaledNode {
  const leader = new JournaledNode(seed);
  leader.node.downgrader = new Downgrader(leader.node, OLDEST_RELEASE, () => {
    throw new Error('a command has no older form');
  });
  return leader;
}

/** Everything except what streams of Redis 5 and 6 do not have. */
function comparable(of: JournaledNode): Record<string, string> {
  const contents = contentsOf(of, of.client());
  for (const [key, text] of Object.entries(contents)) contents[key] = text.replace(NEWER_FIELDS, '');
  return contents;
}

function check(leader: JournaledNode): void {
  const journal = leader.taken();
  const unknown: string[] = [];
  new StreamReader().read(journal, 0, journal.length, (args) => {
    if (!isKnownTo(OLDEST_RELEASE, args))
      unknown.push(Buffer.from(args.buffer).toString('latin1', args.starts[0], args.ends[args.argc - 1]));
    return true;
  });
  expect(unknown).toEqual([]);
  expect(comparable(replayed(journal, 0))).toEqual(comparable(leader));
}

test.each(Object.keys(EFFECTS).filter((topic) => !topic.startsWith('keys whose')))('%s', (topic) => {
  const leader = olderNode();
  const [client, waiter] = [leader.client(), leader.client()];
  for (const line of EFFECTS[topic]) {
    const say = typeof line === 'string' ? line : line.say;
    const speaker = say.startsWith('b: ') ? waiter : client;
    speaker.say(...say.replace('b: ', '').split(' '));
    if (IS_FULL_RUN || line === EFFECTS[topic].at(-1)) check(leader);
  }
});

test('random commands', () => {
  for (let seed = SEED; seed < SEED + rounds(4, 40); seed++) {
    const random = new Random(seed);
    const leader = olderNode(seed);
    const client = leader.client();
    const spoken: string[] = [];
    for (let i = 0; i < 150 && !client.waits; i++) {
      const words = random.fraction() < 0.1 ? manyElements(random, LARGE) : randomSentence(random, one(random, SPECS));
      spoken.push(words.join(' '));
      client.say(...words);
    }
    try {
      check(leader);
    } catch (error) {
      console.log(`seed ${seed}:\n${spoken.join('\n')}`);
      throw error;
    }
  }
});

test('the newest release knows all commands that propagate themselves', () => {
  const newest = RELEASES.at(-1)!;
  const unknown = commands.all.filter(
    ({ declaration, effect }) => effect === 'verbatim' && !knowsVersion(newest, declaration.since),
  );
  expect(unknown.map(({ name }) => name)).toEqual([]);
});

test.each(['COPY s t DB 1 DB 2', 'XADD s MAXLEN 1 NOMKSTREAM 2-1 f v', 'XADD s LIMIT 5 MAXLEN ~ 1 2-1 f v'])(
  'options in an unusual order, or twice: %s',
  (line) => {
    const leader = olderNode();
    const client = leader.client();
    client.say('XADD', 's', '1-1', 'f', 'v');
    expect(client.say(...line.split(' '))).not.toMatch(/^-/);
    check(leader);
  },
);
