/**
 * Random commands publish the same keyspace notifications as in redis-server.
 */
import { expect, onTestFinished, test } from 'vitest';
import { Client, startServer } from '../../../src/public';
import { Random, realTimers } from '../../../src/base';
import { commands } from '../../../src/commands';
import { hasNewerOption, isSpoken } from '../../fuzz/comparison';
import { randomSentence, type Sentence } from '../../fuzz/sentences';
import { IS_FULL_RUN, rounds } from '../../rounds';
import { OracleStage, oracleVersion, SEED } from './oracle-stage';

const WRITES = commands.all.filter((spec) => isSpoken(spec) && spec.isWrite);
/** Which of two expiries is later can depend on when the commands ran. */
const BY_A_MILLISECOND = /^P?EXPIRE .* (GT|LT)\b/is;

/** Returns a function that runs commands, and returns the events of each. */
async function listenTo(port: number): Promise<(sentences: readonly Sentence[]) => Promise<string[]>> {
  let events = '';
  const client = await Client.connect({ host: '127.0.0.1', port }, realTimers);
  const subscriber = await Client.connect({ host: '127.0.0.1', port }, realTimers, {
    push: ({ values }) => void (events += ` ${JSON.stringify(values.slice(2))}`),
  });
  const say = (...words: readonly string[]) =>
    client.command(...words.map((word) => Buffer.from(word, 'latin1'))).catch(() => null);
  await say('CONFIG', 'SET', 'notify-keyspace-events', 'Eg$lshzt');
  await subscriber.command('HELLO', 3);
  subscriber.tell('PSUBSCRIBE', '*');
  await subscriber.command('PING');
  return async (sentences) => {
    events = '';
    await say('FLUSHALL');
    await Promise.all(
      sentences.flatMap((words) => [say('MULTI'), say(...words), say('EXEC'), say('PUBLISH', 'end', '')]),
    );
    await subscriber.command('PING');
    // Redis 7.2 creates consumers earlier than 7.0. Expiries are left out because they depend on time.
    return events.replace(/ \["[^"]*createconsumer.*?"\]/g, '').split(' ["end",""]');
  };
}

test.skipIf(oracleVersion === null)('keyspace notifications', async () => {
  const [oracle, server] = [new OracleStage(2), await startServer()];
  onTestFinished(() => oracle.close().then(() => server.stop()));
  await (await oracle.open()).close();
  const sides = [await listenTo(server.port), await listenTo(oracle.port)];
  const random = new Random(SEED);
  const differences = new Map<string, string>();
  const names = new Set<string>();
  for (let round = 0; round < rounds(8, 100); round++) {
    const sentences = Array.from({ length: 400 }, () =>
      randomSentence(random, WRITES[random.below(WRITES.length)]),
    ).filter((words) => !hasNewerOption(words) && !BY_A_MILLISECOND.test(words.join(' ')));
    const [ours, theirs] = await Promise.all(sides.map((run) => run(sentences)));
    for (const [, name] of ours.join().matchAll(/__:([\w-]+)/g)) names.add(name);
    const i = sentences.findIndex((_, at) => ours[at] !== theirs[at]);
    if (i >= 0) differences.set(sentences[i][0], `${sentences[i].join(' ').slice(0, 60)}:${ours[i]}, not${theirs[i]}`);
  }
  expect([...differences.values()]).toEqual([]);
  if (IS_FULL_RUN) expect(names.size).toBeGreaterThan(45);
});
